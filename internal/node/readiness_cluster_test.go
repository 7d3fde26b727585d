package node_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// awaitReadiness waits until a node is unready for the given reason, or ready if the reason is empty. A node that is
// expected to be unready must not be ready in between.
func awaitReadiness(t *testing.T, n *node.Node, want string) {
	t.Helper()
	testwait.Until(t, regroupPatience, fmt.Sprintf("the probe reports %q", want), func() error {
		got := n.Unready()
		switch got {
		case want:
			return nil
		case "":
			t.Fatalf("the node is ready, want %q", want)
		}
		return fmt.Errorf("the probe reports %q", got)
	})
}

// replaceDisk restarts a node with another disk. A nil disk stands for an empty disk.
func (c *movingCluster) replaceDisk(i int, disk vfs.FS) {
	c.must(nil, c.Stop(i))
	c.disks[i] = disk
	c.must(nil, c.Start(i))
}

// TestReplacedNodeIsReadyWhenItCanStandIn empties a keeper's disk while too few other nodes run to rebuild its shards.
func TestReplacedNodeIsReadyWhenItCanStandIn(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCodedCluster(t, coded42())
		c.putSeveral()
		c.without(func() {
			c.replaceDisk(0, nil)
			awaitReadiness(t, c.Nodes[0], "a backend is being refilled")
			c.replaceDisk(0, c.disks[0])
			awaitReadiness(t, c.Nodes[0], "a backend is being refilled")
		}, 4, 5)
		awaitReadiness(t, c.Nodes[0], "")
		if counts, err := c.forms(1); err != nil || counts[record.FormShard] != len(c.want) {
			t.Errorf("the ready node has the forms %v (%v)", counts, err)
		}
		if own := c.Nodes[0].Keepers(t.Context())[0]; own.Node != c.Nodes[0].ID() || !own.Joined {
			t.Errorf("the ready node's keeper is %+v", own)
		}
	})
}

// TestLostObjectDoesNotKeepANodeUnready loses three shards of the code 4+2, and accepts the loss.
func TestLostObjectDoesNotKeepANodeUnready(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCodedCluster(t, coded42())
		c.put(moving("doomed"), mediumSize, client.PutOptions{})
		c.awaitForm(record.FormShard, sixGroups...)
		lost := []int{3, 4, 5}
		c.without(func() { c.disks[3], c.disks[4], c.disks[5] = nil, nil, nil }, lost...)
		for _, i := range lost {
			awaitReadiness(t, c.Nodes[i], "a backend is being refilled")
		}
		for _, i := range lost {
			testwait.Until(t, regroupPatience, "the loss is accepted", func() error {
				_, err := topology.ChangeLayout(t.Context(), c.client, &topology.LayoutChange{Refill: c.Layout.Backends[i].ID, AcceptLoss: true})
				return err
			})
		}
		for _, i := range lost {
			awaitReadiness(t, c.Nodes[i], "")
		}
		if b := c.Nodes[3].Status().Backends[0]; b.MissingShards == 0 {
			t.Error("the test has not lost the object")
		}
	})
}

// TestKeeperWithoutLogIsUnready removes only the Raft log, while no leader can add the keeper again.
func TestKeeperWithoutLogIsUnready(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startMovingCluster(t, 3, 0, 1, 2)
		c.must(nil, c.Stop(1))
		c.must(nil, c.Stop(2))
		c.must(nil, c.disks[2].RemoveAll(c.Dir(2)+"/keeper"))
		c.must(nil, c.Start(2))
		awaitReadiness(t, c.Nodes[2], "rejoining the keepers")
		awaitReadiness(t, c.Nodes[0], "")
		c.must(nil, c.Start(1))
		awaitReadiness(t, c.Nodes[2], "")
	})
}

func TestKeeperIsReadyAfterARestartOnAFullDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startMovingCluster(t, 3, 0, 1, 2)
		var freed atomic.Bool
		c.replaceDisk(2, vfs.WithErrors(c.disks[2], func(op vfs.Op) error {
			if !freed.Load() && strings.Contains(op.Path, "/keeper") && (op.Kind == errorfs.OpCreate || op.Kind == errorfs.OpFileWrite) {
				return syscall.ENOSPC
			}
			return nil
		}))
		awaitReadiness(t, c.Nodes[2], "")
		freed.Store(true) // A keeper that closes on a full disk leaves its goroutines behind.
		testwait.True(t, regroupPatience, "the keeper votes", func() bool { return c.Nodes[2].Keepers(t.Context())[2].Joined })
	})
}

