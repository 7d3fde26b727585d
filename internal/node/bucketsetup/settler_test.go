package bucketsetup

import (
	"context"
	"crypto/rand"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// emptyCluster is a Host whose backends are empty, and in which one group and some other backends may be down.
type emptyCluster struct {
	layout *layout.Snapshot
	down   foci.Group
	dead   []foci.BackendID
}

func (c *emptyCluster) ID() foci.NodeID          { return c.layout.Nodes[0].ID }
func (c *emptyCluster) Layout() *layout.Snapshot { return c.layout }

func (c *emptyCluster) Call(_ context.Context, q codec.Message, _ time.Duration) (codec.Message, error) {
	if to := q.(wire.Aimed).Aim(); to.Group == c.down || slices.Contains(c.dead, to.Backend) {
		return nil, foci.Errorf(foci.Unreachable, "the node is down")
	}
	if _, isList := q.(*wire.List); isList {
		return new(wire.ListReply), nil
	}
	return new(wire.ObjectsReply), nil
}

func (c *emptyCluster) Exists(context.Context, foci.Name, time.Duration) (bool, error) {
	return false, nil
}

func (c *emptyCluster) Change(_ context.Context, _ string, change func(*layout.Snapshot) (*layout.Layout, error)) error {
	l, err := change(c.layout)
	if err == nil {
		c.layout, err = layout.NewSnapshot(l)
	}
	return err
}

func TestCreationWaitsForTheSweepOfNewGroups(t *testing.T) {
	addr, err := route.ParseAddress("127.0.0.1:1025:2-0")
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		name      string
		regrouped foci.Epoch
		down      foci.Group
		created   bool
	}{
		{"the groups have never changed", 0, 4, true},
		{"a group that keeps the bucket is down", 1, 3, true},
		{"a group that may have left the bucket is down", 1, 4, false},
	} {
		c := &emptyCluster{down: tc.down}
		err := c.Change(t.Context(), "", func(*layout.Snapshot) (*layout.Layout, error) {
			l, err := layout.Init(&layout.Plan{Cluster: "test", Nodes: []layout.PlanNode{
				{Name: "a", Addrs: []route.Address{addr}, Backends: []layout.PlanBackend{{Group: 1}, {Group: 2}, {Group: 3}, {Group: 4}}},
			}}, rand.Reader)
			if err != nil {
				return nil, err
			}
			l.DefaultGroups, l.Regrouped = []foci.Group{1, 2, 3}, tc.regrouped
			return l.EditBuckets().CreateBucket("books", []foci.Group{2, 3, 4}, nil)
		})
		if err != nil {
			t.Fatal(err)
		}
		New(Config{Host: c, Log: slog.New(slog.DiscardHandler)}).settle(t.Context(), "books")
		if created := c.layout.Retains(4, "books"); created != tc.created {
			t.Errorf("%s: created = %v, want %v", tc.name, created, tc.created)
		}
	}
}

func TestCreationCountsTokenRanges(t *testing.T) {
	plan, err := layout.ParsePlan([]byte(`cluster = "test"
[[node]]
name = "a"
addr = ["127.0.0.1:1025:2-0"]
backend = [{group = 1, dir = "/a"}, {group = 1, dir = "/b"}, {group = 2, dir = "/c"}, {group = 2, dir = "/d"}, {group = 3}]`))
	if err != nil {
		t.Fatal(err)
	}
	for second, want := range map[int]bool{2: false, 3: true} { // Backends 0 and 2 own the same half of the ring.
		c := new(emptyCluster)
		err := c.Change(t.Context(), "", func(*layout.Snapshot) (*layout.Layout, error) {
			l, err := layout.Init(plan, rand.Reader)
			if err != nil {
				return nil, err
			}
			for i := range l.Backends {
				l.Backends[i].Points = []layout.Point{layout.Point(i%2) << 63}
			}
			c.dead = []foci.BackendID{l.Backends[0].ID, l.Backends[second].ID}
			return l.EditBuckets().CreateBucket("books", []foci.Group{3}, nil)
		})
		if err != nil {
			t.Fatal(err)
		}
		New(Config{Host: c, Log: slog.New(slog.DiscardHandler)}).settle(t.Context(), "books")
		if created := c.layout.Buckets["books"].Creating == nil; created != want {
			t.Errorf("without backends 0 and %d: created = %v, want %v", second, created, want)
		}
	}
}

func TestSweepIsRecordedOnlyIfAllBackendsConfirm(t *testing.T) {
	plan, err := layout.ParsePlan([]byte(`cluster = "test"
[[node]]
name = "a"
addr = ["127.0.0.1:1025:2-0"]
backend = [{dir = "/a"}, {dir = "/b"}, {dir = "/c"}]`))
	if err != nil {
		t.Fatal(err)
	}
	for down, want := range map[foci.Group]bool{0: true, 1: false, 3: false} {
		c := &emptyCluster{down: down}
		err := c.Change(t.Context(), "", func(*layout.Snapshot) (*layout.Layout, error) {
			l, err := layout.Init(plan, rand.Reader)
			if err == nil {
				l.DefaultGroups, l.Regrouped = []foci.Group{1, 2}, 1
			}
			return l, err
		})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.layout.EditGroups().RecordSweep(0); err == nil {
			t.Error("the layout accepts a sweep from before the last change of groups")
		}
		New(Config{Host: c, Log: slog.New(slog.DiscardHandler)}).recordSweep(t.Context())
		if c.layout.IsSwept() != want {
			t.Errorf("without group %d: swept = %v, want %v", down, !want, want)
		}
	}
}
