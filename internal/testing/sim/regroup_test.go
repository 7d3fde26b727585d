package sim

import (
	"reflect"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/check"
)

// regroupSeed returns the i-th seed with changes of groups. Consecutive seeds cycle through the workloads.
func regroupSeed(i uint64) uint64 {
	workloads := []uint64{0, Swaps, Fences, Voids, Versions, Swaps, Copies}
	return Regroups + workloads[i%uint64(len(workloads))] + i
}

// TestRegroups checks the guarantees of every workload while the bucket's groups change. The flag -seeds gives
// the total number of seeds, and the default is a quarter of the usual budget.
func TestRegroups(t *testing.T) {
	n := *seeds
	if n == 0 {
		n = (budget() + 3) / 4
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
	needSweep(t)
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

// TestRestoredDiskOfALeavingGroup restores an old directory in a group that has just left. The directory holds an object
// whose tombstone all groups have destroyed. The remaining groups still merge from that group, so its refill must drop the object.
func TestRestoredDiskOfALeavingGroup(t *testing.T) {
	for seed := range uint64(8) { // Some refills happen to start with an empty directory.
		restoreLeavingGroup(t, newCluster(Regroups+seed, Correct))
	}
}

func restoreLeavingGroup(t *testing.T, c *cluster) {
	c.layouts[1].set = []foci.Group{1, 2, 3, 4}
	c.heal()
	rec := c.clients[0].record(record.OpPut, &check.Op{Key: plain.keys[0]})
	rec.Version = foci.Version{Time: 1, Nonce: 1}
	tokenRange, leaving := rangeOf(rec.ID), c.nodes[3]
	for _, n := range c.nodes[:3] {
		n.disk.watermark[tokenRange] = n.disk.watermark[tokenRange].Raise(rec.Version.Next())
	}
	if !c.changeGroups([]foci.Group{1, 2, 3}, nil) {
		t.Fatal("the change was refused")
	}
	c.nodes[0].crash(0) // This node merges after the refill.
	leaving.write(&pending{rec: rec})
	leaving.crash(1)
	leaving.generation++
	leaving.start()
	c.After(5*time.Second, c.nodes[0].start)
	if err := c.drain(); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.owners(tokenRange) {
		if n.disk.holds(&rec) {
			t.Errorf("the removed object has reappeared on node %d", n.at)
		}
	}
}
