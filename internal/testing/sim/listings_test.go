package sim

import (
	"cmp"
	"reflect"
	"testing"
)

// runListings runs n seeds with listings. Half of the runs also change the groups or lose disks.
func runListings(t *testing.T, first uint64, n int) (sum Counts) {
	t.Helper()
	for i := first; i < first+uint64(n); i++ {
		more, err := runSeeds(Lists+[]uint64{0, 0, Regroups, Refills}[i%4]+i, 1, Mutant(*mutantFlag))
		if err != nil {
			t.Fatal(err)
		}
		sum.Add(&more)
	}
	return sum
}

// TestListings checks that no listing omits an acknowledged key or shows a removed key. The flag -seeds gives
// the number of seeds, and the default is a quarter of the usual budget.
func TestListings(t *testing.T) {
	n := cmp.Or(*seeds, (budget()+3)/4)
	t.Logf("%d seeds: %+v", n, runListings(t, *from, n).List)
}

// TestListingsHappen checks that the runs with listings contain each kind of event, among the other faults.
func TestListingsHappen(t *testing.T) {
	needSweep(t)
	const runs = 64
	sum := runListings(t, 1, runs)
	names := []string{"Crashes", "Drops", "Moves", "Emptied", "Grown", "Shrunk"}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[ListCounts]()) {
		names = append(names, field.Name)
	}
	for _, name := range names {
		if numbers(&sum)[name].Int() == 0 {
			t.Errorf("no %s in %d runs", name, runs)
		}
	}
}
