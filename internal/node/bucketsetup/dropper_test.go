package bucketsetup

import (
	"context"
	"crypto/rand"
	"log/slog"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// remains describes what a cluster holds of a removed bucket.
type remains struct {
	listed       string // listed names a bucket that has a key.
	chunks, down foci.Group
	hasMarker    bool
}

type usedCluster struct {
	emptyCluster
	remains remains
}

func (c *usedCluster) Exists(context.Context, foci.Name, time.Duration) (bool, error) {
	return c.remains.hasMarker, nil
}

func (c *usedCluster) Call(_ context.Context, q codec.Message, _ time.Duration) (codec.Message, error) {
	list, isList := q.(*wire.List)
	switch g := q.(wire.Aimed).Aim().Group; {
	case g == c.remains.down:
		return nil, foci.Errorf(foci.Unreachable, "the node is down")
	case isList && list.Bucket == c.remains.listed:
		return &wire.ListReply{Keys: make([]wire.Listed, 1)}, nil
	case isList:
		return new(wire.ListReply), nil
	case g == c.remains.chunks:
		return &wire.UsageReply{Buckets: make([]wire.BucketUsage, 1)}, nil
	}
	return new(wire.UsageReply), nil
}

// TestDropChecksAgainDuringThePause changes the cluster between the first check and the pause.
func TestDropChecksAgainDuringThePause(t *testing.T) {
	addr, err := route.ParseAddress("127.0.0.1:1025:2-0")
	if err != nil {
		t.Fatal(err)
	}
	l, err := layout.Init(&layout.Plan{Cluster: "test", DefaultGroups: []foci.Group{1}, Nodes: []layout.PlanNode{
		{Name: "a", Addrs: []route.Address{addr}, Backends: []layout.PlanBackend{{Group: 1}, {Group: 2}, {Group: 3}}},
	}}, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	l.Buckets = layout.Buckets{"books": {Groups: []foci.Group{2}, Removed: true}}
	first, err := layout.NewSnapshot(l)
	if err != nil {
		t.Fatal(err)
	}
	for _, late := range []remains{{}, {listed: "books"}, {listed: rights.ReferencesOf("books")}, {chunks: 3}, {down: 3}, {hasMarker: true}} {
		c := &usedCluster{emptyCluster: emptyCluster{layout: first}}
		s := New(Config{Host: c, Log: slog.New(slog.DiscardHandler)})
		s.beginDrop(t.Context(), first, first.DroppableBuckets())
		c.remains = late
		s.finishDrop(t.Context())
		s.beginDrop(t.Context(), c.layout, c.layout.DroppableBuckets())
		if _, isListed := c.layout.Buckets["books"]; isListed != (late != remains{}) || c.layout.Epoch != first.Epoch+2 {
			t.Errorf("%+v: listed = %t after %d changes", late, isListed, c.layout.Epoch-first.Epoch)
		}
	}
}
