package status

import (
	"testing"

	"github.com/foci-store/foci"
)

func TestCheckCombination(t *testing.T) {
	for _, q := range []ChangeRequest{
		{RotateKey: "default", Why: "a reason"},
		{Automatic: new(true), Conditional: &ConditionalChange{Epoch: 3}},
		{Refill: foci.BackendID{1}, AcceptLoss: true},
	} {
		if err := q.CheckCombination(); err != nil {
			t.Errorf("%+v: %v", q, err)
		}
	}
	for _, q := range []ChangeRequest{
		{RotateKey: "default", Cancel: foci.BackendID{1}},
		{Healing: &PolicyRequest{}, Maintenance: &MaintenanceRequest{}},
		{DropS3Authority: true, Conditional: &ConditionalChange{Epoch: 3}},
	} {
		if err := q.CheckCombination(); foci.KindOf(err) != foci.Invalid {
			t.Errorf("%+v: %v", q, err)
		}
	}
}
