package keeper

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// outlook waits until a node says whether the keepers work.
func (c *cluster) outlook(n *node, works bool) *Outlook {
	c.Helper()
	var o *Outlook
	testwait.Until(c, long, fmt.Sprintf("the keepers work: %t", works), func() (err error) {
		if o, err = n.k.Outlook(context.Background()); err == nil && o.Works != works {
			err = fmt.Errorf("%+v", o)
		}
		return err
	})
	return o
}

// recover has the nodes that are up begin a new lineage with a node's layout.
func (c *cluster) recover(n *node) *layout.Snapshot {
	c.Helper()
	o := c.outlook(n, false)
	next, err := n.layout.Load().EditKeepers().Recover(func(id foci.NodeID) bool { return slices.Contains(o.Up, id) }, nil, rand.Reader)
	if err != nil {
		c.Fatal(err)
	}
	s := snapshotOf(c, next)
	for _, n := range c.nodes {
		if n.k != nil {
			n.layout.Adopt(s)
			n.k.Adopted()
		}
	}
	return s
}

// A majority of the keepers is lost, others take their place, and then the lost ones return.
func TestRecovery(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, planned(t, 5))
		c.change(c.nodes[0])
		for _, n := range c.nodes[1:] { // the mesh tells them
			n.layout.Adopt(c.nodes[0].layout.Load())
		}
		c.outlook(c.nodes[4], true)
		lost := c.nodes[1:3]
		for _, n := range lost {
			c.stop(n)
		}
		left := []*node{c.nodes[0], c.nodes[3], c.nodes[4]}
		s := c.recover(c.nodes[4])
		if e := c.change(c.nodes[3]); e != s.Epoch+1 {
			t.Fatalf("the next layout is %d, want %d", e, s.Epoch+1)
		}
		for _, n := range left {
			n.layout.Adopt(c.nodes[3].layout.Load())
		}
		c.outlook(c.nodes[4], true)
		for _, n := range lost {
			c.start(n) // two of the three old keepers: a majority of them
		}
		for _, n := range lost {
			n.layout.Adopt(c.nodes[0].layout.Load())
			n.k.Adopted()
			testwait.Until(t, long, "the old log is void", func() error {
				if names, err := n.fs.List("/data"); n.k.server.Load() != nil || err == nil && len(names) > 0 {
					return errors.New("it is still there")
				}
				return nil
			})
		}
		if e := c.change(lost[0]); e != s.Epoch+2 {
			t.Errorf("the next layout is %d, want %d", e, s.Epoch+2)
		}
	})
}

// The keepers of a new cluster have had nothing to decide on, and a node that is none of them is
// down. There is nothing to recover.
func TestNothingToRecover(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, planned(t, 5))
		requester := c.nodes[3].id
		c.net.partition(func(from, _ foci.NodeID) bool { return from != requester }) // else they begin before they are asked
		c.stop(c.nodes[4])
		if o, err := c.nodes[3].k.Outlook(t.Context()); err != nil || !o.Works {
			t.Errorf("%+v, %v", o, err)
		}
		c.stop(c.nodes[2])
		if o, err := c.nodes[3].k.Outlook(t.Context()); err != nil || o.Works {
			t.Errorf("without a keeper: %+v, %v", o, err)
		}
	})
}

// The first keeper has started a new Raft cluster, and the other keepers have not received its log yet. There is nothing
// to recover.
func TestNothingToRecoverDuringBootstrap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, planned(t, 4))
		first, requester := c.nodes[0], c.nodes[3]
		hasLog := func() bool { return first.k.localView(serverID{}).joined }
		c.net.partition(func(from, _ foci.NodeID) bool { return from == first.id && hasLog() })
		testwait.True(t, long, "the first keeper has a log", hasLog)
		if o, err := requester.k.Outlook(t.Context()); err != nil || !o.Works {
			t.Errorf("got %+v, %v; want working keepers", o, err)
		}
	})
}