func TestRolledBackNodeIsNeverReadyBeforeItsRefill(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, disk := newMovingCluster(t, 3), vfs.NewCrashable()
		c.disks[2] = disk
		c.start(3, 0, client.BucketOptions{})
		older := disk.Clone(vfs.Crash{})
		c.session = c.client.Session(client.SessionOptions{Timeout: regroupPatience, Ack: foci.All})
		c.put(moving("newer"), 10, client.PutOptions{})
		c.replaceDisk(2, disk) // The restart reports the end of the log to the other nodes.
		awaitReadiness(t, c.Nodes[2], "")
		c.replaceDisk(2, older)
		awaitReadiness(t, c.Nodes[2], "")
		if l, id := c.Nodes[2].Layout(), c.Layout.Backends[2].ID; l.Backend(id).Birth.IsZero() || l.MoveTo(id) != nil {
			t.Errorf("the node is ready at epoch %d, before its refill has finished", l.Epoch)
		}
	})
}

// TestReadinessNeedsAQuorumOfGroups gives the first node a direct link only to the other node of its own group.
func TestReadinessNeedsAQuorumOfGroups(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		tables := [][]foci.Table{{0}, {1}, {1}, {0, 1}}
		separated := false // A new backend needs direct links to join the quorums.
		c := testcluster.Start(t, testcluster.Config{Tables: slices.Repeat(tables[3:], 4), Groups: 3, Change: func(i int, cfg *node.Config) {
			for _, a := range cfg.Layout.Nodes[i].Addrs {
				if !separated || slices.Contains(tables[i], a.Table) {
					cfg.Addresses = append(cfg.Addresses, route.Bind{Addr: a})
				}
			}
		}})
		for _, n := range c.Nodes {
			awaitReadiness(t, n, "")
		}
		separated = true
		if err := errors.Join(c.Stop(0), c.Stop(1), c.Stop(2), c.Start(0), c.Start(1), c.Start(2)); err != nil {
			t.Fatal(err)
		}
		awaitReadiness(t, c.Nodes[0], "")
		awaitReadiness(t, c.Nodes[3], "")
		if c.Nodes[0].Peer().Paths().IsUp(c.Nodes[1].ID()) {
			t.Fatal("the first node needs no relay")
		}
		if err := errors.Join(c.Stop(1), c.Stop(2)); err != nil {
			t.Fatal(err)
		}
		for _, i := range []int{0, 3} {
			if why := c.Nodes[i].Unready(); why != "" {
				t.Errorf("node %d has no grace period: %s", i, why)
			}
		}
		for _, i := range []int{0, 3} {
			testwait.True(t, regroupPatience, "the node is unready", func() bool { return c.Nodes[i].Unready() == "too few groups are reachable" })
		}
		if err := c.Start(1); err != nil {
			t.Fatal(err)
		}
		for _, i := range []int{0, 1, 3} {
			awaitReadiness(t, c.Nodes[i], "")
		}
	})
}

// TestStartingNodeWaitsForReportsOfARollback restarts two nodes while the third node, which may know of a rollback, is down.
func TestStartingNodeWaitsForReportsOfARollback(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startMovingCluster(t, 3, 0, 1, 2)
		for _, n := range c.Nodes {
			awaitReadiness(t, n, "")
		}
		c.must(nil, c.Stop(2))
		for i := range 2 {
			c.replaceDisk(i, c.disks[i])
			c.Nodes[i].SetFirstQuorum(time.Now().Add(time.Hour))
			awaitReadiness(t, c.Nodes[i], "starting")
		}
		c.Nodes[0].SetFirstQuorum(time.Now().Add(-time.Hour))
		awaitReadiness(t, c.Nodes[0], "")
		c.must(nil, c.Start(2))
		awaitReadiness(t, c.Nodes[1], "")
	})
}
