package sim

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/check"
)

// TestGroupThatLeftWhileDown shows why checkNoResurrection exempts such a group. The group restarts with its old layout
// and with an object whose tombstone the other groups have destroyed. That object reaches neither a quorum read
// nor another group, and it is gone before the group joins again.
func TestGroupThatLeftWhileDown(t *testing.T) {
	for seed := range uint64(8) { // The seed decides which groups the reader asks first.
		restartDepartedGroup(t, newCluster(Regroups+seed, Correct))
	}
}

func restartDepartedGroup(t *testing.T, c *cluster) {
	c.layouts[1].set = []foci.Group{1, 2, 3}
	c.heal()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	change := func(target []foci.Group, absent ...foci.Group) {
		t.Helper()
		if !c.changeGroups(target, absent) {
			t.Fatal("the change was refused")
		}
		must(c.drain())
	}
	key, writer, reader, departed := plain.keys[0], c.clients[0], c.clients[1], c.nodes[2]
	id := objectID(key)
	expectRemoved := func(level foci.Level) {
		t.Helper()
		must(c.mustAct(reader, check.Get, key, level))
		for _, n := range c.owners(rangeOf(id)) {
			if state := n.disk.replicaState(id); state.Exists() {
				t.Fatalf("the removed object has reappeared on node %d", n.at)
			}
		}
		if got := c.history[len(c.history)-1].Read; len(got) > 0 && got[0] != "" {
			t.Fatalf("a read at level %v returned %q", level, got)
		}
	}

	must(c.mustAct(writer, check.Put, key, foci.All))
	departed.crash(0)
	change([]foci.Group{1, 2}, 3)
	must(c.mustAct(writer, check.Remove, key, foci.Quorum))
	for _, n := range c.nodes[:2] {
		state := n.disk.replicaState(id)
		n.disk.drop(id, &state)
		c.destroyedUpTo[id], c.destroyedTombstone[id] = state.Newest, state.Base
	}

	departed.up = true // Unlike start, this fetches no layout.
	departed.proc.Start()
	delayed := writer.record(record.OpPut, &check.Op{Key: key})
	delayed.Version = departed.disk.newest(id).Next()
	departed.write(&pending{rec: delayed}) // The sync of this write runs checkNoResurrection.
	must(c.drain())
	if reader.epoch != 1 || !departed.disk.holds(&delayed) {
		t.Fatal("the reader must have the old layout, and the departed group must hold the removed object")
	}
	for i, n := range c.nodes[:3] {
		if err := n.refusal(&wire.Target{Epoch: 1, Group: foci.Group(i + 1)}, id); (err == nil) != (n == departed) {
			t.Fatalf("only group 3 may serve the old layout, but group %d responds with %v", i+1, err)
		}
	}
	expectRemoved(foci.Quorum)
	change([]foci.Group{1, 2, 3})
	expectRemoved(foci.All)
}
