package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// content of some objects of all kinds, by key; nil: removed.
type content map[string][]byte

func fill(t *testing.T, s *client.Session, objects int) content {
	t.Helper()
	all := content{}
	var puts errgroup.Group // Concurrent puts share an fsync.
	puts.SetLimit(32)
	for i := range objects {
		key, text := fmt.Sprintf("small/%d", i), fmt.Sprintf("content %d", i)
		all[key] = []byte(text)
		puts.Go(func() error { return failed(putIf(t, s, key, text, client.PutOptions{})) })
	}
	if err := puts.Wait(); err != nil {
		t.Fatal(err)
	}
	all["large"] = random(twoChunks, 3)
	put(t, s, "large", all["large"])
	put(t, s, "log", []byte("one"))
	if _, err := s.Append(t.Context(), name("log"), bytes.NewReader([]byte(" two")), 4); err != nil {
		t.Fatal(err)
	}
	all["log"] = []byte("one two")
	for i := range objects / 10 {
		key := fmt.Sprintf("small/%d", i*10)
		if _, err := s.Remove(t.Context(), name(key)); err != nil {
			t.Fatal(err)
		}
		all[key] = nil
	}
	return all
}

// check gets every object.
func (c content) check(t *testing.T, s *client.Session) {
	t.Helper()
	for key, want := range c {
		got, err := read(t.Context(), s, key)
		if want == nil && !errors.Is(err, foci.NotFound) || want != nil && (err != nil || !bytes.Equal(got, want)) {
			t.Fatalf("%s: %d bytes, %v; want %d", key, len(got), err, len(want))
		}
	}
}

func read(ctx context.Context, s *client.Session, key string) ([]byte, error) {
	obj, err := s.Get(ctx, name(key), client.GetOptions{})
	if err != nil {
		return nil, err
	}
	b, err := readToEnd(obj, obj.Size)
	return b, errors.Join(err, obj.Close())
}

// change changes the layout and waits until nothing moves.
func (c *cluster) change(l *layout.Change) {
	c.t.Helper()
	next, err := c.Nodes[0].ChangeLayout(c.t.Context(), l, true)
	if err != nil {
		c.t.Fatal(err)
	}
	if len(next.Moves) == 0 {
		c.t.Fatal("nothing moves")
	}
	c.settled()
}

// objects is how many objects and chunks a node has in a group.
func (c *cluster) objects(i int, g foci.Group) (n int64) {
	for _, b := range c.Nodes[i].Status().Backends {
		if b.Group == g {
			n += int64(b.Objects)
		}
	}
	return n
}

// settled waits until nothing moves, and all nodes know it.
func (c *cluster) settled() {
	c.t.Helper()
	soon(c.t, "the moves are done", func() bool {
		for _, n := range c.Nodes {
			if n != nil && len(n.Layout().Moves) > 0 {
				return false
			}
		}
		return true
	})
}

// work puts and gets objects until it is stopped, and counts what failed.
func work(t *testing.T, s *client.Session) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	var done atomic.Int64
	for w := range 4 {
		running.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				key, text := fmt.Sprintf("busy/%d/%d", w, i%50), fmt.Appendf(nil, "%d", i)
				if _, err := s.Put(t.Context(), name(key), bytes.NewReader(text), int64(len(text)), client.PutOptions{}); err != nil {
					t.Errorf("put: %v", err)
				}
				if got, err := read(t.Context(), s, key); err != nil || !bytes.Equal(got, text) {
					t.Errorf("got %q, %v; want %q", got, err, text)
				}
				done.Add(2)
				time.Sleep(20 * time.Millisecond) // The clock advances only while all workers wait.
			}
		})
	}
	return func() {
		cancel()
		running.Wait()
		t.Logf("%d operations meanwhile", done.Load())
	}
}

// TestBackendIsAdded: a second backend of a group takes over a part of the ring while
// objects are written and read, and then stands for it; it leaves again.
func TestBackendIsAdded(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newManual(t, 3, 3, withSlowSyncs)
		s := c.dial(client.SessionOptions{Timeout: patience})
		all := fill(t, s, testmain.Size(40, 300))
		stop := work(t, s)
		c.change(&layout.Change{AddBackends: []layout.Backend{{Node: c.Layout.Nodes[1].ID, Group: 1}}})
		stop()
		l := c.Nodes[0].Layout()
		if len(l.Backends) != 4 || len(l.Backends[3].Points) == 0 {
			t.Fatalf("backends are %+v", l.Backends)
		}
		soon(t, "what both have is forgotten by one", func() bool {
			one, two, whole := c.objects(0, 1), c.objects(1, 1), c.objects(1, 2)
			return one > 0 && two > 0 && one+two == whole
		})
		c.stop(2) // now each quorum needs group 1
		all.check(t, s)
		c.start(2)
		stop = work(t, s)
		c.change(&layout.Change{Remove: []foci.BackendID{l.Backends[0].ID}})
		stop()
		if l := c.Nodes[1].Layout(); len(l.Backends) != 3 {
			t.Fatalf("backends are %+v", l.Backends)
		}
		soon(t, "the former backend is closed", func() bool { return len(c.Nodes[0].Status().Backends) == 0 })
		c.stop(2)
		all.check(t, s)
		c.start(2)
		if _, err := c.Nodes[1].ChangeLayout(t.Context(), &layout.Change{RemoveNodes: []foci.NodeID{c.Layout.Nodes[0].ID}}, true); err != nil {
			t.Fatal(err)
		}
		soon(t, "the empty node has left", func() bool { return len(c.Nodes[1].Layout().Nodes) == 2 })
	})
}

