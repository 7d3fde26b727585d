package client_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// awaitLinks waits until the two nodes of a cluster reach each other, so that a recovery sees both.
func awaitLinks(t *testing.T, c *testcluster.Cluster) {
	t.Helper()
	a, b := c.Nodes[0], c.Nodes[1]
	soon(t, "the nodes are linked", func() bool { return a.Peer().Paths().IsUp(b.ID()) && b.Peer().Paths().IsUp(a.ID()) })
}

// TestTwoLayoutsOfOneEpoch: keepers that were put back from an older copy have made another
// layout of an epoch that other nodes know. The nodes that notice stop, until an administrator has
// chosen.
func TestTwoLayoutsOfOneEpoch(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, testcluster.Config{
			Tables: testcluster.Nodes(2), Groups: 2,
			Change: func(i int, cfg *node.Config) {
				cfg.Layout = cfg.Layout.Clone()
				cfg.Layout.Epoch = 5
				cfg.Layout.Record(time.Unix(1, 0), "change "+testcluster.Name(i))
			},
		})
		for _, n := range c.Nodes {
			soon(t, "the node says that it does not vote", func() bool {
				return strings.Contains(n.Status().NotVoting, "two different layouts of epoch 5")
			})
		}
		for i := range c.Nodes { // before they have met again
			if err := c.Stop(i); err != nil {
				t.Fatal(err)
			}
		}
		for i := range c.Nodes {
			if err := c.Start(i); err != nil {
				t.Fatal(err)
			}
			if c.Nodes[i].Status().NotVoting == "" {
				t.Error("a node votes after a restart")
			}
		}
		awaitLinks(t, c)
		conn, err := client.Dial(t.Context(), client.Config{Network: bubble.Net(t), Remotes: c.Addrs})
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := topology.ChangeLayout(t.Context(), conn, &topology.LayoutChange{Weights: map[foci.BackendID]uint32{c.Layout.Backends[0].ID: 50}}); !errors.Is(err, foci.NotReady) {
			t.Errorf("a change: %v", err)
		}
		if _, err := topology.RecoverLayout(t.Context(), conn, foci.NodeID{}, false, "test"); !errors.Is(err, foci.Invalid) || !strings.Contains(err.Error(), "uses a different layout of epoch 5") {
			t.Errorf("a recovery without a choice: %v", err)
		}
		if _, err := topology.RecoverLayout(t.Context(), conn, c.Layout.Nodes[1].ID, false, "test"); err != nil {
			t.Fatal(err)
		}
		put(t, conn.Session(client.SessionOptions{Ack: foci.All, Timeout: patience}), "key", []byte("content"))
		l, err := topology.Layout(t.Context(), conn)
		if err != nil {
			t.Fatal(err)
		}
		if h := l.History; len(h) != 2 || h[0].Why != "change "+testcluster.Name(1) || h[1].Lineage != 1 {
			t.Errorf("the history is %+v", h)
		}
	})
}

// TestNobodyHasTheLayout: all nodes have lost the newest layout, and their backends have worked by it.
func TestNobodyHasTheLayout(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(2), Groups: 2})
		dial := func() *client.Client {
			t.Helper()
			conn, err := client.Dial(t.Context(), client.Config{Network: bubble.Net(t), Remotes: c.Addrs})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = conn.Close() })
			return conn
		}
		conn := dial()
		put(t, conn.Session(client.SessionOptions{Ack: foci.All, Timeout: patience}), "key", []byte("content"))
		if _, err := topology.ChangeLayout(t.Context(), conn, &topology.LayoutChange{Weights: map[foci.BackendID]uint32{c.Layout.Backends[0].ID: 50}}); err != nil {
			t.Fatal(err)
		}
		for _, n := range c.Nodes {
			soon(t, "the node has the layout", func() bool { return n.Layout().Epoch == 2 })
		}
		for i := range c.Nodes {
			if err := c.Stop(i); err != nil {
				t.Fatal(err)
			}
			for _, file := range []string{"layout.json", "keeper"} {
				if err := os.RemoveAll(filepath.Join(c.Dir(i), file)); err != nil {
					t.Fatal(err)
				}
			}
		}
		for i := range c.Nodes {
			if err := c.Start(i); err != nil {
				t.Fatal(err)
			}
		}
		awaitLinks(t, c)
		conn = dial()
		if _, err := topology.RecoverLayout(t.Context(), conn, foci.NodeID{}, false, "test"); !errors.Is(err, foci.Invalid) || !strings.Contains(err.Error(), "has used a layout of epoch 2 that the node has lost") {
			t.Errorf("a recovery without a choice: %v", err)
		}
		if _, err := topology.RecoverLayout(t.Context(), conn, c.Layout.Nodes[1].ID, false, "test"); err != nil {
			t.Fatal(err)
		}
		put(t, conn.Session(client.SessionOptions{Ack: foci.All, Timeout: patience}), "key", []byte("content"))
	})
}
