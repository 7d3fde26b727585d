package client_test

import (
	"bytes"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// twoChunks is the size of an object that needs a manifest record.
const twoChunks = foci.MaxPayload + 1<<20

// collected is a cluster that keeps no history, and a client of it.
type collected struct {
	*cluster
	t    *testing.T
	conn *client.Client
	s    *client.Session
}

func newCollected(t *testing.T, change func(*node.Config)) *collected {
	t.Helper()
	return newCollectedOn(t, 3, change)
}

// newCollectedOn is like newCollected for any number of groups.
func newCollectedOn(t *testing.T, groups int, change func(*node.Config)) *collected {
	t.Helper()
	c := newClusterWith(t, groups, func(_ int, cfg *node.Config) {
		// With the default threshold, a compaction between two frees can leave the last chunk on disk.
		cfg.CompactGarbage = 5
		if cfg.HistoryAge = time.Millisecond; change != nil {
			change(cfg)
		}
	})
	conn := c.dialWith(client.Config{})
	return &collected{c, t, conn, conn.Session(client.SessionOptions{Timeout: patience, Ack: foci.All})}
}

// pausedClock returns a node clock that is stopped until resume is called, and then shows the real
// time. While the clock is stopped, uploads do not become too old to complete, even on a slow machine.
func pausedClock() (now func() int64, resume func()) {
	var resumed atomic.Bool
	began := time.Now().UnixNano()
	return func() int64 {
		if resumed.Load() {
			return time.Now().UnixNano()
		}
		return began
	}, func() { resumed.Store(true) }
}

// collect runs a collection, and returns the sum of the nodes' reports.
func (c *collected) collect(o topology.CollectOptions) (sum report.CollectionReport) {
	c.t.Helper()
	all, err := topology.Collect(c.t.Context(), c.conn, o)
	if err != nil {
		c.t.Fatal(err)
	}
	for _, p := range all {
		if r := p.Is; r != nil {
			sum.Released, sum.Retained, sum.Blocked, sum.Abandoned = sum.Released+r.Released, sum.Retained+r.Retained, sum.Blocked+r.Blocked, sum.Abandoned+r.Abandoned
			sum.Why += r.Why
		}
	}
	return sum
}

// collectAll runs a collection that must not be blocked, after the history has expired.
func (c *collected) collectAll(o topology.CollectOptions) report.CollectionReport {
	c.t.Helper()
	o.AwaitExpiry = true
	r := c.collect(o)
	if r.Blocked > 0 {
		c.t.Fatalf("the collection is blocked: %s", r.Why)
	}
	return r
}

// awaitLogs waits until no node's log is much larger than the given number of bytes.
func (c *collected) awaitLogs(size uint64, compact bool) {
	c.t.Helper()
	testwait.True(c.t, patience, "the space returns", func() bool {
		all, err := topology.Compactions(c.t.Context(), c.conn, compact)
		for _, n := range all {
			if n.Is == nil || (*n.Is)[0].Log > size+1<<20 {
				return false
			}
		}
		return err == nil
	})
}

func (c *collected) remove(key string) {
	c.t.Helper()
	if _, err := c.s.Remove(c.t.Context(), name(key)); err != nil {
		c.t.Fatal(err)
	}
}

func (c *collected) has(key string, want []byte) {
	c.t.Helper()
	if got, err := read(c.t.Context(), c.s, key); err != nil || !bytes.Equal(got, want) {
		c.t.Fatalf("%s: %d bytes, %v", key, len(got), err)
	}
}

// TestSpaceReturnsUnasked: an idle cluster frees a deleted object, although its chunks are in the open
// segment.
func TestSpaceReturnsUnasked(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCollected(t, func(cfg *node.Config) { cfg.CompactGarbage = 0 })
		kept := random(twoChunks, 1)
		put(t, c.s, "kept", kept)
		put(t, c.s, "removed", random(twoChunks, 2))
		put(t, c.s, "replaced", random(twoChunks, 3))
		c.remove("removed")
		put(t, c.s, "replaced", []byte("small"))
		c.awaitLogs(twoChunks, false)
		c.has("kept", kept)
	})
}

