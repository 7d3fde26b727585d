package clustercmd_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/storage/scrubber"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

const allAvailable = "all data is available"

// awaitVerdict waits until foci status has the given health, and a reason that contains a text.
func (c *faultyCluster) awaitVerdict(health, reason string) {
	c.t.Helper()
	c.awaitOutput("status --json", `"health":"`+health+`"`, reason)
}

// awaitOutput repeats a command until it prints all texts, whatever its exit status.
func (c *faultyCluster) awaitOutput(line string, texts ...string) {
	c.t.Helper()
	clitest.Until(c.t, fmt.Sprintf("foci %s to print %q", line, texts), func() error {
		_, out, errs := c.try(line, "")
		if slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out+errs, text) }) {
			return errors.New(out + errs)
		}
		return nil
	})
}

// neverPrints runs a command once, and fails if the output contains a text.
func (c *faultyCluster) neverPrints(line, text string) {
	c.t.Helper()
	if _, out, errs := c.try(line, ""); out == "" || strings.Contains(out, text) {
		c.t.Fatalf("foci %s must not print %q: %s%s", line, text, out, errs)
	}
}

// reinstall stops all nodes, and starts them with their data disks and the given layout.
func (c *faultyCluster) reinstall(layout string) {
	for i := range c.Nodes {
		c.check(c.Stop(i))
	}
	for i := range c.Nodes {
		c.check(os.RemoveAll(filepath.Join(c.Dir(i), "keeper")))
		c.check(os.WriteFile(filepath.Join(c.Dir(i), "layout.json"), []byte(layout), 0o600))
		c.check(c.Start(i))
	}
}

// exportAfterAdoption returns the layout once every node has it.
func (c *faultyCluster) exportAfterAdoption() string {
	clitest.Until(c.t, "the nodes to have one layout", func() error {
		for _, n := range c.Nodes {
			if own, first := n.Layout().Epoch, c.Nodes[0].Layout().Epoch; own != first {
				return fmt.Errorf("the nodes have the epochs %d and %d", own, first)
			}
		}
		return nil
	})
	return c.foci("layout export")
}

// loseLayout codes a bucket over three groups, and then returns all nodes to a layout in which group 3 is unused.
func (c *faultyCluster) loseLayout(content string) (lost string) {
	c.foci("layout groups 1,2 --yes --wait")
	old := c.exportAfterAdoption()
	c.foci("bucket create coded --groups 1,2,3 --erasure 2+1 --yes")
	c.put("coded/photo", content)
	lost = c.exportAfterAdoption()
	c.reinstall(old)
	c.awaitOutput("status", "3 of 3 up")
	return lost
}

func TestLostLayoutAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, photo := newFaultyCluster(t), strings.Repeat("x", 1<<20)
		lost := c.loseLayout(photo)
		// Repeated layout changes would reach the disks' epoch. The disks would then serve and drop data under a wrong layout.
		c.refuses("backend weight --yes "+c.backend(0)+" 50", "its disks have used")
		c.awaitVerdict("critical", "the layout is older than the disks")
		c.neverPrints("doctor", "foci disk remove")
		c.refuses("layout recover --yes", "copy the disks first")
		c.awaitReadiness(0, "not voting")

		// # Restore a lost layout
		awaitCode(t, doctor.LayoutLost, "-R", c.Addrs[0])
		c.awaitOutput("doctor", "replace layout.json in its directory", "start a node that has the newer layout")
		c.check(c.Stop(1))
		c.check(os.WriteFile(filepath.Join(c.Dir(1), "layout.json"), []byte(lost), 0o600))
		c.check(c.Start(1))
		awaitFindings(t, "all nodes to get the layout", func(found []doctor.Finding) bool {
			return !slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Kind == doctor.Layout || f.Kind == doctor.Silent })
		}, "-R", c.Addrs[0])
		c.awaitOutput("status --json", allAvailable)
		if c.foci("get --read all coded/photo") != photo {
			t.Error("the object has the wrong content")
		}
		c.foci("bucket create later --groups 1,2,3")
	})
}

func TestGroupWithUnlistedDataIsKept(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t)
		c.loseLayout(keptContent)
		c.foci("layout recover --yes --from n1")
		c.awaitOutput("doctor", "unused group: group 3")
		c.neverPrints("doctor", "foci disk remove")
		c.foci(c.advised("to accept this risk"))
		awaitFindings(t, "the finding to end", func(found []doctor.Finding) bool {
			return !slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Kind == doctor.UnusedGroup })
		}, "-R", c.Addrs[0])
	})
}

var lostAdvice = []string{"delete it with foci rm", "old content with foci gc", "check again with foci repair run"}

// loseObject damages every replica of docs/kept. A read discovers the damage, without a scrub.
func (c *faultyCluster) loseObject() {
	c.put("docs/later", "a later record")
	for i := range c.Nodes {
		c.check(editSegment(func(segment []byte, contentAt int) { segment[contentAt]++ })(filepath.Join(c.Dir(i), backendDirName)))
	}
	c.refuses("get docs/kept", "damaged")
}

// TestLossIsSavedWithoutShutdown checks that a crash would not make a node forget the loss.
func TestLossIsSavedWithoutShutdown(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t)
		c.loseObject()
		c.foci("repair run")
		id := foci.ObjectID(foci.Name{Bucket: "docs", Key: "kept"})
		testwait.True(t, 45*time.Second, "the saved damage, before the first scrub begins", func() bool {
			saved, err := os.ReadFile(filepath.Join(c.Dir(0), backendDirName, scrubber.FileName))
			return err == nil && bytes.Contains(saved, id[:])
		})
	})
}

func TestLostObjectAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t)
		c.loseObject()
		for i := range c.Nodes {
			c.check(errors.Join(c.Stop(i), c.Start(i)))
		}
		c.awaitOutput("status", "3 of 3 up")
		c.neverPrints("status --json", allAvailable)
		c.deleteLostObjectAsAdvised("docs/kept")
	})
}

// TestDamagedShardsAsAdvised damages both data shards of a 2+1 code. The parity shard stays intact.
func TestDamagedShardsAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t)
		c.foci("bucket create coded --groups 1,2,3 --erasure 2+1 --yes")
		c.put("coded/photo", strings.Repeat(keptContent, 30<<10))
		testwait.True(t, time.Minute, "a shard on every node", func() bool {
			return !slices.ContainsFunc(c.Nodes, func(n *node.Node) bool { return n.Status().Backends[0].Shards == 0 })
		})
		for i := range 2 {
			c.check(editSegment(func(segment []byte, _ int) {
				segment[bytes.LastIndex(segment, []byte(keptContent))]++ // The shard is the last record.
			})(filepath.Join(c.Dir(i), backendDirName)))
		}
		c.refuses("get coded/photo", "damaged")
		c.deleteLostObjectAsAdvised("coded/photo")
	})
}

// deleteLostObjectAsAdvised also checks that the loss is critical, and that it does not forbid a stop.
func (c *faultyCluster) deleteLostObjectAsAdvised(key string) {
	test := remedyTest{advice: lostAdvice}
	found := awaitFindings(c.t, "the lost object", func(found []doctor.Finding) bool {
		c.try("repair run", "") // These nodes repair only on request.
		status, _, _ := c.try("node can-stop n3", "")
		return status == 0 && len(test.commands(found)) > 0
	}, "-R", c.Addrs[0])
	c.awaitVerdict("critical", "no replica is intact")
	for _, line := range test.commands(found) {
		c.foci(strings.ReplaceAll(line, "KEY", key+" --ack all"))
	}
	c.awaitVerdict("ok", allAvailable)
}

func TestStatusWithoutMasterKeys(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		keys := testcluster.MasterKeys
		c := &faultyCluster{t: t, Cluster: clitest.StartNodes(t, 3, func(_ int, cfg *node.Config) { cfg.MasterKeys = keys })}
		restart := func(nodes ...int) {
			for _, i := range nodes {
				c.check(errors.Join(c.Stop(i), c.Start(i)))
			}
		}
		c.foci("bucket create vault --encrypt")
		c.put("vault/secret", keptContent)
		keys = nil
		restart(2)
		c.awaitOutput("node can-stop n2", "n3 lacks a master key")
		restart(1, 0)
		c.awaitVerdict("critical", "too few nodes have the master key")
		c.refuses("get vault/secret", "master key")
		keys = testcluster.MasterKeys
		restart(0, 1, 2)
		c.awaitVerdict("ok", allAvailable)
	})
}

// TestStatusOfAPartition stops the only relay between two nodes. The command still reaches both nodes.
func TestStatusOfAPartition(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := testcluster.Start(t, testcluster.Config{Tables: [][]foci.Table{{0}, {1}, {0, 1}}, Groups: 3})
		c := &faultyCluster{t: t, Cluster: cluster}
		const status = "status --json --tables 0,1"
		c.awaitOutput("node can-stop n3 --tables 0,1", "n1 has no link to node n2")
		c.awaitOutput(status, allAvailable)
		c.check(c.Stop(2))
		c.awaitOutput(status, `"health":"critical"`, "requests through node n1 fail")
		c.check(c.Start(2))
		c.awaitOutput(status, allAvailable)
	})
}

func TestFailedDiskWithTheOnlyCopyIsKept(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t)
		c.foci("bucket create single --groups 3")
		c.put("single/only", keptContent)
		away := filepath.Join(t.TempDir(), "disk")
		c.restartAfter(2, func(dir string) error { return os.Rename(dir, away) })
		c.awaitOutput("doctor", "do not erase or discard any disk")
		c.restartAfter(2, func(dir string) error { return errors.Join(os.RemoveAll(dir), os.Rename(away, dir)) })
		c.awaitOutput("status --json", allAvailable)
		c.prints("get single/only", keptContent)
	})
}

// TestListingFindsAnUnreportedOutage combines the reports of a healthy cluster with the listings of a broken cluster.
func TestListingFindsAnUnreportedOutage(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t)
		c.foci("bucket create single --groups 3")
		cl, err := client.Dial(t.Context(), client.Config{Network: bubble.Net(t), Remotes: c.Addrs})
		c.check(err)
		defer cl.Close()
		var o *doctor.Observation
		await := func(want string, observe func()) {
			clitest.Until(t, want, func() error {
				observe()
				if s := o.Summarize(new(o.Diagnose())); !strings.Contains(s.Reason, want) {
					return fmt.Errorf("%s: %v", s.Reason, s.Skipped)
				}
				return nil
			})
		}
		await(allAvailable, func() {
			o, err = doctor.Observe(t.Context(), cl, doctor.Options{})
			c.check(err)
		})
		c.restartAfter(2, os.RemoveAll)
		await("listings fail", func() { o.Records = doctor.ReadRecords(t.Context(), cl, o.Snapshot, o.Nodes) })
	})
}
