package container

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestVacantDiskGetsNoSecondBackend lets a pod return with one more disk after healing has moved all of its data away.
func TestVacantDiskGetsNoSecondBackend(t *testing.T) {
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		p := restartPod(t, "", unavailable)
		c := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(4), Groups: 3})
		admin, id := client.Hosted(c.Nodes[1].Peer()), c.Nodes[3].ID()
		addDisks := func(disks int) {
			p.served, p.disks = c.Nodes[3], disks
			must(t, p.vol.update(func(s *volumeState) { s.Disks = 0 }))
			testwait.Until(t, 2*time.Minute, "the pod adds its disks", func() error { return p.addDisks(t.Context()) })
		}
		addDisks(2)
		testwait.True(t, 2*time.Minute, "the second disk is filled", func() bool {
			l := c.Nodes[1].Layout()
			return len(l.BackendsOf(id)) == 2 && len(l.Moves) == 0
		})

		must(t, c.Stop(3))
		_, err := topology.SetHealing(t.Context(), admin, topology.HealingChange{NodeDelay: new(layout.MinHealingDelay), Margin: new(1)})
		must(t, err)
		testwait.True(t, 2*time.Minute, "the node is vacated", func() bool { return c.Nodes[1].Layout().IsVacated(id) })
		_, err = topology.SetHealing(t.Context(), admin, topology.HealingChange{Enabled: new(false)})
		must(t, err)
		must(t, c.Start(3))
		testwait.True(t, 2*time.Minute, "the node has the layout", func() bool { return c.Nodes[3].Layout().IsVacated(id) })

		addDisks(3)
		var disks []string
		for _, b := range c.Nodes[3].Layout().DisksOf(id) {
			disk, _, _ := strings.Cut(b.Dir, "/")
			disks = append(disks, disk)
		}
		slices.Sort(disks)
		if want := []string{"", "disk2", "disk3"}; !slices.Equal(disks, want) {
			t.Errorf("the node has backends on the disks %q, want %q", disks, want)
		}
	})
}
