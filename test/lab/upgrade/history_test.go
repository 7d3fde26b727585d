package upgrade

import (
	"os"
	"path/filepath"
)

// keepingHistory returns the nodes of which foci doctor says that they keep all history.
func (c *cluster) keepingHistory(binary string) string {
	for _, f := range lines[struct{ Kind, Thing string }](c.t, c.try(binary, nil, "doctor", "--json").stdout) {
		if f.Kind == "retention" {
			return f.Thing
		}
	}
	return ""
}

// keepsHistory migrates the data of a release that kept every version. The history must survive the refill of a
// backend, the default retention and compaction, until [retention] is set.
func keepsHistory(a *archive, current string) {
	t, c := a.t, a.cluster(mainCluster, current)
	c.start(current)
	c.awaitMigration(current)

	last := c.Nodes[2]
	must(t, last.Stop(patience))
	lost := backendDirs(t, last)[0]
	identity, err := os.ReadFile(filepath.Join(lost, "backend.json"))
	must(t, err)
	must(t, os.RemoveAll(lost))
	must(t, last.Start(current, patience))
	c.run(current, nil, "backend", "refill", lines[struct{ Backend string }](t, identity)[0].Backend, "--yes", "--wait")
	c.Kill()
	c.start(current)
	a.data().hasHistory(c, current)
}

// hasHistory checks that compaction keeps the migrated history until [retention] is set. The archive is far older than
// the default retention.
func (d *data) hasHistory(c *cluster, current string) {
	t := c.t
	c.run(current, nil, "compact", "--wait")
	if got := c.keepingHistory(current); got != "n1, n2, n3" {
		t.Errorf("foci doctor says that these nodes keep all history: %q", got)
	}
	must(t, c.Nodes[0].Stop(patience)) // every quorum includes the refilled backend
	d.compareBySession(c, current)
	must(t, c.Nodes[0].Start(current, patience))

	for _, n := range c.Nodes {
		c.configure(n, "[retention]\nversions = 0\n")
		c.restart(n, current)
	}
	if got := c.keepingHistory(current); got != "" {
		t.Errorf("with [retention] set, foci doctor says that these nodes keep all history: %q", got)
	}
	if got := lines[described](t, c.run(current, nil, "history", bucket+"/replaced", "--json")); len(got) != 1 {
		t.Errorf("with [retention] set, the history is %+v, want only the current version", got)
	}
}
