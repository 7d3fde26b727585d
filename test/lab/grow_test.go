package lab

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/operate/topology"
)

// hurry has a backend take over as fast as it can, whatever the load: nodes do not live long.
const hurry = "[repair]\nrate = \"1GiB\"\n"

// TestGrowAndShrink adds nodes to three and takes the first ones away, while callers put,
// append, remove and get, and nodes are killed or cut off one after the other: those that give,
// those that take over, and the keepers of the layout. No call fails, and nothing is lost.
func TestGrowAndShrink(t *testing.T) {
	if !Full() { // The unpaced load of the full scenario would starve the tests that measure times.
		t.Parallel()
	}
	l := New(t)
	c, cl, load, lines, registers := l.busy()
	// Write enough data first, so that the range transfers are still running when the faults begin.
	load.Progress(l, 2500, 2*time.Minute)

	added, removed := []string{"d"}, []string{"a"}
	if Full() {
		added, removed = []string{"d", "e", "f"}, []string{"a", "b", "c"}
	}
	for i, name := range added {
		c.Join(name)
		c.change(cl, "node", "add", c.Host(name).Addr().String(), "--name", name, "--group", fmt.Sprint(i+1))
	}
	for _, name := range removed {
		c.change(cl, "node", "remove", name, "--yes")
		c.Leave(cl, name)
		load.Progress(l, 100, 20*time.Second)
	}
	registers.Check()
	load.ReadBack()
	lines.ReadBack()
	l.Eventually(time.Minute, "hints are followed", func() error { return noHints(t, cl) })
	noneFailed(t, load, lines)
	t.Logf("%d puts were acknowledged", load.Acked())
}

// busy starts three nodes, and callers that put, append, remove and get.
func (l *Lab) busy() (*Cluster, *client.Client, *Load, *Lines, *Registers) {
	l.t.Helper()
	l.steady()
	c := l.Planned(hurry, "a", "b", "c")
	c.Start()
	cl := c.Dial()
	c.AwaitFullyConnected(10 * time.Second)
	load, lines, registers := l.Load(cl, "puts", 30*time.Second), l.Lines(cl, "lines", 30*time.Second), l.Registers(cl, "registers", 30*time.Second)
	load.Progress(l, 500, 20*time.Second)
	return c, cl, load, lines, registers
}

func noneFailed(t *testing.T, load *Load, lines *Lines) {
	t.Helper()
	if n, err := load.Failed(); n > 0 || lines.failed > 0 {
		t.Errorf("%d puts and %d appends failed, the first put: %v", n, lines.failed, err)
	}
}

// A transfer yields to clients, and every fault interrupts it, so an unpaced load can add data as fast as the
// transfer copies it. The load therefore slows to slowCallPause once a change has lasted for unpacedFor.
const (
	unpacedFor    = 8 * time.Second
	slowCallPause = 200 * time.Millisecond
)

// change changes the layout, and kills nodes or cuts them off, one at a time, until nothing
// moves any more.
func (c *Cluster) change(cl *client.Client, command ...string) {
	c.lab.t.Helper()
	began, blows := time.Now(), 0
	defer c.lab.pace(time.Duration(c.lab.callPause.Load()))
	if _, err := c.CLI(c.hosts[0], command...); err != nil {
		c.lab.t.Fatal(err)
	}
	for moving := true; moving; blows++ {
		if time.Since(began) > unpacedFor {
			c.lab.pace(slowCallPause)
		}
		h := c.hosts[rand.IntN(len(c.hosts))]
		if blows%3 == 1 {
			h.LinkDown()
			c.lab.Pass(time.Duration(rand.IntN(5000)) * time.Millisecond) // it is held for dead after 3 s
			h.LinkUp()
		} else {
			c.nodes[h].Kill()
			c.lab.Pass(time.Duration(rand.IntN(1000)) * time.Millisecond)
			c.Restart(h)
		}
		c.lab.Pass(time.Duration(rand.IntN(4000)) * time.Millisecond) // a node that was killed first counts what it has
		s, err := topology.Layout(c.lab.t.Context(), cl)
		moving = err != nil || len(s.Moves) > 0
		if time.Since(began) > 4*time.Minute {
			c.lab.t.Fatalf("foci %v: not done after %v: %+v, %v", command, time.Since(began), s, err)
		}
	}
	c.lab.t.Logf("foci %v: took %v, with %d blows", command, time.Since(began).Round(time.Millisecond), blows)
}

// Join starts a node that is not in the layout yet, on a host of its own.
func (c *Cluster) Join(name string) {
	c.lab.t.Helper()
	h := c.lab.Host(name)
	c.write(h, fmt.Sprintf("seeds = [%q]\n%s", c.remote(c.hosts[0]), hurry))
	c.nodes[h] = h.Start("serve", "--json", "--config", "node/foci.toml")
	c.nodes[h].AwaitReady()
	c.hosts = append(c.hosts, h)
}

// Leave stops a node that has left the layout.
func (c *Cluster) Leave(cl *client.Client, name string) {
	c.lab.t.Helper()
	h := c.Host(name)
	c.lab.Eventually(20*time.Second, name+" has left the layout", func() error {
		s, err := topology.Layout(c.lab.t.Context(), cl)
		if err == nil && slices.ContainsFunc(s.Nodes, func(n topology.LayoutNode) bool { return n.Name == name }) {
			err = errors.New("it is still there")
		}
		return err
	})
	c.nodes[h].Stop()
	c.hosts = slices.DeleteFunc(c.hosts, func(other *Host) bool { return other == h })
	delete(c.nodes, h)
}
