package rebalance

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"math"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestGhostsWithoutTheFormerOwner: the node whose part a backend takes over has burned. The
// owners in the other groups are enough to say what was removed.
func TestGhostsWithoutTheFormerOwner(t *testing.T) {
	s := switched(t)
	to, others := backend(t, 1), backend(t, 2)
	for _, b := range []*store.Backend{to, others} {
		if err := b.RaiseWatermark(0, math.MaxUint64, foci.Version{Time: 1}); err != nil {
			t.Fatal(err)
		}
		testwait.True(t, time.Minute, "the sums are complete", func() bool { return b.Stats().AllSum != "" })
	}
	f := New(Config{Log: slog.New(slog.DiscardHandler), Host: &fakeHost{
		linked: func(foci.NodeID) bool { return true }, layout: func() *layout.Snapshot { return s },
		call: func(_ context.Context, q codec.Message, _ time.Duration) (codec.Message, []byte, error) {
			if q, ok := q.(*wire.Sums); ok && q.Backend == s.Moves[0].TokenRanges[0].Owner {
				return nil, nil, foci.Errorf(foci.Unreachable, "it has burned")
			}
			return answer(others, q)
		},
	}})
	if err := f.deleteGhosts(t.Context(), &filling{to: to, pace: to.Device().NewTask(pace.Normal, nil)}, s, &s.Moves[0]); err != nil {
		t.Error(err)
	}
	unreadable(t, f, s, to)
	hidesNothing(t, f, s, to)
}

// TestGhostsBesideUnusedGroup checks that the search for ghosts skips an owner whose group does not store the bucket.
func TestGhostsBesideUnusedGroup(t *testing.T) {
	l := switched(t).Clone()
	l.DefaultGroups = []foci.Group{1, 3}
	l, err := l.EditMoves().GiveUp(l.Backends[0].ID)
	if err != nil {
		t.Fatal(err)
	}
	s, err := layout.NewSnapshot(l)
	if err != nil {
		t.Fatal(err)
	}
	to, other := backend(t, 1), backend(t, 2)
	testwait.True(t, time.Minute, "the sums are complete", func() bool { return to.Stats().AllSum != "" && other.Stats().AllSum != "" })
	hidesNothing(t, New(Config{Log: slog.New(slog.DiscardHandler), Host: &fakeHost{
		linked: func(foci.NodeID) bool { return true }, layout: func() *layout.Snapshot { return s },
		call: func(_ context.Context, q codec.Message, _ time.Duration) (codec.Message, []byte, error) {
			return answer(other, q)
		},
	}}), s, to)
}

// A request to an owner without a link lasts until its timeout, so the search asks such an owner only if the others are too few.
func TestGhostsDoNotWaitForDeadOwner(t *testing.T) {
	s := switched(t)
	for linked := 1; linked <= 2; linked++ {
		to, other := backend(t, 1), backend(t, 2)
		testwait.True(t, time.Minute, "the sums are complete", func() bool { return to.Stats().AllSum != "" && other.Stats().AllSum != "" })
		hasLink := func(n foci.NodeID) bool { return n == s.Nodes[1].ID || n == s.Nodes[2].ID && linked == 2 }
		unlinked := 0
		hidesNothing(t, New(Config{Log: slog.New(slog.DiscardHandler), Host: &fakeHost{
			linked: hasLink, layout: func() *layout.Snapshot { return s },
			call: func(_ context.Context, q codec.Message, _ time.Duration) (codec.Message, []byte, error) {
				if !hasLink(s.Backend(q.(wire.Aimed).Aim().Backend).Node) {
					unlinked++
				}
				return answer(other, q)
			},
		}}), s, to)
		if want := 2 - linked; unlinked != want {
			t.Errorf("with %d linked owners, %d requests went to the other owners, want %d", linked, unlinked, want)
		}
	}
}

