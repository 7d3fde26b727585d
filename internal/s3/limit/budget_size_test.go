package limit

import (
	"testing"
	"testing/synctest"

	"github.com/foci-store/foci/internal/base/memory"
)

func TestLargeMachinesAdmitMoreUploads(t *testing.T) {
	defer memory.SetLimit(0)
	for gib, want := range map[int64]int{6: 8, 16: 34} {
		synctest.Test(t, func(t *testing.T) {
			memory.SetLimit(gib << 30)
			budget, admitted := NewBudget(), 0
			for ; admitted <= want; admitted++ {
				if _, err := budget.Upload(t.Context(), 1<<30, nil); err != nil {
					break
				}
			}
			if admitted != want {
				t.Errorf("with %d GiB, the gateway admits %d large uploads, want %d", gib, admitted, want)
			}
		})
	}
}
