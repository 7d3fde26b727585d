package groupcheck_test

import (
	"math"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/healplan"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/node/groupcheck"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/report"
)

const terabyte = 1e12

// observe reports disks of one terabyte, which hold replicas of the given size.
func (c *cluster) observe(replica float64) *healplan.Observation {
	seen := &healplan.Observation{Up: map[foci.NodeID]bool{}, Disks: map[foci.BackendID]healing.Disk{}}
	stored, used := map[foci.BackendID]int64{}, map[foci.BackendID]int64{}
	for g := range c.l.Ring.Groups() {
		for o, share := range c.l.Ring.Shares(g) {
			stored[o.Backend] = int64(share * replica)
			used[c.l.Backend(o.Backend).Disk] += stored[o.Backend]
		}
	}
	for _, b := range c.l.Backends {
		seen.Up[b.Node] = true
		seen.Disks[b.ID] = healing.Disk{State: healing.Serving, Stored: stored[b.ID], Total: terabyte, Free: terabyte - used[b.Disk]}
	}
	return seen
}

// changeDisks checks a change, and adopts the change unless it is to be refused.
func (c *cluster) changeDisks(change layout.Change, seen *healplan.Observation, refusal string) *report.LayoutImpact {
	c.t.Helper()
	next, err := c.l.EditMembers().Change(&change, c.random)
	c.want(err, "")
	dc := &groupcheck.DiskChange{Request: &status.ChangeRequest{Change: change}, Base: c.l, Next: next, Seen: seen, Expected: seen}
	impact, err := dc.Check(c.t.Context(), c)
	if c.want(err, refusal); err == nil {
		c.adopt(dc.Next, nil)
	}
	return impact
}

func (c *cluster) removalOf(node int) layout.Change {
	return layout.Change{RemoveNodes: []foci.NodeID{c.l.Nodes[node].ID}}
}

func TestRemovalsOfDisks(t *testing.T) {
	c := newCluster(t, "0 0 0 0", "")
	c.changeDisks(c.removalOf(3), c.observe(1.1*terabyte), "too little room")

	seen := c.observe(0.4 * terabyte)
	i := c.changeDisks(c.removalOf(3), seen, "")
	p := i.Placements[0]
	for got, want := range map[int64]float64{int64(i.Planned.Bytes): 0.3, p.Usable.Before: 0.97 * 4 / 3, p.Usable.After: 0.97, p.Room.After: 0.97 * 0.6} {
		if math.Abs(float64(got)/terabyte-want) > 0.02 {
			t.Errorf("got %d bytes, want %.2f TB: %+v, %+v", got, want, i, i.Planned)
		}
	}
	if i.LowersRedundancy || i.Planned.Pauses || slices.ContainsFunc(c.l.Backends, func(b layout.Backend) bool { return b.MayLower }) {
		t.Errorf("three machines keep the redundancy, but the impact is %+v", i)
	}

	i = c.changeDisks(c.removalOf(2), seen, "")
	if !i.LowersRedundancy || i.Planned.ReplicasAfter != 2 || !i.Planned.Pauses || len(c.l.NextDefaultGroups()) != 2 {
		t.Errorf("a second removal has the impact %+v, %+v", i, i.Planned)
	}
	if i = c.changeDisks(layout.Change{Limits: map[foci.BackendID]int64{c.l.Backends[0].ID: 2 * terabyte}}, seen, ""); i.LowersRedundancy {
		t.Error("a limit is blamed for the earlier removals")
	}
}

func TestRemovalLeavesDisksForShards(t *testing.T) {
	c := newCluster(t, "0 0 0", "")
	c.adopt(c.l.EditErasure().SetDefaultErasure(layout.Placement{Code: record.Code{Data: 2, Parity: 1}, Groups: groups("123")}))
	c.changeDisks(c.removalOf(2), c.observe(0), "foci layout erasure")
}

