package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// loseHeaders damages the last header with each of the given keys in a stopped node's log, and deletes the node's index and summaries.
func (c *movingCluster) loseHeaders(node int, keys ...string) {
	c.t.Helper()
	disk, dir := c.disks[node], filepath.Join(c.Dir(node), "backend-"+c.Layout.Backends[node].ID.Short())
	c.must(nil, disk.RemoveAll(filepath.Join(dir, "index")))
	names, err := disk.List(filepath.Join(dir, "segments"))
	c.must(nil, err)
	for _, name := range names {
		if strings.HasSuffix(name, ".sum") {
			c.must(nil, disk.Remove(filepath.Join(dir, "segments", name)))
		}
	}
	for _, key := range keys {
		path, _ := c.findInLog(node, []byte(key))
		log, err := vfs.ReadFile(disk, path, 1<<30)
		c.must(nil, err)
		log[bytes.LastIndex(log, []byte(key))] ^= 1
		c.must(nil, vfs.WriteFile(disk, path, log))
	}
}

// awaitMerge waits until a node's backend has a new generation, and its refill has finished.
func (c *movingCluster) awaitMerge(node int) {
	c.t.Helper()
	id := c.Layout.Backends[node].ID
	testwait.Until(c.t, regroupPatience, "the backend has merged with the other groups", func() error {
		n := c.Nodes[node]
		if l := n.Layout(); l.Backend(id).Birth != n.OwnBackend(id).Directory().Birth() || l.MoveTo(id) != nil {
			return fmt.Errorf("moves %+v, status %+v", l.Moves, n.Status().Backends[0].NotReady)
		}
		return nil
	})
	awaitQuorum(c.t, c.Nodes[node])
}

// TestBadSectorCostsOneMerge loses a put and a tombstone in an index rebuild. It then stops the other groups, one at
// a time.
func TestBadSectorCostsOneMerge(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startMovingCluster(t, 3, 0, 1, 2, 3)
		id := c.Layout.Backends[0].ID
		c.putEverywhere("removed key", []byte("old"))
		c.must(nil, c.Stop(2)) // Only groups 1 and 2 get the following writes at once.
		c.put(moving("lost key"), 100, client.PutOptions{})
		c.must(c.session.Remove(t.Context(), moving("removed key")))
		kept := c.want[c.put(moving("kept"), 100<<10, client.PutOptions{})]
		c.must(nil, errors.Join(c.Stop(0), c.Stop(1)))
		c.loseHeaders(0, "lost key", "removed key")

		for range 2 { // No other node can report the loss, and the second start does not replay the gap.
			c.must(nil, c.Start(0))
			if c.Nodes[0].InQuorum(id) {
				t.Fatal("the backend is in quorum before the merge")
			}
			c.must(nil, c.Stop(0))
		}
		c.must(nil, errors.Join(c.Start(0), c.Start(1), c.Start(2)))
		c.awaitMerge(0)
		if s := c.Nodes[0].Status().Backends[0]; s.LogBytes < uint64(len(kept)) || s.LogBytes > uint64(len(kept))*3/2 {
			t.Errorf("the log has %d bytes, want one copy of %d bytes", s.LogBytes, len(kept))
		}
		for key, isRemoved := range map[string]bool{"lost key": false, "removed key": true} {
			state, _, err := c.Nodes[0].OwnBackend(id).Query(foci.ObjectID(moving(key)), 0)
			if err != nil || state.Base.IsZero() || state.BaseOp.IsTombstone() != isRemoved {
				t.Errorf("%s after the merge: %+v, %v", key, state, err)
			}
		}

		c.must(nil, errors.Join(c.Stop(0), c.Start(0), c.Stop(1)))
		awaitQuorum(t, c.Nodes[0])
		c.put(moving("later"), 100, client.PutOptions{})
		c.verify()
	})
}

func TestBadSectorInACodedBucket(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCodedCluster(t, coded42())
		c.put(moving("lost key"), mediumSize, client.PutOptions{})
		c.put(moving("kept"), mediumSize, client.PutOptions{})
		c.awaitForm(record.FormShard, sixGroups...)
		c.must(nil, c.Stop(0))
		for path, _ := c.findInLog(0, []byte("lost key")); path != ""; path, _ = c.findInLog(0, []byte("lost key")) {
			c.loseHeaders(0, "lost key")
		}
		c.must(nil, c.Start(0))
		c.awaitMerge(0)
		c.awaitForm(record.FormShard, sixGroups...)
		c.without(c.verify, 2, 3)
	})
}

// TestBadSectorWithoutAnotherGroup checks that the operator has to accept the loss of one record.
func TestBadSectorWithoutAnotherGroup(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startMovingCluster(t, 3, 0, 1)
		id := c.Layout.Backends[0].ID
		delete(c.want, c.put(moving("lost key"), 100, client.PutOptions{}))
		c.put(moving("kept"), 100, client.PutOptions{})
		c.must(nil, c.Stop(0))
		c.loseHeaders(0, "lost key")
		c.must(nil, c.Start(0))
		if c.Nodes[0].InQuorum(id) {
			t.Fatal("the backend is in quorum although a record is lost")
		}
		testwait.Until(t, regroupPatience, "the refill begins", func() error {
			_, err := topology.ChangeLayout(t.Context(), c.client, &topology.LayoutChange{Refill: id, AcceptLoss: true})
			return err
		})
		c.awaitMerge(0)
		c.put(moving("later"), 100, client.PutOptions{})
		c.verify()
	})
}

// TestBadSectorOnTheOnlyNode covers the case in which no other node remembers the backend's earlier generation.
func TestBadSectorOnTheOnlyNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cfg := threeDisks(t)
		n, id := start(t, cfg), cfg.Layout.Backends[0].ID
		link := dial(t, n)
		soon(t, "an object is stored", func() bool {
			_, err := call(t, link, store(cfg.Layout, "lost key", "content"))
			return err == nil
		})
		const path = "/one/segments/0000000000000002.seg"
		closeErr := n.Close()
		log, err := vfs.ReadFile(cfg.FS, path, 1<<30)
		log = bytes.Replace(log, []byte("lost key"), []byte("LOST KEY"), 1)
		if err := errors.Join(closeErr, err, vfs.WriteFile(cfg.FS, path, log), cfg.FS.RemoveAll("/one/index")); err != nil {
			t.Fatal(err)
		}
		n = start(t, cfg)
		soon(t, "the backend has been refilled", func() bool {
			l, d := n.Layout(), n.OwnBackend(id).Directory()
			return l.Backend(id).Birth == d.Birth() && l.MoveTo(id) == nil && n.InQuorum(id)
		})
	})
}
