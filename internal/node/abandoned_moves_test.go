package node_test

import (
	"crypto/rand"
	"fmt"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// edit commits an edit of the first node's layout.
func (c *codedCluster) edit(what string, change func(*layout.Snapshot) (*layout.Layout, error)) {
	c.t.Helper()
	testwait.Until(c.t, regroupPatience, what, func() error {
		next, err := change(c.Nodes[0].Layout())
		if err != nil {
			return err
		}
		return c.Nodes[0].Propose(c.t.Context(), next)
	})
}

// switchToDeadBackend stops the last node, and switches nearly all ranges of group 1 to a new backend of that node.
func (c *codedCluster) switchToDeadBackend() {
	c.t.Helper()
	dead := layout.Backend{ID: foci.BackendID{7}, Node: c.Layout.Nodes[5].ID, Group: 1, Weight: 20 * c.Layout.Backends[0].Weight}
	c.must(nil, c.Stop(5))
	c.edit("the backend is added", func(l *layout.Snapshot) (*layout.Layout, error) {
		return l.EditMembers().Change(&layout.Change{AddBackends: []layout.Backend{dead}}, rand.Reader)
	})
	c.edit("the move switches", func(l *layout.Snapshot) (*layout.Layout, error) { return l.EditMoves().SwitchMove(dead.ID) })
}

// TestUndoneSwitchRepeatsAnExpansion lets an old owner finish an expansion that skips the ranges of a switched move. Healing
// then gives those ranges back, and the old owner must expand them before the other groups drop their shards.
func TestUndoneSwitchRepeatsAnExpansion(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCodedCluster(t, coded42())
		c.putSeveral()
		old := c.Layout.Backends[0].ID
		c.switchToDeadBackend()
		c.edit("the expansion begins", func(l *layout.Snapshot) (*layout.Layout, error) {
			return l.EditErasure().StopCoding("moving", []foci.Group{1}, nil)
		})
		testwait.True(t, regroupPatience, "the old owner has expanded its remaining ranges", func() bool {
			return slices.Contains(c.Nodes[0].Layout().Buckets["moving"].Erasure.Done, old)
		})

		c.edit("healing is on", func(l *layout.Snapshot) (*layout.Layout, error) {
			return l.EditHealing().SetPolicy(layout.HealingPolicy{Enabled: true, DiskDelay: layout.MinHealingDelay, NodeDelay: layout.MinHealingDelay, Margin: 1})
		})
		testwait.True(t, regroupPatience, "the switch is undone, and the old owner has expanded all ranges", func() bool {
			l := c.Nodes[0].Layout()
			e := l.Buckets["moving"].Erasure
			return len(l.Moves) == 0 && (e == nil || e.State != erasure.Expanding || slices.Contains(e.Done, old))
		})
		if counts, err := c.forms(1); err != nil || counts[record.FormFull] != len(c.want) {
			t.Errorf("group 1 has the forms %v (%v), want %d full copies", counts, err, len(c.want))
		}
		c.verify()
	})
}

// TestTargetOfCanceledMoveDropsItsCopies matters for healing, which ends a move in order to free a disk that the move has filled.
func TestTargetOfCanceledMoveDropsItsCopies(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCodedCluster(t, client.BucketOptions{Groups: []foci.Group{1, 2, 3}})
		for i := range 48 {
			c.put(moving(fmt.Sprint("object", i)), 10, client.PutOptions{})
		}
		c.change(&topology.LayoutChange{AddBackends: []topology.NewBackend{{Node: c.Layout.Nodes[1].ID, Group: 2}}})
		target := c.Layout.Backends[1]
		awaitObjects := func(what string, done func(surplus int) bool) {
			t.Helper()
			testwait.Until(t, regroupPatience, what, func() error {
				surplus := 0
				for v := range c.want {
					id := foci.ObjectID(v.name)
					state, _, err := c.Nodes[1].OwnBackend(target.ID).Query(id, 0)
					if err != nil {
						return err
					}
					if owner, _, _ := c.Nodes[1].Layout().Owner(target.Group, id); state.Exists() && owner != target.ID {
						surplus++
					}
				}
				if !done(surplus) {
					return fmt.Errorf("the backend has %d objects of other owners", surplus)
				}
				return nil
			})
		}
		awaitObjects("the backend drops the ranges that it has given away", func(surplus int) bool { return surplus == 0 })

		c.switchToDeadBackend() // The next move cannot switch while this move is merging.
		c.edit("the backend's share grows", func(l *layout.Snapshot) (*layout.Layout, error) {
			return l.EditMembers().Change(&layout.Change{Weights: map[foci.BackendID]uint32{target.ID: 20 * target.Weight}}, rand.Reader)
		})
		awaitObjects("the backend copies objects", func(surplus int) bool { return surplus > 0 })
		c.edit("the move is canceled", func(l *layout.Snapshot) (*layout.Layout, error) { return l.EditMoves().CancelMove(target.ID) })
		awaitObjects("the backend drops its copies", func(surplus int) bool { return surplus == 0 })
	})
}
