package upgrade

import (
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/client"
)

// switchesToAutomatic upgrades, finalizes and switches a cluster of four machines in three groups. A gateway, a mount and
// commands of the old release keep working while the data spreads evenly.
func switchesToAutomatic(t *testing.T, old release, current string) {
	c := startNodes(t, old, 4)
	c.run(old.binary, nil, strings.Fields("layout groups 1,2,3 --yes --wait")...)
	d := store(c, old)
	if !exhaustive() { // Upgrade without traffic, because the scenario "rolling" covers an upgrade under this traffic.
		c.stop()
		c.start(current)
	}
	w := startTraffic(c, d.gateway.alice, old, current)
	if exhaustive() {
		w.roll(current, func() {})
	}
	w.smallOnly.Store(true)

	switchOver := strings.Fields("layout placement automatic --yes --wait")
	c.refuses(current, unfinalized, switchOver...)
	c.run(current, nil, "upgrade", "finalize")
	c.run(current, nil, strings.Fields("bucket set papers --groups 1,2,3 --wait")...) // Its own groups would stay manual.
	t.Logf("%s", c.run(current, nil, switchOver...))
	w.progress()
	w.stop()

	l, shares := lines[client.LayoutStatus](t, c.run(current, nil, "layout", "show", "--json"))[0], map[string]float64{}
	for _, b := range l.Backends {
		if slices.Contains(l.DefaultGroups, b.Group) {
			shares[b.Name] += b.Share
		}
	}
	for _, n := range l.Nodes {
		if share := shares[n.Name]; share < 0.65 || share > 0.8 {
			t.Errorf("node %s stores %.2f of the objects, want three quarters", n.Name, share)
		}
	}
	c.run(old.binary, nil, "layout", "show")
	d.compare(c, old.binary)
	w.compareFiles(c.mount(old.binary, trafficFiles))
	c.Nodes[3].Kill()
	w.compareObjects(c)
}