// switched is the layout of three nodes with a group each, in which a further backend takes over
// all that the one of the first group had.
func switched(t *testing.T) *layout.Snapshot {
	t.Helper()
	p := &layout.Plan{Cluster: "test"}
	for i := range 3 {
		addr, err := route.ParseAddress(fmt.Sprintf("127.0.0.1:%d:2-0", i+1))
		if err != nil {
			t.Fatal(err)
		}
		p.Nodes = append(p.Nodes, layout.PlanNode{Name: fmt.Sprint("n", i), Addrs: []route.Address{addr}, Backends: []layout.PlanBackend{{Group: foci.Group(i + 1)}}})
	}
	l, err := layout.Init(p, rand.Reader)
	if err == nil {
		l, err = l.EditMembers().Change(&layout.Change{AddBackends: []layout.Backend{{Node: l.Nodes[1].ID, Group: 1}}, Remove: []foci.BackendID{l.Backends[0].ID}}, rand.Reader)
	}
	if err == nil {
		l, err = l.EditMoves().SwitchMove(l.Moves[0].To)
	}
	if err != nil {
		t.Fatal(err)
	}
	s, err := layout.NewSnapshot(l)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// hidesNothing has a ghost removed. The other owners have lower watermarks, and take a put
// between the ghost and the watermark here.
func hidesNothing(t *testing.T, f *Filler, s *layout.Snapshot, to *store.Backend) {
	t.Helper()
	put := record.Record{Entry: record.Entry{Op: record.OpPut, Version: foci.Version{Time: 1, Nonce: 1}, Size: 1}, Payload: []byte("x")}
	n := foci.Name{Bucket: "bucket", Key: "ghost"}
	id := foci.ObjectID(n)
	storeAbove(t, to, n, put, to.Watermark(id).Version.Time)
	if err := to.RaiseWatermark(0, math.MaxUint64, foci.Version{Time: time.Now().UnixNano()}); err != nil {
		t.Fatal(err)
	}
	if err := f.deleteGhosts(t.Context(), &filling{to: to, pace: to.Device().NewTask(pace.Normal, nil)}, s, &s.Moves[0]); err != nil {
		t.Fatal(err)
	}
	v, _, err := to.Query(id, 0)
	if err != nil || v.Exists() {
		t.Fatalf("the ghost is there: %+v, %v", v, err)
	}
	storeAbove(t, to, n, put, to.Watermark(id).Version.Time-10)
	if v, _, err := to.Query(id, 0); err != nil || !v.Exists() {
		t.Errorf("what was put since is hidden: %+v, %v", v, err)
	}
}

// storeAbove stores a record as a repair does, so long after a time as its version says.
func storeAbove(t *testing.T, b *store.Backend, n foci.Name, r record.Record, after int64) {
	t.Helper()
	r.Name, r.ID = n, foci.ObjectID(n)
	r.Version.Time += after
	r.Seal()
	stored := make(chan error, 1)
	b.Put(&wire.Store{Record: r, Repair: true, Watermark: b.Watermark(r.ID)}, func(_ bool, err error) { stored <- err })
	if err := <-stored; err != nil {
		t.Fatal(err)
	}
}

// unreadable has another owner unable to read an object. So that has it: it is no ghost, and the
// move ends.
func unreadable(t *testing.T, f *Filler, s *layout.Snapshot, to *store.Backend) {
	t.Helper()
	storeIn(t, to, "key", record.Record{Entry: record.Entry{Op: record.OpPut, Version: foci.Version{Time: 1, Nonce: 1}, Size: 1}, Payload: []byte("x")})
	if err := to.RaiseWatermark(0, math.MaxUint64, foci.Version{Time: time.Now().UnixNano()}); err != nil {
		t.Fatal(err)
	}
	host := f.cfg.Host.(*fakeHost)
	call := host.call
	defer func() { host.call = call }()
	host.call = func(ctx context.Context, q codec.Message, d time.Duration) (codec.Message, []byte, error) {
		if q, ok := q.(*wire.Pull); ok && q.Backend == s.Backends[0].ID {
			return nil, nil, foci.Errorf(foci.Unreachable, "it has burned")
		} else if ok && q.Backend == s.Backends[1].ID {
			return nil, nil, foci.Errorf(foci.Corrupt, "a rotten record")
		}
		return call(ctx, q, d)
	}
	if err := f.deleteGhosts(t.Context(), &filling{to: to, pace: to.Device().NewTask(pace.Normal, nil)}, s, &s.Moves[0]); err != nil {
		t.Error(err)
	}
	if v, _, err := to.Query(foci.ObjectID(foci.Name{Bucket: "bucket", Key: "key"}), 0); err != nil || !v.Exists() {
		t.Errorf("the object is gone: %+v, %v", v, err)
	}
}
