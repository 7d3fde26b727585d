package node_test

import (
	"math"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// TestWatermarksMove: what a replica refuses because it is older than what was destroyed,
// a backend refuses as well that takes its ids over.
func TestWatermarksMove(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(2), Groups: 2})
		v := foci.Version{Time: 1, Nonce: 1}
		for i, n := range c.Nodes {
			if err := n.OwnBackend(c.Layout.Backends[i].ID).RaiseWatermark(0, math.MaxUint64, v); err != nil {
				t.Fatal(err)
			}
		}
		next, err := c.Nodes[0].ChangeLayout(t.Context(), &layout.Change{AddBackends: []layout.Backend{{Node: c.Layout.Nodes[1].ID, Group: 1}}}, true)
		if err != nil {
			t.Fatal(err)
		}
		added := next.Moves[0].To
		soon(t, "the new backend has all that it takes over", func() bool {
			l := c.Nodes[1].Layout()
			return l.Backend(added) != nil && len(l.Moves) == 0
		})
		b := c.Nodes[1].OwnBackend(added)
		for _, a := range c.Nodes[1].Layout().Ring.Owned(ring.Member{Group: 1, Backend: added}) {
			id, _ := a.IDs()
			if got := b.Watermark(id).Version; got != v {
				t.Errorf("the watermark of %016x is %v, want %v", a.First, got, v)
			}
		}
	})
}
