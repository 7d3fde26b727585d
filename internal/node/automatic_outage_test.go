package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// regroupedCluster is an automatic cluster that has had a change of groups, as it would after growing from one machine.
type regroupedCluster struct {
	*testcluster.Cluster
	t      *testing.T
	client *client.Client
}

func startRegrouped(t *testing.T, disks [][]int64) *regroupedCluster {
	c := &regroupedCluster{t: t}
	var err error
	c.Cluster = testcluster.Start(t, testcluster.Config{Disks: disks, Change: func(i int, cfg *node.Config) {
		if i == 0 {
			cfg.Layout.Regrouped = 1
		}
	}})
	c.client, err = client.Dial(t.Context(), client.Config{Network: bubble.Net(t), Remotes: c.Addrs, Logger: testcluster.Logger()})
	c.check(err)
	t.Cleanup(func() { _ = c.client.Close() })
	c.put("docs")
	return c
}

func (c *regroupedCluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *regroupedCluster) put(bucket string) {
	c.t.Helper()
	s := c.client.Session(client.SessionOptions{Ack: foci.All})
	_, err := s.Put(c.t.Context(), foci.Name{Bucket: bucket, Key: "key"}, strings.NewReader("x"), 1, client.PutOptions{})
	c.check(err)
}

func (c *regroupedCluster) createCoded(bucket string) error {
	return c.client.CreateBucket(c.t.Context(), bucket, client.BucketOptions{Erasure: "2+2", AcceptLowerRedundancy: true})
}

func TestDeadMachineIsRebuiltOnDisksAddedLater(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const limit = 256 << 20
		c, ctx := startRegrouped(t, [][]int64{{limit}, {limit}, {limit}, {}, {}}), t.Context()
		_, err := topology.SetHealing(ctx, c.client, topology.HealingChange{NodeDelay: new(5 * time.Second), DiskDelay: new(5 * time.Second)})
		c.check(err)
		c.check(c.Stop(2))
		nodes := c.Layout.Nodes
		_, err = topology.ChangeLayout(ctx, c.client, &topology.LayoutChange{AddBackends: []topology.NewBackend{{Node: nodes[3].ID, Limit: limit}, {Node: nodes[4].ID, Limit: limit}}})
		c.check(err)
		testwait.Until(t, 2*time.Minute, "the rebuild", func() error {
			h, err := topology.Healing(ctx, c.client)
			if err != nil || !c.Nodes[0].Layout().IsVacated(nodes[2].ID) || h.Placement == nil || !h.Placement.Final {
				return fmt.Errorf("healing reports %+v: %w", h, err)
			}
			return nil
		})
		c.check(c.createCoded("coded"))
		c.put("coded")
	})
}

// stopOwner stops a node that has a backend of group g, and returns the node's name.
func (c *regroupedCluster) stopOwner(g foci.Group) string {
	l := c.Nodes[0].Layout()
	owner := l.Backends[slices.IndexFunc(l.Backends, func(b layout.Backend) bool { return b.Group == g })].Node
	c.check(c.Stop(slices.IndexFunc(l.Nodes, func(n layout.Node) bool { return n.ID == owner })))
	testwait.True(c.t, time.Minute, "the other nodes notice", func() bool {
		return !slices.ContainsFunc(c.Nodes, func(n *node.Node) bool { return n != nil && n.Peer().Paths().IsUp(owner) })
	})
	return l.NodeName(owner)
}

func (c *regroupedCluster) awaitSweep() {
	testwait.True(c.t, time.Minute, "the record of the sweep", func() bool {
		return !slices.ContainsFunc(c.Nodes, func(n *node.Node) bool { return !n.Layout().IsSwept() })
	})
}

func TestDefaultCodeAppliesWhileANodeIsDown(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := startRegrouped(t, slices.Repeat([][]int64{{256 << 20}}, 4)), t.Context()
		c.check(bucketlayout.SetDefaultErasure(ctx, c.client, "2+2", nil, bucketlayout.GroupOptions{}))
		c.awaitSweep()
		c.stopOwner(4)
		c.check(c.client.CreateBucket(ctx, "coded", client.BucketOptions{}))
		if c.client.Bucket("coded").Erasure == nil {
			t.Error("the bucket lacks the default code")
		}
		_, err := c.client.Session(client.SessionOptions{}).Put(ctx, foci.Name{Bucket: "coded", Key: "key"}, strings.NewReader("x"), 1, client.PutOptions{})
		c.check(err)
	})
}

func TestCreationNamesTheNodeThatHasNotSwept(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := startRegrouped(t, slices.Repeat([][]int64{{256 << 20}}, 3)), t.Context()
		c.check(c.client.CreateBucket(ctx, "first", client.BucketOptions{Replicas: 1}))
		c.awaitSweep()
		name := c.stopOwner(3)
		_, err := bucketlayout.SetReplicas(ctx, c.client, "docs", 2, bucketlayout.GroupOptions{AcceptLowerRedundancy: true})
		c.check(err)
		c.check(c.client.CreateBucket(ctx, "replicated", client.BucketOptions{}))
		err = c.client.CreateBucket(ctx, "second", client.BucketOptions{Replicas: 1})
		if err == nil || !strings.Contains(err.Error(), name+" is down") || c.client.HasBucket("second") {
			t.Errorf("the creation returns %v", err)
		}
	})
}
