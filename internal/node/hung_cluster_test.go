package node_test

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// hangingCluster is three nodes in three groups, each node on a disk that can hang.
type hangingCluster struct {
	*testcluster.Cluster
	t      *testing.T
	disks  [3]*blockingDisk
	client *client.Client
}

// startHangingCluster starts three nodes that report a disk as hung after the given time.
func startHangingCluster(t *testing.T, after time.Duration) *hangingCluster {
	c := &hangingCluster{t: t}
	var err error
	c.Cluster = testcluster.Start(t, testcluster.Config{Dir: "/cluster", Tables: testcluster.Nodes(3), Groups: 3, Change: func(i int, cfg *node.Config) {
		c.disks[i] = newBlockingDisk()
		cfg.FS, cfg.HungAfter = c.disks[i], after
	}})
	c.client, err = client.Dial(t.Context(), client.Config{Network: bubble.Net(t), Remotes: c.Addrs})
	c.must(err)
	t.Cleanup(func() { c.must(c.client.Close()) })
	c.must(c.put(foci.All, "before"))
	return c
}

func (c *hangingCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// session returns a session without timeouts, so that a request that waits for the disk never ends.
func (c *hangingCluster) session(level foci.Level) *client.Session {
	return c.client.Session(client.SessionOptions{Ack: level, Read: level, Timeout: client.Off, Stall: time.Hour})
}

func (c *hangingCluster) put(level foci.Level, key string) error {
	return testwait.Return(c.t, hungPatience, "put "+key, func() error {
		_, err := c.session(level).Put(c.t.Context(), foci.Name{Bucket: "bucket", Key: key}, strings.NewReader(key), int64(len(key)), client.PutOptions{})
		return err
	})
}

func (c *hangingCluster) get(s *client.Session, key string) error {
	return testwait.Return(c.t, hungPatience, "get "+key, func() error {
		r, err := s.Get(c.t.Context(), foci.Name{Bucket: "bucket", Key: key}, client.GetOptions{})
		if err != nil {
			return err
		}
		defer r.Close()
		got, err := io.ReadAll(r)
		if err == nil && string(got) != key {
			c.t.Errorf("get %s returned %q", key, got)
		}
		return err
	})
}

func (c *hangingCluster) list(level foci.Level) error {
	return testwait.Return(c.t, hungPatience, "list", func() error {
		_, err := c.session(level).ListPage(c.t.Context(), "bucket", client.ListOptions{})
		return err
	})
}

func (c *hangingCluster) awaitEvent(what string) {
	c.t.Helper()
	testwait.True(c.t, hungPatience, "the event "+what, func() bool {
		all, err := peer.Events(c.t.Context(), c.client, nil)
		return err == nil && slices.ContainsFunc(all, func(p peer.ProcessStatus[[]report.Event]) bool {
			return p.Is != nil && slices.ContainsFunc(*p.Is, func(e report.Event) bool { return strings.Contains(e.What, what) })
		})
	})
}

func TestHungDiskLeavesTheQuorumAndRejoins(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startHangingCluster(t, hungAfter)
		n2 := c.Nodes[1]
		c.disks[1].hang(t, under(n2.Status().Backends[0].Dir))
		testwait.True(t, hungPatience, "the idle node notices", func() bool { return anyHung(n2) })
		c.awaitEvent("disk is hung")

		// A request that needs every group fails, which shows that the backend does not make it wait.
		if c.put(foci.All, "all") == nil || c.get(c.session(foci.All), "before") == nil || c.list(foci.All) == nil {
			t.Error("a request that needs the hung disk succeeded")
		}
		const missed = 20
		for i := range missed {
			key := fmt.Sprint("key", i)
			c.must(c.put(foci.Quorum, key))
			c.must(c.get(c.session(foci.Quorum), key))
			c.must(c.list(foci.Quorum))
		}
		c.must(c.client.CreateBucket(t.Context(), "created", client.BucketOptions{}))
		testwait.True(t, hungPatience, "the node adopts the new layout", func() bool { return n2.Layout().Epoch > c.Layout.Epoch })

		c.disks[1].thaw()
		c.awaitEvent("disk has recovered")
		testwait.True(t, hungPatience, "the backend catches up", func() bool {
			b := n2.Status().Backends[0]
			return !b.Hung && b.Objects > missed && n2.OwnBackend(b.ID).Epoch() == n2.Layout().Epoch
		})
		c.must(c.put(foci.All, "after"))
	})
}

func TestHungDiskCanBeReplaced(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startHangingCluster(t, hungAfter)
		n2 := c.Nodes[1]
		old := n2.Status().Backends[0]
		c.disks[1].hang(t, under(old.Dir))
		testwait.True(t, hungPatience, "the node notices", func() bool { return anyHung(n2) })
		for _, change := range []*layout.Change{
			{AddBackends: []layout.Backend{{Node: n2.ID(), Group: old.Group, Dir: "/spare"}}},
			{Remove: []foci.BackendID{old.ID}},
		} {
			_, err := n2.ChangeLayout(t.Context(), change, true)
			c.must(err)
			testwait.True(t, hungPatience, "the move ends", func() bool { return len(n2.Layout().Moves) == 0 })
		}
		c.must(c.get(c.session(foci.All), "before"))
		c.must(c.put(foci.All, "after"))
	})
}

// TestHungKeeperLeaderIsReplaced hangs the whole disk of the node that leads the keepers.
func TestHungKeeperLeaderIsReplaced(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startHangingCluster(t, hungAfter)
		leader := -1
		testwait.True(t, hungPatience, "the keepers have a leader", func() bool {
			l, err := topology.Layout(t.Context(), c.client)
			for i := 0; err == nil && i < len(l.Keepers); i++ {
				if k := &l.Keepers[i]; k.Leader {
					leader = slices.IndexFunc(c.Nodes, func(n *node.Node) bool { return n.Status().Name == k.Name })
				}
			}
			return leader >= 0
		})
		c.disks[leader].hang(t, func(vfs.Op) bool { return true })
		testwait.True(t, hungPatience, "the node notices", func() bool { return c.Nodes[leader].Status().DirHung != "" })
		other := c.Nodes[(leader+1)%3]
		testwait.Until(t, hungPatience, "the layout changes", func() error {
			_, err := other.ChangeLayout(t.Context(), &layout.Change{AddNodes: []layout.Node{{Name: "n4", Addrs: []route.Address{address(t)}}}}, true)
			return err
		})
		c.must(c.put(foci.Quorum, "key"))
	})
}

// TestHungDiskDoesNotBlockTheNodesOwnClient covers the S3 gateway, before the disk is reported.
func TestHungDiskDoesNotBlockTheNodesOwnClient(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startHangingCluster(t, time.Hour)
		own := client.Hosted(c.Nodes[1].Peer())
		t.Cleanup(func() { c.must(own.Close()) })
		c.disks[1].hang(t, segmentReads)
		testwait.True(t, hungPatience, "a get asks the node's own disk first", func() bool {
			c.must(c.get(own.Session(client.SessionOptions{}), "before"))
			return c.disks[1].blocked.Load() > 0
		})
	})
}
