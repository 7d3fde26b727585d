package lab

import (
	"encoding/json"
	"errors"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// misset has one fault of each kind that the nodes file can have: srv3's second address has a
// wrong table, and srv4 has no address that any other node could dial.
const misset = `
cluster = "misset"
default_groups = [1, 2, 3]
[[node]]
name = "srv1"
addr = ["10.0.0.1:1025:2-0", "10.0.1.1:1025:2-1"]
[[node.backend]]
group = 1
[[node]]
name = "srv2"
addr = ["10.0.0.2:1025:2-0", "10.0.1.2:1025:2-1"]
[[node.backend]]
group = 2
[[node]]
name = "srv3"
addr = ["10.0.0.3:1025:2-0", "10.0.3.3:1025:2-3"]
[[node.backend]]
group = 3
`

// TestDoctor sets route tables wrongly in each of the ways that foci doctor knows, and breaks
// the networks as a firewall and a wrong MTU do. It wants each named, and nothing else.
func TestDoctor(t *testing.T) {
	t.Parallel()
	l := New(t)
	k := l.ClusterOf(misset, "[class.recovery]\ntables = [1]\n", nil)
	k.Start()
	k.AwaitFullyConnected(10 * time.Second)
	guest := l.Host("guest", k.Net(0))
	srv1, srv2 := k.Host("srv1"), k.Host("srv2")
	set := []string{"lone table: table 3", "class table: class recovery"}
	k.Diagnosis(guest, set...)

	closed := l.addFault(map[*Host][]string{srv2: {"ip daddr 10.0.1.2 tcp dport 1025 drop"}})
	k.Diagnosis(guest, append([]string{"unanswered address: 10.0.1.2:1025:2-1"}, set...)...)
	closed.Heal()

	narrow := l.addFault(map[*Host][]string{srv1: {"ip daddr 10.0.1.1 meta length > 1300 drop"}})
	k.Diagnosis(guest, append([]string{"large packets: table 1"}, set...)...)
	narrow.Heal()

	k.Node("srv2").Kill()
	k.Diagnosis(guest, append([]string{"silent node: srv2"}, set...)...)
}

// Diagnosis runs foci doctor on a host and wants these findings, each "kind: thing".
func (c *Cluster) Diagnosis(on *Host, want ...string) {
	c.lab.t.Helper()
	cmd := c.command(on, "doctor", "--json")
	out, err := cmd.Output()
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != 1 {
		c.lab.t.Errorf("foci doctor ended with %v, want status 1", err)
	}
	var found []string
	for line := range strings.Lines(string(out)) {
		var f struct{ Kind, Thing, Why, Remedy string }
		if err := json.Unmarshal([]byte(line), &f); err != nil || f.Why == "" || f.Remedy == "" {
			c.lab.t.Fatalf("%v: %s", err, line)
		}
		c.lab.t.Logf("%s: %s: %s\n  %s", f.Kind, f.Thing, f.Why, f.Remedy)
		found = append(found, f.Kind+": "+f.Thing)
	}
	if strings.Join(found, "\n") != strings.Join(want, "\n") {
		c.lab.t.Errorf("foci doctor found %q, want %q", found, want)
	}
}
