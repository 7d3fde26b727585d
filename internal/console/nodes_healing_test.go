package console

import (
	"testing"
	"time"

	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestNodePageShowsHealing(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newManualCluster(t, 4) // The nodes n1 and n4 share group 1.
		f, id := c.console(t, "*=rw,admin"), c.Layout.Nodes[3].ID
		admin, page := f.client, "/nodes/node?id="+id.String()
		if err := topology.StartMaintenance(t.Context(), admin, time.Hour, topology.MaintenanceOptions{Node: id}); err != nil {
			t.Fatal(err)
		}
		f.await(t, page, "Maintenance")

		if err := c.Stop(3); err != nil {
			t.Fatal(err)
		}
		if _, err := topology.SetHealing(t.Context(), admin, topology.HealingChange{NodeDelay: new(layout.MinHealingDelay), Margin: new(1)}); err != nil {
			t.Fatal(err)
		}
		if err := topology.EndMaintenance(t.Context(), admin, topology.MaintenanceOptions{}); err != nil {
			t.Fatal(err)
		}
		f.awaitWithout(t, "Maintenance<", page, "Vacant", "Healing has moved its data", "op=remove-disk")
	})
}
