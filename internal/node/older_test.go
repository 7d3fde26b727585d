package node_test

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// TestNothingIsForgottenByAnOlderLayout: a backend has taken over the other half of the ring.
// Then the node has lost the layout, and is started with that of the cluster's first day. It
// must not forget what another backend owned then.
//
// Neither may it by one that has been recovered from that.
func TestNothingIsForgottenByAnOlderLayout(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cfg := config(t)
		first, now := takenOver(t)
		one := first.Backends[0].ID
		cfg.Dir, cfg.Layout = "/older", now
		n := start(t, cfg)
		link := dial(t, n)
		for i := range 50 {
			soon(t, "an object is stored", func() bool {
				_, err := call(t, link, store(now, fmt.Sprint("key", i), "content"))
				return err == nil
			})
		}
		again := func(l *layout.Layout) *node.Node {
			t.Helper()
			if err := n.Close(); err != nil {
				t.Fatal(err)
			}
			if err := cfg.FS.Remove("/older/layout.json"); err != nil {
				t.Fatal(err)
			}
			cfg.Layout = l
			n = start(t, cfg)
			<-time.After(200 * time.Millisecond)
			if left := n.OwnBackend(one).Stats().Objects; left != 50 {
				t.Errorf("%d of 50 objects are left", left)
			}
			return n
		}
		again(first)

		// The keepers are recovered from that layout, too.
		up := func(foci.NodeID) bool { return true }
		recovered, err := first.EditKeepers().Recover(up, nil, rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if why := again(recovered).Status().NotVoting; !strings.Contains(why, "recovered from the layout of epoch 1, but a backend on this node has used the layout of epoch 4") {
				t.Errorf("the node votes, or says: %q", why)
			}
			if n.Collects() {
				t.Error("the node frees what has no place in the layout")
			}
		}
		chosen, err := recovered.EditKeepers().Recover(up, []layout.Ended{{Lineage: first.Lineage, Epoch: now.Epoch}}, rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		if err := n.Adopt(chosen); err != nil || n.Status().NotVoting != "" {
			t.Errorf("an administrator has chosen: %v, %q", err, n.Status().NotVoting)
		}
	})
}

// takenOver is the first layout of two backends in one group, and the one by which the first has
// taken over all that the second had.
func takenOver(t *testing.T) (first, now *layout.Layout) {
	t.Helper()
	p := &layout.Plan{Cluster: "test"}
	for _, name := range []string{"a", "b"} {
		p.Nodes = append(p.Nodes, layout.PlanNode{Name: name, Addrs: []route.Address{address(t)}, Backends: []layout.PlanBackend{{Group: 1}}})
	}
	first, err := layout.Init(p, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	one, two := first.Backends[0].ID, first.Backends[1].ID
	now, err = first.EditMembers().Change(&layout.Change{Remove: []foci.BackendID{two}}, rand.Reader)
	if err == nil {
		now, err = now.EditMoves().SwitchMove(one)
	}
	if err == nil {
		now, err = now.EditMoves().FinishMove(one, foci.Birth{})
	}
	if err != nil {
		t.Fatal(err)
	}
	return first, now
}