// TestNothingIsFreedWhileAGroupIsDown also checks that the work survives a compaction and a restart of
// all nodes.
func TestNothingIsFreedWhileAGroupIsDown(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCollected(t, func(cfg *node.Config) { cfg.SegmentBytes, cfg.CompactGarbage = 256<<10, 5 })
		put(t, c.s, "first", random(twoChunks, 1))
		c.remove("first")
		c.collectAll(topology.CollectOptions{})
		put(t, c.s, "large", random(twoChunks, 2))
		c.stop(2)
		c.s = c.conn.Session(client.SessionOptions{Timeout: patience})
		c.remove("large")
		for i := range 8 { // garbage, so that the segment with the manifest record is compacted
			put(t, c.s, "filler", random(100<<10, uint64(i)))
		}
		time.Sleep(time.Second) // The history expires.
		if r := c.collect(topology.CollectOptions{}); r.Blocked == 0 || r.Released > 0 {
			t.Fatalf("with a group down: %+v", r)
		}
		for start, running := true, true; running; start = false {
			all, err := topology.Compactions(t.Context(), c.conn, start)
			if err != nil || all[0].Is == nil || all[1].Is == nil || (*all[0].Is)[0].Live < twoChunks {
				t.Fatalf("with a group down: %+v, %v", all, err)
			}
			running = (*all[0].Is)[0].Asked || (*all[1].Is)[0].Asked
			time.Sleep(100 * time.Millisecond)
		}
		c.stop(0)
		c.stop(1)
		for i := range 3 {
			c.start(i)
		}
		c.conn = c.dialWith(client.Config{})
		c.awaitLogs(0, true)
	})
}

// TestCollectHonorsTheRetention: a deleted object can be restored until its history has expired.
func TestCollectHonorsTheRetention(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCollected(t, func(cfg *node.Config) { cfg.HistoryAge = time.Hour })
		content := random(twoChunks, 1)
		put(t, c.s, "large", content)
		later := put(t, c.s, "large", []byte("small")).Version
		if r := c.collectAll(topology.CollectOptions{AbortUploads: true}); r.Retained != 1 || r.Released > 0 || r.Abandoned > 0 {
			t.Errorf("within the history limit: %+v", r)
		}
		if _, err := c.s.Void(t.Context(), name("large"), later); err != nil {
			t.Fatal(err)
		}
		c.has("large", content)
	})
}

func TestCollectAwaitsAShortRetention(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCollected(t, func(cfg *node.Config) { cfg.HistoryAge = 2 * time.Second })
		put(t, c.s, "large", random(twoChunks, 1))
		c.remove("large")
		if r := c.collectAll(topology.CollectOptions{}); r.Retained > 0 {
			t.Errorf("after waiting: %+v", r)
		}
		c.awaitLogs(0, true)
	})
}

// TestAbortedUploadCannotBeCompleted: only an upload above the given age is aborted, and no object is
// harmed.
func TestAbortedUploadCannotBeCompleted(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCollected(t, nil)
		kept := random(twoChunks, 1)
		put(t, c.s, "kept", kept)
		u := beginUpload(t, c.s, "abandoned")
		part := putPart(t, u, 1, random(twoChunks, 2))
		for _, o := range []topology.CollectOptions{{}, {AbortUploads: true, AbortOlderThan: time.Hour}} {
			if r := c.collectAll(o); r.Abandoned > 0 {
				t.Fatalf("%+v freed a young upload: %+v", o, r)
			}
		}
		if r := c.collectAll(topology.CollectOptions{AbortUploads: true}); r.Abandoned != twoChunks {
			t.Errorf("freed %d bytes of unfinished uploads, want %d", r.Abandoned, twoChunks)
		}
		if _, err := u.Complete(t.Context(), []client.Part{part}, client.PutOptions{}); !errors.Is(err, foci.Gone) {
			t.Errorf("completing an aborted upload: %v", err)
		}
		c.awaitLogs(twoChunks, true)
		c.has("kept", kept)
	})
}
