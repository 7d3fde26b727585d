package sim

import (
	"reflect"
	"testing"
)

// regroupSeed returns the i-th seed with changes of groups. Consecutive seeds cycle through the workloads.
func regroupSeed(i uint64) uint64 {
	workloads := []uint64{0, Swaps, Fences, Voids, Versions, Swaps, Copies}
	return Regroups + workloads[i%uint64(len(workloads))] + i
}

// TestRegroups checks the guarantees of every workload while the bucket's groups change.
func TestRegroups(t *testing.T) {
	n := *seeds
	if n == 0 {
		n = (budget() + 1) / 2
	}
	var sum Counts
	for i := range uint64(n) {
		more, err := runSeeds(regroupSeed(*from+i), 1, Mutant(*mutantFlag))
		if err != nil {
			t.Fatal(err)
		}
		sum.Add(&more)
	}
	t.Logf("%d seeds: %+v", n, sum)
}

// TestRegroupsHappen checks that the runs take steps of each kind, among the other operations and faults.
func TestRegroupsHappen(t *testing.T) {
	const runs = 140
	var sum Counts
	for i := range uint64(runs) {
		more, err := runSeeds(regroupSeed(i), 1, Correct)
		if err != nil {
			t.Fatal(err)
		}
		sum.Add(&more)
	}
	names := []string{"Swapped", "Fenced", "Voided", "Deleted", "Copied", "Freed", "Drops", "Moves", "Crashes", "Emptied", "PutBack"}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[RegroupCounts]()) {
		names = append(names, field.Name)
	}
	for _, name := range names {
		if numbers(&sum)[name].Int() == 0 {
			t.Errorf("no %s in %d runs", name, runs)
		}
	}
	if changes := sum.Regroup.Grown + sum.Regroup.Shrunk + sum.Regroup.Relocated; changes <= runs {
		t.Errorf("%d runs finished only %d changes", runs, changes)
	}
	if sum.Acked < sum.Ops/2 {
		t.Errorf("only %d of %d operations were acknowledged", sum.Acked, sum.Ops)
	}
}
