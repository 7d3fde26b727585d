package node_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// merges starts a node with a second backend, added, that owns a part of the ring and does
// not have its objects yet.
func merges(t *testing.T, added foci.BackendID) (*node.Node, *layout.Snapshot) {
	t.Helper()
	cfg := config(t)
	self, absent := cfg.Layout.Nodes[0].ID, cfg.Layout.Nodes[1].ID
	next, err := cfg.Layout.EditMembers().Change(&layout.Change{AddBackends: []layout.Backend{{ID: added, Node: self, Group: 1}}}, rand.Reader)
	if err == nil {
		next, err = next.EditMoves().SwitchMove(added)
	}
	if err != nil {
		t.Fatal(err)
	}
	next.Keepers = []foci.NodeID{absent} // so the move cannot end
	s, err := layout.NewSnapshot(next)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Layout = next
	return start(t, cfg), s
}

// TestMergingDoesNotVote: a backend must not say that objects do not exist which it has yet
// to bring.
func TestMergingDoesNotVote(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		n, s := merges(t, foci.BackendID{7})
		link := dial(t, n)
		asked := map[bool]bool{}
		for i := 0; len(asked) < 2; i++ {
			q := query(s.Layout)
			q.ID = foci.ObjectID(foci.Name{Bucket: "bucket", Key: fmt.Sprint(i)})
			merges := s.Merging(1, q.ID.Prefix())
			if _, err := call(t, link, q); merges != errors.Is(err, foci.Busy) {
				t.Fatalf("merging: %v, answer: %v", merges, err)
			}
			asked[merges] = true
		}
	})
}

// TestMergingDoesNotList: nor must it list them without those.
func TestMergingDoesNotList(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		n, s := merges(t, foci.BackendID{7})
		_, err := call(t, dial(t, n), &wire.List{Target: wire.Target{Epoch: s.Epoch, Group: 1, Backend: foci.BackendID{7}}, Bucket: "bucket"})
		if !errors.Is(err, foci.Busy) {
			t.Errorf("%v, want %v", err, foci.Busy)
		}
	})
}

// TestMergingListsPartially checks that a merging backend lists its keys only for a requester whose layout has the merge.
func TestMergingListsPartially(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		n, s := merges(t, foci.BackendID{7})
		link := dial(t, n)
		q := &wire.List{Target: wire.Target{Epoch: s.Epoch, Group: 1, Backend: foci.BackendID{7}}, Bucket: "bucket", Mode: wire.ListPartial}
		if _, err := call(t, link, q); err != nil {
			t.Error(err)
		}
		q.Epoch--
		if _, err := call(t, link, q); !errors.Is(err, foci.StaleLayout) {
			t.Errorf("before the switch: %v, want %v", err, foci.StaleLayout)
		}
	})
}

// TestMergingGivesNothing: no other backend may fill itself from it.
func TestMergingGivesNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		n, s := merges(t, foci.BackendID{7})
		var id foci.ID
		for i := 0; !s.Merging(1, id.Prefix()); i++ {
			id = foci.ObjectID(foci.Name{Bucket: "bucket", Key: fmt.Sprint(i)})
		}
		givesNothing(t, n, wire.Target{Epoch: s.Epoch, Group: 1, Backend: foci.BackendID{7}}, id)
	})
}

// TestWaitingGivesNothing: a directory is new, and the only other node, which would know
// whether the backend had another one before, is down. No backend may fill itself from it.
func TestWaitingGivesNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		l := twoNodes(t, "test")
		n := start(t, node.Config{
			Network: bubble.Net(t), Cluster: "test", Dir: "/data", Name: "a", Layout: l, Role: foci.RoleData, FS: vfs.NewCrashable(),
		})
		givesNothing(t, n, wire.Target{Epoch: l.Epoch, Group: 1, Backend: l.Backends[0].ID}, foci.ID{1})
	})
}

// givesNothing fails unless a backend answers Busy to one that takes over from it.
func givesNothing(t *testing.T, n *node.Node, from wire.Target, id foci.ID) {
	t.Helper()
	link := dialWith(t, n, mesh.Config{Cluster: "test", Role: foci.RoleClient, Node: foci.NodeID{9}, Incarnation: 1})
	everything := wire.Compared{TokenRanges: []ring.TokenRange{{First: 0, Last: math.MaxUint64}}, Removed: true}
	for _, m := range []codec.Message{
		&wire.Sums{Target: from, Compared: everything, To: 1, Cells: []uint32{0}},
		&wire.Pull{Target: from, IDs: []foci.ID{id}},
		&wire.Places{Target: from, Compared: everything, For: 2, To: wire.LogEnd},
		&wire.PullAt{Target: from, For: 2, Extents: []wire.Extent{{Prefix: id.Prefix()}}},
	} {
		if _, err := call(t, link, m); !errors.Is(err, foci.Busy) {
			t.Errorf("%T: %v, want %v", m, err, foci.Busy)
		}
	}
}

// A merging backend reports its buckets only to a requester that discounts the merging ranges.
func TestMergingReportsBucketsOnRequest(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		n, s := merges(t, foci.BackendID{7})
		link, q := dial(t, n), &wire.Buckets{Target: wire.Target{Epoch: s.Epoch, Group: 1, Backend: foci.BackendID{7}}}
		if _, err := ask(t, link, wire.MethodBuckets, q.Append(nil), nil); !errors.Is(err, foci.Busy) {
			t.Errorf("%v, want %v", err, foci.Busy)
		}
		q.Partial = true
		if _, err := ask(t, link, wire.MethodBuckets, q.Append(nil), nil); err != nil {
			t.Error(err)
		}
	})
}
