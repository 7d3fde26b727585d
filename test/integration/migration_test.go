package integration

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/mesh"
)

var beforeUpgrade = foci.Name{Bucket: "photos", Key: "before"}

// stoppedOldCluster returns a stopped cluster whose nodes all have the object beforeUpgrade, and a layout of release 0.8.0.
func stoppedOldCluster(t *testing.T, cfg testcluster.Config) *testcluster.Cluster {
	t.Helper()
	c := testcluster.Start(t, cfg)
	cl := dial(t, client.Config{Remotes: c.Addrs})
	s := cl.Session(client.SessionOptions{Ack: foci.All})
	checked(s.Put(t.Context(), beforeUpgrade, strings.NewReader("x"), 1, client.PutOptions{}))(t)
	checked(topology.SetHealing(t.Context(), cl, topology.HealingChange{Margin: new(20)}))(t) // The keepers start their log.
	old := c.Nodes[0].Layout().Clone()
	old.Unmigrated = &layout.StoredFormat{Is1: true, Is2: true, Number: 6, Initial: 6}
	for i := range c.Nodes {
		check(t, c.Stop(i))
		check(t, identity.SaveLayout(vfs.OS(), c.Dir(i), identity.LayoutFile, old))
	}
	return c
}

func awaitMigrated(t *testing.T, c *testcluster.Cluster, i int) {
	t.Helper()
	testwait.True(t, patience, "the node has a migrated layout", func() bool { return c.Nodes[i].Layout().Unmigrated == nil })
	if stored := checked(identity.LoadLayout(vfs.OS(), c.Dir(i), identity.LayoutFile))(t); stored.Unmigrated != nil {
		t.Errorf("node %d has migrated its layout only in memory", i)
	}
}

func TestLayoutMigratesWithAMajorityOfTheKeepers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := stoppedOldCluster(t, nodes(3))
		check(t, c.Start(0))
		s := dial(t, client.Config{Remotes: c.Addrs[:1]}).Session(client.SessionOptions{Read: foci.One, Ack: foci.One})
		checked(s.Stat(t.Context(), beforeUpgrade))(t)
		testwait.True(t, patience, "a write names the unfinished upgrade", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second) // The write waits for the other replicas until its deadline.
			defer cancel()
			_, err := s.Remove(ctx, foci.Name{Bucket: "photos", Key: "other"})
			if err == nil {
				t.Fatal("the node has accepted a write before the migration")
			}
			return strings.Contains(err.Error(), "the upgrade has not finished")
		})
		if why := c.Nodes[0].Unready(); !strings.Contains(why, "upgrade") {
			t.Errorf("before the migration, the node's readiness is %q", why)
		}
		check(t, c.Start(1))
		awaitMigrated(t, c, 0)
		awaitMigrated(t, c, 1)
		checked(dial(t, client.Config{Remotes: c.Addrs[:2]}).Session(client.SessionOptions{}).Stat(t.Context(), beforeUpgrade))(t)

		check(t, c.Start(2))
		awaitMigrated(t, c, 2)
		testwait.True(t, patience, "the late node is ready", func() bool { return c.Nodes[2].Unready() == "" })
	})
}

func TestSingleNodeMigratesDuringItsStart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := stoppedOldCluster(t, nodes(1))
		check(t, c.Start(0))
		if c.Nodes[0].Layout().Unmigrated != nil {
			t.Error("the start has returned before the migration")
		}
	})
}

func TestFullDiskDelaysOnlyTheWrites(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var isFull atomic.Bool
		cfg := nodes(1)
		cfg.Change = func(_ int, c *node.Config) {
			c.FS = vfs.WithErrors(c.FS, func(op vfs.Op) error {
				if isFull.Load() && op.Kind == errorfs.OpFileWrite && strings.Contains(op.Path, identity.LayoutFile) {
					return syscall.ENOSPC
				}
				return nil
			})
		}
		c := stoppedOldCluster(t, cfg)
		isFull.Store(true)
		check(t, c.Start(0))
		s := dial(t, client.Config{Remotes: c.Addrs}).Session(client.SessionOptions{})
		checked(s.Stat(t.Context(), beforeUpgrade))(t)
		testwait.True(t, patience, "the node asks for space", func() bool { return strings.Contains(c.Nodes[0].Status().NotVoting, "free space") })
		isFull.Store(false)
		awaitMigrated(t, c, 0)
		checked(s.Remove(t.Context(), beforeUpgrade))(t)
	})
}

func TestKeepersAreRecoveredBeforeTheMigration(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := stoppedOldCluster(t, nodes(3))
		check(t, c.Start(0))
		cl := dial(t, client.Config{Remotes: c.Addrs[:1]})
		checked(topology.RecoverLayout(t.Context(), cl, foci.NodeID{}, false, "two nodes are lost"))(t)
		awaitMigrated(t, c, 0)
		checked(cl.Session(client.SessionOptions{Read: foci.One}).Stat(t.Context(), beforeUpgrade))(t)
	})
}

func TestNodeOfAnotherProtocolIsNotHealedAway(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(4), Groups: 3})
		admin := dial(t, client.Config{Remotes: c.Addrs[:3]})
		old := c.Layout.Nodes[3]
		check(t, c.Stop(3))
		m := checked(mesh.New(mesh.Config{
			Network: c.Network, Cluster: "test", Node: old.ID, Incarnation: 1, Role: foci.RoleData, Protocol: wire.Protocol - 1,
			Listen: []mesh.Listener{{Addr: old.Addrs[0].HostPort()}}, Handler: mesh.HandlerFunc(func(in *mesh.Incoming) { in.Reply(nil, nil) }),
		}))(t)
		defer m.Close()
		awaitsUpgrade := func() bool {
			h, err := topology.Healing(t.Context(), admin)
			return err == nil && slices.ContainsFunc(h.Waits, func(w topology.HealingWait) bool { return strings.Contains(w.Why, "another protocol") })
		}
		checked(topology.SetHealing(t.Context(), admin, topology.HealingChange{Margin: new(1)}))(t) // The keepers elect a leader.
		testwait.True(t, patience, "healing knows the node's protocol", awaitsUpgrade)
		checked(topology.SetHealing(t.Context(), admin, topology.HealingChange{NodeDelay: new(layout.MinHealingDelay)}))(t)
		bubble.Sleep(layout.MinHealingDelay + 10*time.Second)
		testwait.True(t, patience, "healing still waits for the upgrade", awaitsUpgrade)
		if l := c.Nodes[0].Layout(); len(l.Vacancies) > 0 {
			t.Fatalf("healing drains the node: %+v", l.Vacancies)
		}

		check(t, m.Close())
		testwait.True(t, patience, "healing drains the node once it is down", func() bool { return len(c.Nodes[0].Layout().Vacancies) > 0 })
	})
}
