package sim

import (
	"cmp"
	"testing"
)

// TestOutages checks that operations which fail fast keep all guarantees. In particular, a write that is reported
// as not stored must never take effect.
func TestOutages(t *testing.T) {
	workloads := []uint64{0, Swaps, Forwards, Versions, Lists}
	for i := range cmp.Or(*seeds, (budget()+7)/8) {
		if _, err := runSeeds(Outages+workloads[i%len(workloads)]+*from+uint64(i), 1, Mutant(*mutantFlag)); err != nil {
			t.Fatal(err)
		}
	}
}
