package clustercmd_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

const (
	weightAdvice          = "run foci disk weight"
	switchAdvice          = "place the data with foci layout placement"
	moreDisksAdvice       = "each with foci disk add"
	keepReplicasAdvice    = "present number, run foci layout replicas"
	defaultReplicasAdvice = "store three replicas with foci layout replicas"
	bucketReplicasAdvice  = "store three replicas with foci bucket set"
	moreMachinesAdvice    = "and add it with foci node add"
	redundancyAdvice      = "convert all data with foci redundancy"
	spreadAdvice          = "run foci redundancy --spread"
	raiseLimitAdvice      = "limit with foci disk limit"
)

var manualWords = regexp.MustCompile(`(?i)\b(group|weight|keeper|epoch|backends?\b[^-])`)

// onMachines starts an automatic cluster in which each node has one disk of 256 MiB. Each letter names a node's machine.
func onMachines(t *testing.T, machines string) *faultyCluster {
	c := &faultyCluster{t: t}
	c.Cluster = testcluster.Start(t, testcluster.Config{
		Disks: slices.Repeat([][]int64{{256 << 20}}, len(machines)), Machines: strings.Split(machines, ""),
		Change: func(_ int, cfg *node.Config) { cfg.FillRate = unlimitedRate },
	})
	t.Cleanup(func() { _ = c.Close() })
	c.foci("layout placement --wait")
	c.foci("bucket create docs")
	c.put("docs/kept", keptContent)
	return c
}

// textOf returns the texts of findings that the ordinary commands show.
func textOf(found []doctor.Finding) (text string) {
	for _, f := range found {
		text += f.Line() + " " + f.Remedy + "\n"
	}
	return text
}

// followToTheEnd waits for a finding with the advice, runs its commands, and waits until no finding is left. The
// placeholders are pairs of a word and its replacement. It returns the findings from before the commands.
func (c *faultyCluster) followToTheEnd(advice []string, placeholders ...string) []doctor.Finding {
	c.t.Helper()
	test := remedyTest{advice: advice}
	found := awaitFindings(c.t, "the finding", func(found []doctor.Finding) bool { return len(test.commands(found)) > 0 }, "-R", c.Addrs[0])
	if c.Layout.IsAutomatic() && manualWords.MatchString(textOf(found)) {
		c.t.Errorf("the findings mention groups or weights: %+v", found)
	}
	for _, line := range test.commands(found) {
		c.confirm(strings.NewReplacer(placeholders...).Replace(line))
	}
	if c.Layout.IsAutomatic() { // Some findings are only notes while data moves.
		c.foci("layout placement --wait")
	}
	awaitFindings(c.t, "the finding to go away", noFindings, "-R", c.Addrs[0])
	return found
}

func TestUnfitWeightsAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	for name, advice := range map[string]string{"weight": weightAdvice, "switch": switchAdvice} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				disk := newFaultyDisk()
				disk.capacity.Store(200 << 20)
				c := &faultyCluster{t: t, Cluster: clitest.StartGroups(t, 1, func(_ int, cfg *node.Config) {
					cfg.Backends = []node.Backend{{Dir: filepath.Join(cfg.Dir, backendDirName)}}
					cfg.FS, cfg.FillRate = secondDevice{disk}, unlimitedRate
				})}
				c.foci("backend add n1 --group 1 --dir new-disk --wait")
				c.followToTheEnd([]string{advice})
			})
		})
	}
}

func TestAutomaticRedundancyAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	for name, test := range map[string]struct{ machines, cause, advice string }{
		"fourth disk":      {"aaa", "layout replicas 4 --yes", moreDisksAdvice},
		"three replicas":   {"abc", "layout replicas 4 --yes", keepReplicasAdvice},
		"default replicas": {"abc", "layout replicas 2 --yes --wait", defaultReplicasAdvice},
		"one replica":      {"abc", "bucket create scratch --replicas 1", bucketReplicasAdvice},
		"third machine":    {"aab", "", moreMachinesAdvice},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				c, address := onMachines(t, test.machines), ""
				if test.cause != "" {
					c.foci(test.cause)
				}
				if test.advice == moreMachinesAdvice {
					address = c.join()
				}
				c.followToTheEnd([]string{test.advice}, "NODE", "n1", "DIR", "new-disk", "ADDRESS", address)
			})
		})
	}
}

