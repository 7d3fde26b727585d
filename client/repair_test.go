package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestReplicasAreCompared puts an older copy of a node's directory in its place: it has
// forgotten puts, an append and removes for which there are no hints any more. No other
// node remembers that its log was longer, so it votes, see [TestOlderCopy]. The nodes
// find the differences by themselves, and bring it what it lacks, without a reader.
func TestReplicasAreCompared(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 3, func(_ int, cfg *node.Config) { cfg.CompareEvery = -1 })
		conn := c.dialWith(client.Config{})
		s := conn.Session(client.SessionOptions{Ack: foci.All, Timeout: patience})
		const keys = 60
		for i := range keys {
			put(t, s, fmt.Sprint("old/", i), []byte("old"))
		}
		c.forget(2, func() {
			for i := range keys {
				put(t, s, fmt.Sprint("new/", i), []byte("new"))
				switch i % 3 {
				case 0:
					put(t, s, fmt.Sprint("old/", i), []byte("newer"))
				case 1:
					if _, err := s.Remove(t.Context(), name(fmt.Sprint("old/", i))); err != nil {
						t.Fatal(err)
					}
				}
			}
		})
		repaired := c.compared(conn)
		if want := uint64(keys + 2*keys/3); repaired < want {
			t.Errorf("%d objects were repaired, want %d", repaired, want)
		}
		if sums := liveSums(t, conn); len(sums) != 1 || sums[""] {
			t.Errorf("the replicas have the sums %v", sums)
		}
	})
}

// TestAskedComparisonWaitsForHints asks for a comparison while a node that was away is brought
// what it missed: who asked is told how the replicas compare after that.
func TestAskedComparisonWaitsForHints(t *testing.T) {
	t.Parallel()
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 3, func(_ int, cfg *node.Config) { cfg.CompareEvery = -1 })
		conn := c.dialWith(client.Config{})
		s := conn.Session(client.SessionOptions{Timeout: patience})
		put(t, s, "before", []byte("before"))
		c.stop(2)
		var eg errgroup.Group
		eg.SetLimit(64)
		for i := range 3000 {
			eg.Go(func() error {
				_, err := s.Put(t.Context(), name(fmt.Sprint("missed/", i)), strings.NewReader("missed"), 6, client.PutOptions{})
				return err
			})
		}
		if err := eg.Wait(); err != nil {
			t.Fatal(err)
		}
		c.start(2)
		waited := false
		soon(t, "the hints are delivered", func() bool {
			n, _ := hintsOf(t, conn)
			if n > 0 && !waited {
				_, err := topology.Comparisons(t.Context(), conn, true)
				waited = err == nil
			}
			return n == 0
		})
		if !waited {
			t.Fatal("no comparison was asked for while there were hints")
		}
		soon(t, "the comparison ends", func() bool {
			all, err := topology.Comparisons(t.Context(), conn, false)
			for _, p := range all {
				if p.Is == nil || slices.ContainsFunc(*p.Is, func(r report.ComparisonReport) bool { return r.Asked }) {
					return false
				}
				for _, r := range *p.Is {
					if r.Error != "" {
						t.Errorf("node %s, with node %s: %s", p.Name, r.WithNode, r.Error)
					}
				}
			}
			return err == nil
		})
	})
}

// compared has the nodes compare what they store until all three pairs are equal, and returns
// how many objects they have repaired.
func (c *cluster) compared(conn *client.Client) (repaired uint64) {
	t := c.t
	t.Helper()
	if _, err := topology.Comparisons(t.Context(), conn, true); err != nil {
		t.Fatal(err)
	}
	soon(t, "the replicas are compared and equal", func() bool {
		all, err := topology.Comparisons(t.Context(), conn, false)
		if err != nil {
			t.Fatal(err)
		}
		equal, asked := 0, false
		repaired = 0
		for _, p := range all {
			if p.Is == nil {
				return false
			}
			for _, r := range *p.Is {
				repaired, asked = repaired+r.Repaired, asked || r.Asked
				if r.Error == "" && r.Equal.Equal(r.Ended) && !r.Equal.IsZero() {
					equal++
				}
			}
		}
		if equal < 3 && !asked { // sums were not complete, or a node not reachable yet
			_, err = topology.Comparisons(t.Context(), conn, true)
		}
		return equal == 3 && err == nil
	})
	return repaired
}

