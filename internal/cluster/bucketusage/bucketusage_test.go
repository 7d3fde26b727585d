package bucketusage

import (
	"context"
	"crypto/rand"
	"testing"
	"testing/synctest"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// sumOf collects the usage of a bucket. The map has the bytes on each backend that responds, by index in the layout.
func sumOf(t *testing.T, l *layout.Layout, bytes map[int]int64) Sum {
	s, err := layout.NewSnapshot(l)
	if err != nil {
		t.Fatal(err)
	}
	call := func(_ context.Context, q *wire.Usage) (codec.Message, error) {
		for i, n := range bytes {
			if l.Backends[i].ID == q.Backend {
				return &wire.UsageReply{Buckets: []wire.BucketUsage{{Bucket: "media", Usage: record.Usage{Bytes: n}}}}, nil
			}
		}
		return nil, foci.Errorf(foci.Unreachable, "the node is down")
	}
	sum, err := Collect(t.Context(), Request{Layout: s, Call: call}).Of("media")
	if err != nil {
		t.Fatal(err)
	}
	return sum
}

func TestEstimateCountsEveryTokenRange(t *testing.T) {
	l := codedLayout(t, "1 2 3 4", "", erasure.Growing).Layout
	l.DefaultGroups = []foci.Group{1, 2}
	for i := range l.Backends {
		l.Backends[i].Group, l.Backends[i].Points = foci.Group(1+i/2), []layout.Point{layout.Point(i%2) << 63}
	}
	if sum := sumOf(t, l, map[int]int64{0: 10, 3: 990}); sum.Bytes != 1000 {
		t.Errorf("got %d bytes from one half of each group, want 1000", sum.Bytes)
	}
}

func TestSumNeedsOnlyOwners(t *testing.T) {
	s := codedLayout(t, "1", "", erasure.Growing)
	l, err := s.EditMembers().Change(&layout.Change{AddBackends: []layout.Backend{{Node: s.Nodes[0].ID, Group: 1}}}, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	if sum := sumOf(t, l, map[int]int64{0: 10}); sum.Bytes != 10 || !sum.Exact {
		t.Errorf("got %+v, want exactly 10 bytes", sum)
	}
}

func TestEstimateWhileEveryBackendReceives(t *testing.T) {
	s := codedLayout(t, "1 2 3 4", "", erasure.Growing)
	l := s.Layout
	l.DefaultGroups = []foci.Group{1}
	for i := range l.Backends {
		l.Backends[i].Group, l.Backends[i].Points = 1, []layout.Point{layout.Point(i) << 62}
	}
	l, err := l.EditMembers().Change(&layout.Change{Remove: []foci.BackendID{l.Backends[3].ID}}, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	if sum := sumOf(t, l, map[int]int64{0: 30, 1: 30, 2: 30}); sum.Bytes != 90 || sum.Exact {
		t.Errorf("got %+v, want an estimate of 90 bytes", sum)
	}
}

func TestSumIgnoresIdleDisks(t *testing.T) {
	l := codedLayout(t, "1 2", "", erasure.Growing).Layout
	idle := &l.Backends[1]
	l.DefaultGroups, idle.Group, idle.Points, idle.Disk = []foci.Group{1}, 1, nil, idle.ID
	if sum := sumOf(t, l, map[int]int64{0: 10}); sum.Bytes != 10 || !sum.Exact {
		t.Errorf("got %+v, want exactly 10 bytes", sum)
	}
}

// The first node has a backend in both groups, and never responds. Waiting for that node would deadlock.
func TestEstimateDoesNotWaitForDownNodes(t *testing.T) {
	l := codedLayout(t, "1 2 3 4", "", erasure.Growing).Layout
	down := l.Backends[0].Node
	l.DefaultGroups, l.Backends[3].Node = []foci.Group{1, 2}, down
	for i := range l.Backends {
		l.Backends[i].Group, l.Backends[i].Points = foci.Group(1+i/2), []layout.Point{layout.Point(i%2) << 63}
	}
	s, err := layout.NewSnapshot(l)
	if err != nil {
		t.Fatal(err)
	}
	call := func(ctx context.Context, q *wire.Usage) (codec.Message, error) {
		if s.Backend(q.Backend).Node == down {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return &wire.UsageReply{Buckets: []wire.BucketUsage{{Bucket: "media", Usage: record.Usage{Bytes: 5}}}}, nil
	}
	synctest.Test(t, func(t *testing.T) {
		for _, g := range []foci.Group{0, 1} {
			q := Request{Layout: s, Group: g, Call: call, IsDown: func(n foci.NodeID) bool { return n == down }}
			if sum, err := Collect(t.Context(), q).Of("media"); sum.Bytes != 10 {
				t.Errorf("group %d: got %+v, want 10 bytes: %v", g, sum, err)
			}
		}
	})
}
