package client_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestTombstonesAreDestroyed: once all groups have nothing but the tombstones of removed
// objects, these go, too. While a node is away they stay, for it may have the objects.
func TestTombstonesAreDestroyed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newManual(t, 3, 3, func(_ int, cfg *node.Config) {
			cfg.UploadAge, cfg.HistoryAge, cfg.SegmentBytes, cfg.CompactGarbage = 7*time.Second, time.Millisecond, 64<<10, 5
		})
		conn := c.dialWith(client.Config{})
		s := conn.Session(client.SessionOptions{Timeout: patience})
		const objects = 20
		for i := range objects {
			put(t, s, fmt.Sprint(i), []byte("content"))
		}
		older := c.copyOf(2)
		c.stop(2)
		for i := range objects {
			if _, err := s.Remove(t.Context(), name(fmt.Sprint(i))); err != nil {
				t.Fatal(err)
			}
		}
		kept := random(70<<10, 1) // more than a segment: the newest one is not compacted
		replace := func() {
			put(t, s, "kept", kept)
			if _, err := topology.Compactions(t.Context(), conn, true); err != nil {
				t.Fatal(err)
			}
		}
		sometimes := rarely(replace)
		began := time.Now()
		soon(t, "only tombstones are left of the removed objects, and they are old enough", func() bool {
			sometimes()
			return time.Since(began) > 3*time.Second && c.Nodes[0].Status().Backends[0].Records < objects+10
		})
		if n := c.objects(0, 1); n != objects+1 {
			t.Fatalf("%d objects are left while a group is away, want %d", n, objects+1)
		}
		c.start(2)
		soon(t, "all groups have destroyed the tombstones", func() bool {
			sometimes()
			return c.objects(0, 1) == 1 && c.objects(1, 2) == 1 && c.objects(2, 3) == 1
		})
		gone := func(when string) { c.gone(s, objects, when) }
		c.stop(0)
		before := c.remembered(0, 2)
		replace()
		c.start(0) // it is told when the link comes up
		soon(t, "the log's end is remembered", func() bool { return c.remembered(0, 2) > before })
		c.stop(2)
		c.putBack(2, older) // it has all of them
		c.start(2)
		c.awaitRefill(2)
		c.stop(0)
		gone("after an older copy was put back")
		c.start(0)

		c.change(&layout.Change{AddBackends: []layout.Backend{{Node: c.Layout.Nodes[2].ID, Group: 1}}})
		gone("after a move")
	})
}

// awaitRefill waits until the backend of node i has a new disk generation and is refilled.
func (c *cluster) awaitRefill(i int) {
	c.t.Helper()
	testwait.Until(c.t, patience, "the older copy is brought up to date", func() error {
		l := c.Nodes[i].Layout()
		if birth := l.Backend(c.Layout.Backends[i].ID).Birth; len(l.Moves) > 0 || birth.IsZero() {
			return fmt.Errorf("epoch %d has the moves %+v and the disk generation %v; status: %+v", l.Epoch, l.Moves, birth, c.Nodes[i].Status())
		}
		return nil
	})
}

// rarely returns litter with pauses between its calls. Compaction takes the emptiest segments first:
// if it got new ones all the time, those with tombstones would wait on a busy machine.
func rarely(litter func()) func() {
	var last time.Time
	return func() {
		if time.Since(last) > 250*time.Millisecond {
			litter()
			last = time.Now()
		}
	}
}

// gone fails unless none of so many objects is there.
func (c *cluster) gone(s *client.Session, objects int, when string) {
	c.t.Helper()
	for i := range objects {
		if _, err := read(c.t.Context(), s, fmt.Sprint(i)); !errors.Is(err, foci.NotFound) {
			c.t.Fatalf("object %d, %s: %v", i, when, err)
		}
	}
}