// TestMoveWithoutOneNode: a part of the ring moves while a third of the replicas is away.
// What is kept for these is brought to them, or dropped with the objects that have moved.
func TestMoveWithoutOneNode(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newManual(t, 3, 3, nil)
		s := c.dial(client.SessionOptions{Timeout: patience})
		c.change(&layout.Change{AddBackends: []layout.Backend{{Node: c.Layout.Nodes[1].ID, Group: 1}}})
		c.stop(2)
		all := fill(t, s, testmain.Size(40, 300))
		c.change(&layout.Change{Remove: []foci.BackendID{c.Layout.Backends[0].ID}})
		c.start(2)
		soon(t, "nothing is kept for others", func() bool {
			for _, n := range c.Nodes {
				for _, b := range n.Status().Backends {
					if b.Hints > 0 {
						return false
					}
				}
			}
			return len(c.Nodes[2].Layout().Backends) == 3
		})
		soon(t, "all groups have the same objects", func() bool {
			sums := map[string]bool{}
			for _, n := range c.Nodes {
				for _, b := range n.Status().Backends {
					sums[b.LiveSum] = true
				}
			}
			return len(sums) == 1 && !sums[""]
		})
		c.stop(0)
		all.check(t, s)
	})
}

// TestLostBackendIsFilled: a node whose directory was emptied gets everything back.
func TestLostBackendIsFilled(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		s := c.dial(client.SessionOptions{Timeout: patience})
		all := fill(t, s, testmain.Size(40, 300))
		// Node 0 acknowledges a write only after it has reported its directory to another node. Without that report, the
		// emptied directory would count as new and would not be refilled.
		put(t, s.With(ackAll), "everywhere", nil)
		c.stop(0)
		empty(t, c.Dir(0))
		c.start(0)
		soon(t, "it has claimed its place", func() bool { return !c.Nodes[0].Layout().Backends[0].Birth.IsZero() })
		c.settled()
		c.stop(1)
		all.check(t, s)
	})
}

// TestRemovedStaysRemoved: objects are removed while a node is away. They stay removed when
// it is back, when logs are compacted, when the node's part moves to another one and back, and
// when indexes are lost and built anew from the logs.
func TestRemovedStaysRemoved(t *testing.T) {
	t.Parallel()
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		if testing.Short() {
			t.Skip("the race detector sees the same goroutines in TestTombstonesAreDestroyed")
		}
		c := newManual(t, 3, 3, func(_ int, cfg *node.Config) {
			cfg.HistoryAge, cfg.SegmentBytes, cfg.CompactGarbage = time.Millisecond, 64<<10, 5
		})
		conn := c.dialWith(client.Config{})
		s := conn.Session(client.SessionOptions{Timeout: patience})
		objects := testmain.Size(45, 300)
		all := fill(t, s, objects)
		c.stop(2)
		for i := range objects / 3 {
			key := fmt.Sprintf("small/%d", i*3)
			if _, err := s.Remove(t.Context(), name(key)); err != nil {
				t.Fatal(err)
			}
			all[key] = nil
		}
		c.start(2)
		compact := func() {
			if _, err := topology.Compactions(t.Context(), conn, true); err != nil {
				t.Fatal(err)
			}
		}
		compact()
		last := c.Layout.Backends[2].ID
		for _, to := range []int{0, 2} { // group 3 to another node, and back
			c.change(&layout.Change{AddBackends: []layout.Backend{{Node: c.Layout.Nodes[to].ID, Group: 3}}})
			c.change(&layout.Change{Remove: []foci.BackendID{last}})
			for _, b := range c.Nodes[0].Layout().Backends {
				if b.Group == 3 {
					last = b.ID
				}
			}
			compact()
		}
		for i := range c.Nodes {
			c.stop(i)
			indexes, err := filepath.Glob(filepath.Join(c.Dir(i), "backend-*", "index"))
			if err != nil || len(indexes) == 0 {
				t.Fatalf("no index in %s: %v", c.Dir(i), err)
			}
			for _, dir := range indexes {
				if err := os.RemoveAll(dir); err != nil {
					t.Fatal(err)
				}
			}
			c.start(i)
		}
		for i := range c.Nodes { // each pair of groups is a quorum
			c.stop(i)
			all.check(t, s)
			c.start(i)
		}
	})
}