func TestDiskChangesUnderCompliance(t *testing.T) {
	const forbidden = "compliance retention forbids"
	for _, nodes := range []string{"0 0 0", "00 0 0"} { // The removal drops a replica, or puts two replicas on one node.
		c := newCluster(t, nodes, "")
		c.lock()
		c.changeDisks(c.removalOf(2), c.observe(1e9), forbidden)

		overfull, id := c.observe(1e9), c.l.BackendsOf(c.l.Nodes[2].ID)[0].ID
		overfull.Disks[id] = healing.Disk{State: healing.Serving, Stored: 1e9, Total: 1e8, Free: -9e8}
		c.changeDisks(layout.Change{Limits: map[foci.BackendID]int64{id: 1e8}}, overfull, forbidden)

		// A version is locked after the confirmation.
		c.search = nil
		c.changeDisks(c.removalOf(2), c.observe(1e9), "")
		m, err := c.l.Model()
		c.want(err, "")
		moves, _ := m.Next() // With three disks, a replica must be dropped instead.
		next, err := c.l.EditHealing().MoveSlots(m, moves, nil)
		if target := c.l.NextDefaultGroups(); target != nil {
			next, err = c.l.EditGroups().AdjustDefaults(m, target)
		}
		c.want(err, "")
		c.want(groupcheck.CheckHealing(t.Context(), c, c.l, next), "")
		c.lock()
		c.want(groupcheck.CheckHealing(t.Context(), c, c.l, next), "keep the leaving disk")
	}
}

func TestNewReplicaMayUseAllRoomOfADisk(t *testing.T) {
	c := newCluster(t, "0 0", "")
	c.changeDisks(layout.Change{AddBackends: []layout.Backend{{Node: c.l.Nodes[0].ID, Dir: "/x"}, {Node: c.l.Nodes[0].ID, Dir: "/y"}}}, c.observe(0), "")
	crowded := c.l.Backends[slices.IndexFunc(c.l.Backends, func(b layout.Backend) bool { return b.Dir == "/x" })].ID
	for extra := range int64(21) { // The room has a different fraction of a byte each time.
		seen := c.observe(0.4 * terabyte)
		seen.Disks[crowded] = healing.Disk{State: healing.Serving, Total: terabyte, Free: 0.2*terabyte + extra}
		i := c.changeDisks(layout.Change{Limits: map[foci.BackendID]int64{crowded: 2*terabyte + extra}}, seen, "")
		if i.Planned.ReplicasAfter != 3 {
			t.Fatalf("with %d more bytes, the impact is %+v", extra, i.Planned)
		}
	}
}

// TestDeadDiskWithSeveralGroupsNeedsReplacement covers three disks of which the dead one holds several groups. Any two groups
// then lack their quorum in some range.
func TestDeadDiskWithSeveralGroupsNeedsReplacement(t *testing.T) {
	c := newCluster(t, "0 0 0 0", "")
	c.changeDisks(c.removalOf(0), c.observe(1e9), "")
	for len(c.l.BackendsOf(c.l.Nodes[0].ID)) > 0 {
		switch {
		case len(c.l.Moves) == 0:
			m, err := c.l.Model()
			c.want(err, "")
			moves, _ := m.Next()
			c.adopt(c.l.EditHealing().MoveSlots(m, moves, nil))
		case c.l.Moves[0].Switched == 0:
			c.adopt(c.l.EditMoves().SwitchMove(c.l.Moves[0].To))
		default:
			c.adopt(c.l.EditMoves().FinishMove(c.l.Moves[0].To, foci.Birth{}))
		}
	}
	dead := slices.IndexFunc(c.l.Nodes, func(n layout.Node) bool { return len(c.l.BackendsOf(n.ID)) > 1 })
	seen := c.observe(1e9)
	for _, b := range c.l.BackendsOf(c.l.Nodes[dead].ID) {
		seen.Up[b.Node], seen.Disks[b.ID] = false, healing.Disk{}
	}
	for node := 1; node < 4; node++ {
		c.changeDisks(c.removalOf(node), seen, "no quorum for some objects")
	}
}
