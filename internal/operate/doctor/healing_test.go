package doctor

import (
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

func TestHealingReportsWaitsThatNeedAnOperator(t *testing.T) {
	backend := foci.BackendID{1}
	for reason, want := range map[string][]string{
		"delay": nil, "settling": nil, "busy": nil, "no-disk": nil,
		"disabled": {"cluster"}, "outage": {"cluster"},
		"maintenance": {"a", "b " + backend.Short()}, "no-room": {"a", "b " + backend.Short()},
	} {
		s := &client.HealingStatus{Decider: "c", Waits: []client.HealingWait{{Reason: reason, Node: "a"}, {Reason: reason, Node: "b", Backend: backend}}}
		var things []string
		for _, f := range Healing(s, nil) {
			things = append(things, f.Thing)
		}
		if !slices.Equal(things, want) {
			t.Errorf("two waits with the reason %s give findings about %q, want %q", reason, things, want)
		}
	}
}
