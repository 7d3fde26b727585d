package upgrade

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/migrate/layouts"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// This file upgrades running nodes of the last release.

const (
	liveNodes = 5
	// healingDelay is the shortened delay after which healing rebuilds a node that is down.
	healingDelay = time.Second
	// longPause exceeds healingDelay, and the time in which the keepers notice that a node is down.
	longPause = 4 * healingDelay
)

// liveCluster is five machines with three replicas and automatic placement, so that healing can rebuild any node.
type liveCluster struct {
	*cluster
	load      *load
	placement string // placement describes the disks and their token ranges before the upgrade.
}

// startLiveCluster starts the last release under load, and takes the first step of an upgrade, which is a maintenance.
func startLiveCluster(t *testing.T, last string) *liveCluster {
	c := newCluster(t, last, everything, newKeys(t, last), liveNodes)
	plan, gateways := "cluster = \"test\"\nreplicas = 3\n", []string{c.s3}
	for i, remote := range c.Remotes() {
		plan += fmt.Sprintf("[[node]]\nname = \"n%d\"\naddr = [\"%s-0\"]\n[[node.backend]]\n", i+1, remote)
	}
	init := exec.Command(last, "init", "--nodes", "-")
	init.Stdin = strings.NewReader(plan)
	automatic, err := init.Output()
	must(t, err)
	for i, n := range c.Nodes {
		must(t, os.WriteFile(filepath.Join(n.Dir, "layout.json"), automatic, 0o600))
		config := filepath.Join(n.Dir, "foci.toml")
		settings, err := os.ReadFile(config)
		must(t, err)
		must(t, os.WriteFile(config, fmt.Appendf(nil, "machine = \"m%d\"\n%s", i+1, settings), 0o600))
		if i > 0 {
			gateways = append(gateways, testports.Addr(t))
			c.configure(n, fmt.Sprintf("[s3]\nlisten = %q\n", gateways[i]))
		}
	}
	c.start(last)
	testwait.Until(t, patience, "the placement is final", func() error {
		if s := c.healing(last); s.Placement == nil || !s.Placement.Final || !s.Enabled {
			return fmt.Errorf("the state of healing is %+v", s)
		}
		return nil
	})
	l := &liveCluster{cluster: c, load: startLoad(c, last, gateways)}
	l.load.progress()
	c.commands(last, "maintenance start --for 1h", fmt.Sprintf("healing set --node-delay %v --disk-delay %[1]v", healingDelay))
	l.placement = l.describePlacement(last)
	return l
}

func (c *cluster) healing(binary string) topology.HealingStatus {
	return lines[topology.HealingStatus](c.t, c.run(binary, nil, "healing", "--json"))[0]
}

// describePlacement returns the parts of the layout that a move or a replaced keeper changes.
func (c *cluster) describePlacement(binary string) string {
	type placement struct {
		Keepers, Moves any
		Backends       []struct{ ID, Group, Points any }
	}
	return fmt.Sprintf("%+v", lines[placement](c.t, c.run(binary, nil, "layout", "export"))[0])
}

// upgradesAllTogether restarts all nodes at once.
func upgradesAllTogether(t *testing.T, last, current string) {
	c := startLiveCluster(t, last)
	c.stop()
	c.start(current)
	c.finish(current)
}

// upgradesOneByOne restarts one node at a time, and pauses for longer than healing waits for a node.
func upgradesOneByOne(t *testing.T, last, current string) {
	skipIfSameProtocol(t, last, current)
	c := startLiveCluster(t, last)
	for i, n := range c.Nodes {
		c.restart(n, current)
		switch i {
		case 0: // Only the maintenance keeps the old keepers from rebuilding the upgraded node.
			c.awaitWait(last, "maintenance")
		case liveNodes - 2: // The new keepers must leave the last old node alone, even if the maintenance expires.
			c.awaitLayout(c.Nodes[:i+1]...)
			c.commands(current, "maintenance end")
			time.Sleep(longPause)
			c.commands(current, "maintenance start --for 1h")
			continue
		}
		time.Sleep(longPause)
	}
	c.finish(current)
}

