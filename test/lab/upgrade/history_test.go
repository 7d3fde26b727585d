package upgrade

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/testing/testwait"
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

// keepsHistory migrates the data of a release that kept every version. The history must survive
// the default retention, compaction and the refill of a backend, until [retention] is set.
func keepsHistory(t *testing.T, old release, current string, built []release) {
	c := startRelease(t, old)
	d := store(c, old)
	stored := time.Now()
	c.stop()
	const unaware = 3 // The first releases do not know that history must be kept.
	migratesHistory(c, current, built[:unaware])
	t.Parallel() // The steps above run before all other scenarios, so those scenarios can run while hasHistory waits.
	d.hasHistory(c, current, stored)
}

// migratesHistory starts the current build on the directories of nodes that have ended, and refills a backend. The given
// releases must refuse a migrated directory.
func migratesHistory(c *cluster, current string, unaware []release) {
	t := c.t
	c.start(current)
	c.issueCredential(current)

	last := c.Nodes[2]
	must(t, last.Stop(patience))
	for _, r := range unaware {
		if err := last.Start(r.binary, patience); err == nil {
			t.Fatalf("%s opens a directory that keeps all history", r.binary)
		}
	}

	lost := backendDir(t, last)
	identity, err := os.ReadFile(filepath.Join(lost, "backend.json"))
	must(t, err)
	must(t, os.RemoveAll(lost))
	must(t, last.Start(current, patience))
	c.run(current, nil, "backend", "refill", lines[struct{ Backend string }](t, identity)[0].Backend, "--yes", "--wait")
	c.Kill()
	c.start(current)
}

// hasHistory checks that compaction keeps the migrated history until [retention] is set. The given time is when the data was
// written.
func (d *data) hasHistory(c *cluster, current string, stored time.Time) {
	t, expires := c.t, stored.Add(compaction.DefaultAge)
	testwait.True(t, 2*compaction.DefaultAge, "the default retention has passed", func() bool { return time.Now().After(expires) })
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
