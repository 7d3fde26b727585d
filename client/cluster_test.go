package client_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// patience limits an operation or a wait that must succeed. Only a failing test waits this long.
const patience = 2 * time.Minute

// briefly sets a short timeout, for operations that are expected to time out.
var briefly = client.SessionOptions{Timeout: 300 * time.Millisecond}

// neverGivesUp is for an operation that must be refused at once. If the client waited or retried
// instead, the operation would outlast patience.
var neverGivesUp = client.SessionOptions{Timeout: time.Hour, Stall: time.Hour}

// cluster is a few nodes of a test.
type cluster struct {
	*testcluster.Cluster
	t testing.TB
}

// newCluster starts an automatic cluster of n machines with one disk each.
func newCluster(t testing.TB, n int) *cluster {
	t.Helper()
	return newClusterWith(t, n, nil)
}

func newClusterWith(t testing.TB, n int, change func(i int, c *node.Config)) *cluster {
	t.Helper()
	return startCluster(t, testcluster.Config{Tables: testcluster.Nodes(n), Change: change})
}

// newManual starts n nodes, and assigns them to manual groups in turn. The function change may be nil.
func newManual(t testing.TB, n, groups int, change func(i int, c *node.Config)) *cluster {
	t.Helper()
	return startCluster(t, testcluster.Config{Tables: testcluster.Nodes(n), Groups: groups, Change: change})
}

// newClusterIn starts a node for each list of tables, with an address in each.
func newClusterIn(t testing.TB, tables [][]foci.Table, groups int, change func(i int, c *node.Config)) *cluster {
	t.Helper()
	return startCluster(t, testcluster.Config{Tables: tables, Groups: groups, Change: change})
}

func startCluster(t testing.TB, cfg testcluster.Config) *cluster {
	t.Helper()
	if cfg.Groups != 0 && cfg.Groups == len(cfg.Tables) {
		cfg.Change = withFewPoints(cfg.Change)
	}
	return &cluster{testcluster.Start(t, cfg), t}
}

// withFewPoints removes most ring points from the initial layout, because every layout change encodes and parses all
// points on each node. Use it only if each group has one backend, because the points then do not affect placement.
func withFewPoints(change func(int, *node.Config)) func(int, *node.Config) {
	var once sync.Once // The nodes share the layout.
	return func(i int, cfg *node.Config) {
		once.Do(func() {
			for k := range cfg.Layout.Backends {
				b := &cfg.Layout.Backends[k]
				var kept []layout.Point
				for points := range slices.Chunk(b.Points, testmain.Size(8, 1)) {
					kept = append(kept, points[0])
				}
				b.Points = kept
			}
		})
		if change != nil {
			change(i, cfg)
		}
	}
}

func (c *cluster) start(i int) {
	c.t.Helper()
	if err := c.Start(i); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) stop(i int) {
	c.t.Helper()
	if err := c.Stop(i); err != nil {
		c.t.Errorf("close: %v", err)
	}
}

// dial gives a session of a new client.
func (c *cluster) dial(o client.SessionOptions) *client.Session {
	c.t.Helper()
	return c.dialWith(client.Config{}).Session(o)
}

func (c *cluster) dialWith(cfg client.Config) *client.Client {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	cfg.Network, cfg.Logger = bubble.Net(c.t), testcluster.Logger()
	if len(cfg.Remotes) == 0 {
		cfg.Remotes = c.Addrs
	}
	cl, err := client.Dial(ctx, cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() {
		if err := cl.Close(); err != nil {
			c.t.Errorf("close: %v", err)
		}
	})
	return cl
}

// inBubble hides the method Deadline from package rapid, because the method panics in a bubble.
type inBubble struct{ testing.TB }