// awaitWait waits until healing would act, if it were not for the given reason.
func (c *cluster) awaitWait(binary, reason string) {
	testwait.Until(c.t, patience, "healing waits for the reason "+reason, func() error {
		if o := c.try(binary, nil, "healing", "--json"); !bytes.Contains(o.stdout, []byte(`"reason":"`+reason+`"`)) {
			return fmt.Errorf("foci healing prints %s%s", o.stdout, o.stderr)
		}
		return nil
	})
}

// finish waits until every gateway serves again, and checks that no write is lost and that no data has moved.
func (c *liveCluster) finish(current string) {
	c.awaitLayout(c.Nodes...)
	c.load.progress()
	c.commands(current, "maintenance end")
	c.load.progress()
	c.load.stopAndCompare()
	if got := c.describePlacement(current); got != c.placement {
		c.t.Errorf("the placement has changed from\n%s\nto\n%s", c.placement, got)
	}
	// Only the history would show data that has moved away and back.
	history := lines[topology.LayoutEvent](c.t, c.run(current, nil, "layout", "history", "--json"))
	began := slices.IndexFunc(history, func(e topology.LayoutEvent) bool { return strings.HasPrefix(e.Why, "foci maintenance") })
	for _, e := range history[began:] {
		if !strings.HasPrefix(e.Why, "foci ") && e.Why != layouts.Why {
			c.t.Errorf("the layout has changed without a command: %+v", e)
		}
	}
	if s := c.healing(current); len(s.Actions) > 0 {
		c.t.Errorf("healing has acted: %+v", s.Actions)
	}
}

// skipIfSameProtocol skips a scenario about two protocols if the last release has the protocol of this tree.
func skipIfSameProtocol(t *testing.T, last, current string) {
	protocol := func(binary string) int {
		out, err := exec.Command(binary, "version", "--json").Output()
		must(t, err)
		return lines[struct{ Protocols struct{ Max int } }](t, out)[0].Protocols.Max
	}
	if protocol(last) == protocol(current) {
		t.Skip("the last release has the same protocol")
	}
}

// refusesOtherClients checks the message that a command gets from a node of the other release.
func refusesOtherClients(t *testing.T, last, current string) {
	skipIfSameProtocol(t, last, current)
	c := startNodes(t, last, 1)
	c.run(last, []byte("old"), "put", "kept/object")
	c.refuses(current, "upgrade node", "put", "kept/object")
	c.restart(c.Nodes[0], current)
	c.refuses(last, "upgrade the connecting program", "put", "kept/object")
	must(t, same(c.run(current, nil, "get", "kept/object"), []byte("old")))
}

// resumesMirrors upgrades the two clusters of a mirror one after the other. The mirror must wait in between, and must then
// deliver every change.
func resumesMirrors(t *testing.T, last, current string, sourceFirst bool) {
	skipIfSameProtocol(t, last, current)
	source, site := startNodes(t, last, 1), startNodes(t, last, 1)
	source.commands(last, "bucket create docs", "bucket set docs --versioning enabled",
		"destination add site foci "+site.Remotes()[0]+" --secret "+site.credential, "mirror add --name docs docs site --delete")
	change := func(binary, stage string) {
		source.run(binary, random(large), "put", "docs/large-"+stage)
		source.run(binary, []byte(stage), "put", "docs/replaced")
		source.run(binary, []byte(stage), "append", "docs/log")
		source.run(binary, []byte(stage), "put", "docs/removed-"+stage)
	}
	change(last, "before")
	source.commands(last, "mirror wait docs --timeout "+patience.String())

	first, second, sourceBinary := site, source, last
	if sourceFirst {
		first, second, sourceBinary = source, site, current
	}
	first.restart(first.Nodes[0], current)
	change(sourceBinary, "between")
	source.commands(sourceBinary, "rm docs/removed-before")
	testwait.Until(t, patience, "the mirror names the mismatch", func() error {
		if out := source.run(sourceBinary, nil, "jobs", "show", "docs", "--json"); !bytes.Contains(out, []byte("protocol")) {
			return fmt.Errorf("the job is %s", out)
		}
		return nil
	})

	second.restart(second.Nodes[0], current)
	change(current, "after")
	source.commands(current, "mirror wait docs --timeout "+patience.String(), "mirror verify docs --content")
	if got, want := site.describeVersions("docs"), source.describeVersions("docs"); got != want {
		t.Errorf("the destination has\n%swant\n%s", got, want)
	}
}
