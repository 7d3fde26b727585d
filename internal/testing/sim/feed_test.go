package sim

import (
	"cmp"
	"reflect"
	"testing"
)

// feedSeed returns the i-th seed of the runs with a mirror. The seeds cycle through the workloads, with and without
// changes of groups.
func feedSeed(i uint64) uint64 {
	workloads := []uint64{0, Versions, Regroups, Swaps, Regroups + Versions, Regroups + Swaps, Voids, Regroups + Fences}
	return Feeds + workloads[i%uint64(len(workloads))] + i
}

func runFeeds(t *testing.T, first uint64, n int) (sum Counts) {
	t.Helper()
	for i := range uint64(n) {
		more, err := runSeeds(feedSeed(first+i), 1, Mutant(*mutantFlag))
		if err != nil {
			t.Fatal(err)
		}
		sum.Add(&more)
	}
	return sum
}

// TestFeeds checks that a mirror delivers every acknowledged change, and never reports too low a lag. The flag -seeds gives
// the number of seeds, and the default is a quarter of the usual budget.
func TestFeeds(t *testing.T) {
	n := cmp.Or(*seeds, (budget()+3)/4)
	sum := runFeeds(t, *from, n)
	t.Logf("%d seeds: %+v", n, sum.Feed)
}

// TestFeedsHappen checks that the runs with a mirror contain each kind of event, among the other faults.
func TestFeedsHappen(t *testing.T) {
	needSweep(t)
	const runs = 64
	sum := runFeeds(t, 1, runs)
	names := []string{"Drops", "Delivered", "Brought", "Moves", "Emptied", "PutBack", "Grown", "Shrunk", "Imported", "Deleted"}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[FeedCounts]()) {
		names = append(names, field.Name)
	}
	for _, name := range names {
		if numbers(&sum)[name].Int() == 0 {
			t.Errorf("no %s in %d runs", name, runs)
		}
	}
}