// forget puts a node's directory back to what it was before do, and lets the others
// forget how long its log was.
func (c *cluster) forget(i int, do func()) {
	c.t.Helper()
	older := c.copyOf(i)
	do()
	for j := range c.Nodes {
		c.stop(j)
		if err := os.Remove(filepath.Join(c.Dir(j), "lives.json")); err != nil {
			c.t.Error(err)
		}
	}
	c.putBack(i, older)
	for j := range c.Nodes {
		c.start(j)
	}
}

// copyOf copies a node's directory, and starts the node again.
func (c *cluster) copyOf(i int) (older string) {
	c.t.Helper()
	c.stop(i)
	older = c.t.TempDir()
	if err := os.CopyFS(older, os.DirFS(c.Dir(i))); err != nil {
		c.t.Fatal(err)
	}
	c.start(i)
	return older
}

// putBack puts a copy in the place of the directory of a node that is down.
func (c *cluster) putBack(i int, older string) {
	c.t.Helper()
	if err := os.RemoveAll(c.Dir(i)); err != nil {
		c.t.Fatal(err)
	}
	if err := os.Rename(older, c.Dir(i)); err != nil {
		c.t.Fatal(err)
	}
}

// liveSums are the digest sums of all backends.
func liveSums(t *testing.T, conn *client.Client) map[string]bool {
	t.Helper()
	nodes, err := peer.Nodes(t.Context(), conn)
	if err != nil {
		t.Fatal(err)
	}
	sums := map[string]bool{}
	for _, n := range nodes {
		sums[n.Node.Backends[0].LiveSum] = true
	}
	return sums
}

// TestBadRecordsAreReplaced: one byte of a record rots on one node. A scrub finds it, and
// the record is replaced by that of another group.
func TestBadRecordsAreReplaced(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 3, func(_ int, cfg *node.Config) { cfg.CompareEvery, cfg.ScrubRate = -1, 1<<40 })
		conn := c.dialWith(client.Config{})
		s := conn.Session(client.SessionOptions{Ack: foci.All, Timeout: patience})
		content := []byte("content that rots")
		put(t, s, "rots", content)
		spoil(t, c.Dir(0), content)
		damaged := func() (n uint64) {
			nodes, err := peer.Nodes(t.Context(), conn)
			if err != nil {
				t.Fatal(err)
			}
			for _, s := range nodes {
				if s.Node != nil {
					n += s.Node.Backends[0].Damaged
				}
			}
			return n
		}
		if _, err := topology.Scrubs(t.Context(), conn, true); err != nil {
			t.Fatal(err)
		}
		soon(t, "it is found", func() bool { return damaged() == 1 })
		if _, err := topology.Comparisons(t.Context(), conn, true); err != nil {
			t.Fatal(err)
		}
		soon(t, "it is replaced", func() bool { return damaged() == 0 })
		c.stop(1)
		c.stop(2)
		one := conn.Session(client.SessionOptions{Read: foci.One, Timeout: patience})
		if got := get(t, one, "rots", client.GetOptions{}); !bytes.Equal(got, content) {
			t.Errorf("got %q", got)
		}
	})
}

// spoil changes a byte of some content in the segments below a directory.
func spoil(t *testing.T, dir string, content []byte) {
	t.Helper()
	found := false
	err := filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".seg" {
			return err
		}
		b, err := os.ReadFile(path)
		at := bytes.Index(b, content)
		if err != nil || at < 0 {
			return err
		}
		found = true
		b[at]++
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err == nil {
			_, err = f.WriteAt(b[at:at+1], int64(at))
			err = errors.Join(err, f.Close())
		}
		return err
	})
	if err != nil || !found {
		t.Fatalf("content found: %v, %v", found, err)
	}
}
