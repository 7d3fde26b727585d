package client_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestEmptiedDirectory: something is written while one of three nodes is down. Then the
// directory of another one is emptied, and the third is down: that is no reason to say that
// the object never existed.
func TestEmptiedDirectory(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		conn := c.dialWith(client.Config{})
		s := conn.Session(client.SessionOptions{Timeout: patience})
		put(t, conn.Session(client.SessionOptions{Ack: foci.All, Timeout: patience}), "before", []byte("all have it"))
		// Else the emptied backend would not be reported, but wait for the node that is down.
		soon(t, "the backend is remembered", func() bool { return c.remembered(2, 0) > 0 })
		c.stop(2)
		put(t, s, "kept", []byte("content"))
		c.stop(0)
		c.stop(1)
		empty(t, c.Dir(0))
		c.start(0)
		c.start(2)
		doubt := func(when string) {
			t.Helper()
			hasty := conn.Session(client.SessionOptions{Timeout: time.Second})
			if _, err := hasty.Stat(t.Context(), name("kept")); err == nil || errors.Is(err, foci.NotFound) {
				t.Fatalf("%s: %v", when, err)
			}
		}
		doubt("emptied")
		soon(t, "the emptied backend is reported", func() bool { return strings.Contains(notReady(t, conn, 0), "emptied") })
		c.stop(0)
		c.start(0)
		doubt("emptied, and started once more")
		c.start(1)
		if got := get(t, s, "kept", client.GetOptions{}); string(got) != "content" {
			t.Errorf("got %q", got)
		}
		put(t, s, "after", []byte("two are enough"))
	})
}

// TestOlderCopy: a directory that was put back from an older copy does not vote, once
// another node knows that its log was longer; nor does it after the next start.
func TestOlderCopy(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		conn := c.dialWith(client.Config{})
		s := conn.Session(client.SessionOptions{Ack: foci.All, Timeout: patience})
		put(t, s, "old", []byte("old"))
		older := c.copyOf(2)
		content := random(100<<10, 1)
		put(t, s, "new", content)
		c.stop(0)
		c.start(0) // it is told when the link comes up
		soon(t, "the log's end is remembered", func() bool { return int64(uint32(c.remembered(0, 2))) > int64(len(content)) })
		c.stop(2)
		c.putBack(2, older)
		c.start(2)
		soon(t, "the older copy is detected", func() bool {
			// The report ends when the refill begins, which gives the backend a new disk generation.
			return strings.Contains(notReady(t, conn, 2), "older copy") || !c.Nodes[2].Layout().Backends[2].Birth.IsZero()
		})
		c.stop(2)
		c.start(2)
		soon(t, "it is lost after another start, or was filled before that", func() bool {
			l := c.Nodes[2].Layout()
			return strings.Contains(notReady(t, conn, 2), "was emptied or replaced") || len(l.Moves) == 0 && !l.Backends[2].Birth.IsZero()
		})
		quorum := conn.Session(client.SessionOptions{Timeout: patience})
		if got := get(t, quorum, "new", client.GetOptions{}); !bytes.Equal(got, content) {
			t.Errorf("got %d bytes", len(got))
		}
	})
}

// TestOlderCopyOfNewDirectory restores a copy that was made before the directory's refill had finished. The layout
// already names the generation of that copy, so the copy needs another generation to be refilled.
func TestOlderCopyOfNewDirectory(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		s := c.dial(client.SessionOptions{Ack: foci.All, Timeout: patience})
		refilled := func(what string, previous foci.Birth) (birth foci.Birth) {
			t.Helper()
			soon(t, what, func() bool {
				l := c.Nodes[2].Layout()
				birth = l.Backends[2].Birth
				return len(l.Moves) == 0 && !birth.IsZero() && birth != previous
			})
			return birth
		}
		put(t, s, "old", []byte("old"))
		soon(t, "the backend is remembered", func() bool { return c.remembered(0, 2) > 0 })
		for i := range c.Nodes {
			c.stop(i)
		}
		empty(t, c.Dir(2))
		c.start(2)
		older := c.copyOf(2) // The refill cannot start without the other nodes.
		c.start(0)
		c.start(1)
		first := refilled("the empty directory is refilled", foci.Birth{})

		content := random(100<<10, 1)
		put(t, s, "new", content)
		c.stop(0)
		c.start(0) // Node 2 reports its log position when the link comes up.
		soon(t, "the log's end is remembered", func() bool { return int64(uint32(c.remembered(0, 2))) > int64(len(content)) })
		c.stop(2)
		c.putBack(2, older)
		c.start(2)
		refilled("the older copy is refilled", first)
		c.stop(0)
		c.stop(1)
		if got := get(t, s.Client().Session(client.SessionOptions{Read: foci.One, Timeout: patience}), "new", client.GetOptions{}); !bytes.Equal(got, content) {
			t.Errorf("got %d bytes", len(got))
		}
	})
}

// TestNewClusterWithoutOneNode: two of three new nodes serve, although nobody knows
// whether the third is new.
func TestNewClusterWithoutOneNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		for i := range c.Nodes {
			c.stop(i)
			if err := os.RemoveAll(c.Dir(i)); err != nil {
				t.Fatal(err)
			}
		}
		c.start(0)
		c.start(1)
		s := c.dial(client.SessionOptions{Timeout: patience})
		put(t, s, "first", []byte("content"))
		if got := get(t, s, "first", client.GetOptions{}); string(got) != "content" {
			t.Errorf("got %q", got)
		}
	})
}

// empty removes all of a node's directory but its layout.
func empty(t *testing.T, dir string) {
	t.Helper()
	all, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range all {
		if e.Name() == "layout.json" {
			continue
		}
		if err := os.RemoveAll(filepath.Join(dir, e.Name())); err != nil {
			t.Fatal(err)
		}
	}
}

// notReady is why the backend of a node answers nothing; "" if it does, or is not heard.
func notReady(t *testing.T, conn *client.Client, i int) string {
	t.Helper()
	nodes, err := peer.Nodes(t.Context(), conn)
	if err != nil {
		t.Fatal(err)
	}
	if nodes[i].Node == nil {
		return ""
	}
	return nodes[i].Node.Backends[0].NotReady
}

// remembered is what a node has written down of the log of another one: its last segment,
// and where that ends.
func (c *cluster) remembered(i, other int) int64 {
	c.t.Helper()
	b, err := os.ReadFile(filepath.Join(c.Dir(i), "lives.json"))
	if errors.Is(err, os.ErrNotExist) {
		return 0
	}
	var all map[foci.BackendID]struct {
		End struct{ Segment, Offset int64 }
	}
	if err == nil {
		err = json.Unmarshal(b, &all)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	end := all[c.Layout.Backends[other].ID].End
	return end.Segment<<32 | end.Offset
}