// The code 2+2 needs four machines to survive the outage of one.
func TestUnsuitedCodeAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := onMachines(t, "aabc")
		c.foci("bucket create fixed --replicas 3")
		c.refuses("redundancy 2+2", "converts 1 bucket (docs); the usable space goes from 186MiB to 372MiB")
		c.refuses("redundancy 2+2", "the outage of one machine then stops")
		c.refuses("redundancy 1", "one failed disk then loses data")
		c.prints("redundancy 2+2 --dry-run", "converts 1 bucket")
		c.prints("redundancy", "the default is 3 replicas")
		c.refuses("redundancy 4+2 --yes", "need 6 disks")
		c.foci("redundancy 2+2 --yes")
		c.prints("bucket stat docs", "2+2")
		c.prints("redundancy", "the default is code 2+2; run foci redundancy 3")
		c.refuses("node can-stop n1 n2", "with foci redundancy")
		c.followToTheEnd([]string{redundancyAdvice})
		c.prints("bucket stat fixed", "3 (fixed)")
		c.prints("get docs/kept", keptContent)
	})
}

// A second replica on the small disk would leave a sixth of the space.
func TestOpenChoiceAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := onMachines(t, "a")
		c.foci("backend add " + c.Layout.Nodes[0].Name + " --dir small-disk --limit 96MiB --yes --wait")
		c.awaitScreen("WARNING", "open choice", "from 186MiB to 31", "with 1 replica", "stays unused")
		c.check(c.Stop(0))
		c.check(c.Start(0))
		c.followToTheEnd([]string{spreadAdvice})
		c.awaitScreen("with 2 replicas")
		c.prints("get docs/kept", keptContent)
	})
}

func TestFullLimitAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := onMachines(t, "a")
		c.put("docs/large", strings.Repeat("x", 30<<20))
		c.foci("backend limit --yes " + c.backend(0) + " 96MiB") // The reserve takes 64 MiB.
		c.followToTheEnd([]string{raiseLimitAdvice}, "SIZE", "256MiB")
	})
}

// sharedDisk returns the index of a node whose disk has several backends.
func (c *faultyCluster) sharedDisk() int {
	l := c.Nodes[0].Peer().Layout()
	i := slices.IndexFunc(l.Nodes[1:], func(n layout.Node) bool { return len(l.BackendsOf(n.ID)) > 1 })
	if i < 0 {
		c.t.Fatal("no disk has several backends")
	}
	return i + 1
}

func TestLostDiskIsOneFinding(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	for name, advice := range map[string][]string{"refill": refillAdvice, "replace": replaceAdvice} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				c := onMachines(t, "abcd")
				i := c.sharedDisk()
				backends := c.Nodes[i].Status().Backends
				c.check(c.Stop(i))
				for j := range backends {
					c.check(os.RemoveAll(backends[j].Dir))
				}
				c.check(c.Start(i))
				c.awaitScreen("redundancy is reduced", "3 of 4 disks in service", "(1 disk out)")
				if found := c.followToTheEnd(advice, "DIR", "new-disk --limit 256MiB"); len(found) != 1 {
					t.Errorf("got the findings %+v, want one", found)
				}
			})
		})
	}
}

// awaitScreen waits until foci status shows all the texts, and mentions neither groups nor weights.
func (c *faultyCluster) awaitScreen(texts ...string) {
	c.t.Helper()
	clitest.Until(c.t, fmt.Sprintf("a status with %q", texts), func() error {
		_, out, _ := c.try("status", "")
		flat := strings.Join(strings.Fields(out), " ")
		if manualWords.MatchString(flat) || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(flat, text) }) {
			return errors.New(out)
		}
		return nil
	})
}

func TestStuckPlacementAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := onMachines(t, "abcd")
		c.foci("healing off")
		c.foci("backend remove --yes " + c.backend(3))
		c.awaitScreen("WARNING")
		c.followToTheEnd([]string{"foci healing on"})
		c.awaitScreen("3 of 3 disks in service")
	})
}

func TestStatusOfMachines(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := onMachines(t, "abcd")
		c.awaitScreen("all data is available", "4 of 4 disks in service", "% of 192MiB; d", "of 768MiB used", "fill evenly", "of 192MiB on")

		i := c.sharedDisk()
		c.foci("node can-stop " + testcluster.Name(i))
		c.check(c.Stop(i))
		c.awaitScreen("all data is available, but redundancy is reduced", "3 of 4 disks in service", "abcd"[i:i+1]+" down")
		if status, out, errs := c.try("node can-stop n1", ""); status == command.StatusDone || manualWords.MatchString(out+errs) {
			t.Errorf("foci node can-stop: status %d: %s%s", status, out, errs)
		}
		var s doctor.Summary
		_, out, _ := c.try("status --json", "")
		c.check(json.Unmarshal([]byte(out), &s))
		if len(s.Machines) != 4 || s.Machines[i].Up || len(s.Machines[i].Disks) != 1 || s.Placement.Replicas != 3 {
			t.Errorf("foci status --json printed %s", out)
		}
	})
}
