package client_test

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestHealingPlacesData grows a cluster from one disk to four. It then loses a machine, and takes the machine back.
func TestHealingPlacesData(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const limit = 1 << 30
		objects := testmain.Size(16, 40)
		c, ctx := startCluster(t, testcluster.Config{Disks: [][]int64{{limit}, {}, {}, {}}}), t.Context()
		s := c.dial(client.SessionOptions{Read: foci.All})
		cl := s.Client()
		nameOf := func(i int) foci.Name { return foci.Name{Bucket: "photos", Key: fmt.Sprint(i)} }
		for i := range objects {
			n := nameOf(i)
			if _, err := s.Put(ctx, n, strings.NewReader(n.Key), int64(len(n.Key)), client.PutOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		// await waits for the placement, and then reads all replicas.
		await := func(nodes int) *topology.HealingStatus {
			t.Helper()
			h := awaitThreeReplicasOn(t, cl, nodes)
			for i := range objects {
				r, err := s.Get(ctx, nameOf(i), client.GetOptions{})
				if err != nil {
					t.Fatal(err)
				}
				if got, err := io.ReadAll(r); err != nil || string(got) != nameOf(i).Key || r.Close() != nil {
					t.Fatalf("object %d has the content %q, %v", i, got, err)
				}
			}
			return h
		}
		for _, n := range c.Layout.Nodes[1:] {
			if _, err := topology.ChangeLayout(ctx, cl, &topology.LayoutChange{AddBackends: []topology.NewBackend{{Node: n.ID, Limit: limit}}}); err != nil {
				t.Fatal(err)
			}
		}
		if h := await(4); len(h.Actions) > 0 {
			t.Errorf("routine placement would raise alerts for %+v", h.Actions)
		}

		c.stop(3)
		if _, err := topology.SetHealing(ctx, cl, topology.HealingChange{DiskDelay: new(time.Second), NodeDelay: new(time.Second)}); err != nil {
			t.Fatal(err)
		}
		if h := await(3); len(h.Backends) != 1 || h.Backends[0].State != topology.BackendVacant {
			t.Errorf("healing reports the disks %+v, want one vacant disk", h.Backends)
		}
		c.start(3)
		await(4)
	})
}

// awaitThreeReplicasOn waits until the placement is final, with data on the given number of nodes.
func awaitThreeReplicasOn(t *testing.T, cl *client.Client, nodes int) (h *topology.HealingStatus) {
	t.Helper()
	ctx := t.Context()
	testwait.Until(t, time.Minute, "the final placement", func() error {
		l, err := topology.Layout(ctx, cl)
		if err != nil {
			return err
		}
		if h, err = topology.Healing(ctx, cl); err != nil {
			return err
		}
		storing := make(map[foci.NodeID]bool)
		for _, b := range slices.DeleteFunc(l.AllBackends(), func(b topology.LayoutBackend) bool { return b.Share == 0 }) {
			storing[b.Node] = true
		}
		if p := h.Placement; p == nil || !p.Final || p.Epoch != l.Epoch || len(storing) != nodes || len(l.DefaultGroups) != 3 {
			return fmt.Errorf("the layout is %+v, and healing reports %+v", l, h)
		}
		return nil
	})
	return h
}
