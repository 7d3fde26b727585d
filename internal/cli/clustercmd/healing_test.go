package clustercmd_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// healingCluster has three groups. If it has a fourth node, that node shares group 1 with n1. The tests cause faults on
// n1, which is also the first keeper, so commands connect to n3.
type healingCluster struct {
	*faultyCluster
	isDead, rejectsWrites atomic.Bool        // isDead and rejectsWrites are faults of the backend of n1.
	objects               map[string]string  // objects holds the content of each object that must exist.
	feed                  *client.ChangeFeed // feed has followed the bucket docs since before the fault.
}

const healingSegment = 64 << 10

func newHealingCluster(t *testing.T, nodes int, uploadAge time.Duration, changeN1 ...func(*node.Config)) *healingCluster {
	c := &healingCluster{faultyCluster: &faultyCluster{t: t, disk: &faultyDisk{FS: testcluster.Unsynced(vfs.OS())}}, objects: map[string]string{}}
	disk := vfs.WithErrors(testcluster.Unsynced(vfs.OS()), func(op vfs.Op) error {
		if strings.Contains(op.Path, backendDirName) && (c.isDead.Load() || c.rejectsWrites.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite) {
			return syscall.EIO
		}
		return nil
	})
	c.Cluster = testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(nodes), Groups: 3, Change: func(i int, cfg *node.Config) {
		cfg.Backends = []node.Backend{{Dir: filepath.Join(cfg.Dir, backendDirName)}}
		cfg.CompareEvery, cfg.HistoryAge, cfg.FillRate, cfg.UploadAge = -1, -1, unlimitedRate, uploadAge
		cfg.SegmentBytes = healingSegment
		switch i {
		case 0:
			useFewPoints(cfg.Layout)
			cfg.FS = disk
			for _, change := range changeN1 {
				change(cfg)
			}
		case 3:
			cfg.FS = c.disk
		}
	}})
	t.Cleanup(func() { _ = c.Close() }) // A failed disk cannot be closed cleanly.
	c.Addrs[0] = c.Addrs[2]
	c.foci("bucket create docs")
	c.foci("healing set --margin 1") // The machine's disk may be nearly full.
	c.fill("docs", 10)
	clitest.Until(t, "the change feed to start", func() (err error) {
		c.feed, err = client.Hosted(c.Nodes[2].Peer()).Session(client.SessionOptions{}).Changes(t.Context(), "docs", client.ChangeOptions{})
		return err
	})
	return c
}

// fill stores enough objects of about the given size that each backend of a group gets some.
func (c *healingCluster) fill(bucket string, size int) {
	added := map[string]string{}
	for i := range 24 {
		key := fmt.Sprint(bucket, "/", i)
		added[key] = strings.Repeat(key, size/len(key)+1)
	}
	c.putObjects(foci.All, added)
	maps.Copy(c.objects, added)
}

// removeHalfOfDocs deletes half of the objects that fill has stored in the bucket docs.
func (c *healingCluster) removeHalfOfDocs() {
	c.t.Helper()
	c.forEachObject(client.SessionOptions{}, numbered("docs/", 12, ""), func(s *client.Session, n foci.Name, _ string) error {
		delete(c.objects, n.String())
		_, err := s.Remove(c.t.Context(), n)
		return err
	})
}

// checkWithoutGroup2 stops the only node of group 2 and reads every object, which then needs group 1.
func (c *healingCluster) checkWithoutGroup2() {
	c.t.Helper()
	c.check(c.Stop(1))
	c.wantObjects(foci.Quorum, c.objects)
}

func (c *healingCluster) awaitHealing(what string, done func(*topology.HealingStatus) bool) (s *topology.HealingStatus) {
	c.t.Helper()
	clitest.Until(c.t, what, func() error {
		s = new(topology.HealingStatus)
		status, out, errs := c.try("healing --json", "")
		if status != command.StatusDone || json.Unmarshal([]byte(out), s) != nil || !done(s) {
			return errors.New(out + errs)
		}
		return nil
	})
	return s
}

// awaitVacant waits until healing has moved all data away from n1.
func (c *healingCluster) awaitVacant(cause healing.Cause) *topology.HealingStatus {
	c.t.Helper()
	return c.awaitHealing("the backend to become vacant", func(s *topology.HealingStatus) bool {
		return slices.ContainsFunc(s.Backends, func(b topology.HealingBackend) bool {
			return b.Node == "n1" && b.State == topology.BackendVacant && b.Cause == string(cause)
		})
	})
}

func hasAction(s *topology.HealingStatus, text string) bool {
	return slices.ContainsFunc(s.Actions, func(a topology.HealingAction) bool { return strings.Contains(a.What, text) })
}

// awaitRemedy waits for a finding whose remedy contains the advice, and returns the command that follows the advice.
func (c *healingCluster) awaitRemedy(kind doctor.Kind, advice string) (line string) {
	c.t.Helper()
	awaitFindings(c.t, "the advice to "+advice, func(found []doctor.Finding) bool {
		i := slices.IndexFunc(found, func(f doctor.Finding) bool { return f.Kind == kind && strings.Contains(f.Remedy, advice) })
		if i >= 0 {
			line = advisedCommand(&found[i], advice)
		}
		return i >= 0
	}, "-R", c.Addrs[0])
	return line
}

// eventually repeats a command line until it succeeds, because a node may not have the newest layout yet.
func (c *healingCluster) eventually(line string) (out string) {
	c.t.Helper()
	clitest.Until(c.t, "foci "+line+" to succeed", func() error {
		status, stdout, errs := c.try(line, "")
		if out = stdout; status != command.StatusDone {
			return errors.New(out + errs)
		}
		return nil
	})
	return out
}

// checkProduct runs the tasks that need every backend or every storage node.
func (c *healingCluster) checkProduct() {
	c.t.Helper()
	for _, line := range []string{
		"node can-stop n2", "repair run --wait", "scrub --wait", "gc", "bucket create later",
		"bucket create sealed --encrypt", "bucket create locked --object-lock", "bucket set docs --versions 3 --yes",
		"backups create --plain " + filepath.Join(c.t.TempDir(), "backup"),
	} {
		c.eventually(line)
	}
	c.put("later/new", "every group accepts writes")
	c.put("docs/new", "the change feed reports this object")
	clitest.Until(c.t, "the change feed to report the new object", func() error {
		batch, err := c.feed.Next(c.t.Context())
		if err == nil && !slices.ContainsFunc(batch.Changes, func(change client.Change) bool { return change.Key == "new" }) {
			err = fmt.Errorf("the batch is %+v", batch)
		}
		return err
	})
}

const (
	removeVacantAdvice = "to do without the disk, run foci disk remove"
	refillVacantAdvice = "if a blank disk is mounted, run foci disk refill"
	removeDeadAdvice   = "gone for good, run foci node remove"
)

func TestHealingRebuildsAFailedDisk(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newHealingCluster(t, 4, 0)
		c.foci("bucket create coded --erasure 2+1 --erasure-min-size 16KiB --yes")
		c.fill("coded", 20<<10)
		c.isDead.Store(true)
		c.awaitRemedy(doctor.FailedDisk, "healing rebuilds the data on other disks")

		c.foci("healing set --disk-delay 1s")
		if s := c.awaitVacant(healing.DiskFailed); !hasAction(s, "backend "+c.backend(0)+" of node n1 has failed: rebuilding") {
			t.Errorf("the actions are %+v, want a rebuild", s.Actions)
		}
		for _, line := range []string{"healing", "layout show", "backend ls"} {
			c.awaitOutput(line, "vacant")
		}
		clitest.Until(t, "n1 to be ready", func() error {
			if why := c.Nodes[0].Unready(); why != "" {
				return errors.New(why)
			}
			return nil
		})
		c.eventually("bucket check coded")
		c.checkProduct()

		c.foci(c.awaitRemedy(doctor.HealingWaits, removeVacantAdvice) + " --yes")
		awaitFindings(t, "the finding to go away", noFindings, "-R", c.Addrs[0])
		c.checkWithoutGroup2()
	})
}

// TestVacantBackendIsRefilledAsAdvised gives a vacant backend an empty directory, which the node cannot recognize as a new disk.
func TestVacantBackendIsRefilledAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newHealingCluster(t, 4, 0)
		c.foci("healing set --disk-delay 1s")
		c.restartAfter(0, func(dir string) error { return errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)) })
		c.foci(c.awaitRemedy(doctor.HealingWaits, refillVacantAdvice) + " --yes --wait")
		awaitFindings(t, "the finding to go away", noFindings, "-R", c.Addrs[0])
		if c.Nodes[0].Status().Backends[0].Objects == 0 {
			t.Error("the backend has got no objects back")
		}
		c.checkWithoutGroup2()
	})
}

func (c *healingCluster) awaitOutput(line, want string) {
	c.t.Helper()
	clitest.Until(c.t, "foci "+line+" to print "+want, func() error {
		if _, out, errs := c.try(line, ""); !strings.Contains(out, want) {
			return errors.New(out + errs)
		}
		return nil
	})
}

// TestHealingTakesANodeBack deletes objects while a node is down, and lets the node return after their tombstones are gone.
func TestHealingTakesANodeBack(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newHealingCluster(t, 4, 7*time.Second)
		c.check(c.Stop(0))
		c.removeHalfOfDocs()
		c.foci("healing set --node-delay 1s --disk-delay 1s")
		c.awaitVacant(healing.NodeDown)
		c.awaitHealing("another keeper", func(s *topology.HealingStatus) bool { return hasAction(s, "the keeper n1 is down") })
		c.foci("healing set --node-delay 1h")
		c.objects["docs/filler"] = strings.Repeat("x", healingSegment)
		clitest.Until(t, "the tombstones to be destroyed", func() error {
			// A tombstone stays while the log has the deleted content, and compaction skips the newest segment.
			c.put("docs/filler", c.objects["docs/filler"])
			c.try("compact --wait", "")
			for _, n := range c.Nodes[1:] {
				if b := n.Status().Backends[0]; b.AllSum == "" || b.AllSum != b.LiveSum {
					return fmt.Errorf("group %d has tombstones", b.Group)
				}
			}
			return nil
		})

		c.check(c.Start(0))
		c.awaitHealing("the node to be taken back", func(s *topology.HealingStatus) bool { return hasAction(s, "taking it back") && len(s.Backends) == 0 })
		c.eventually("repair run --wait")
		if got := strings.Count(c.foci("ls --read all --json docs/"), "\n"); got != len(c.objects) {
			t.Errorf("the bucket lists %d objects, want %d", got, len(c.objects))
		}
		if c.Nodes[0].Status().Backends[0].Objects == 0 {
			t.Error("the node has got no objects back")
		}
		c.checkWithoutGroup2()
	})
}

// TestHealingWaitsForMaintenance also checks that the cluster works while a node stays down.
func TestHealingWaitsForMaintenance(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newHealingCluster(t, 4, 0)
		c.foci("maintenance start n1 --for 1h")
		c.check(c.Stop(0))
		c.foci("healing set --node-delay 1s")
		c.awaitRemedy(doctor.HealingWaits, "run foci maintenance end")
		c.awaitOutput("node ls", "maintenance, down")
		c.awaitOutput("layout show", "in maintenance")

		c.foci("healing off")
		c.foci("maintenance start --for 1h")
		if out := c.foci("maintenance end n1"); !strings.Contains(out, "the cluster is in maintenance") {
			t.Errorf("foci maintenance end n1 printed %q, want the cluster's maintenance", out)
		}
		c.foci("maintenance end")
		turnOn := c.awaitRemedy(doctor.HealingWaits, "turn it on with foci healing on")
		c.foci("maintenance start n1 --for 1h")
		c.foci(turnOn)
		s := c.awaitHealing("a wait for the maintenance", func(s *topology.HealingStatus) bool {
			return s.Decider != "" && len(s.Waits) == 1 && s.Waits[0].Reason == string(healing.InMaintenance)
		})
		if hasAction(s, "n1") || len(s.Maintenance) != 1 || s.Maintenance[0].Node != "n1" {
			t.Fatalf("the status is %+v, want no action for n1 and the maintenance of n1", s)
		}

		c.foci("maintenance start n1 --for 200ms")
		if s := c.awaitVacant(healing.NodeDown); !hasAction(s, "the maintenance of node n1 has expired") {
			t.Errorf("the actions are %+v, want the expiry", s.Actions)
		}
		c.foci("healing set --node-delay 1h")
		c.checkProduct()
		c.foci(c.awaitRemedy(doctor.Silent, removeDeadAdvice) + " --yes --wait")
		awaitFindings(t, "the finding to go away", noFindings, "-R", c.Addrs[0])
	})
}

func TestHealingRetiresAFailingDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newHealingCluster(t, 4, 0)
		c.rejectsWrites.Store(true)
		c.awaitOutput("healing", "keeps producing errors")
		c.foci("healing set --disk-delay 1s")
		if s := c.awaitVacant(healing.DiskFailing); !s.Backends[0].Retired {
			t.Errorf("the backend is %+v, want it retired", s.Backends[0])
		}
		c.checkWithoutGroup2()
	})
}

func TestHealingWaitsForAnotherDisk(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newHealingCluster(t, 3, 0)
		c.foci("healing set --disk-delay 1s")
		c.isDead.Store(true)
		add := c.awaitRemedy(doctor.HealingWaits, "add a disk to group 1 with foci disk add")
		c.foci(strings.NewReplacer("NODE", "n1", "DIR", "new-disk").Replace(add))
		c.awaitVacant(healing.DiskFailed)
		c.checkWithoutGroup2()
	})
}

func TestHealingRefusesBadSettings(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &faultyCluster{t: t, Cluster: clitest.StartNodes(t, 1, nil)}
		for line, want := range map[string]string{
			"healing set":                      "nothing to set",
			"healing set --disk-delay 0s":      "the disk delay is 0s",
			"healing set --node-delay 1000h":   "the node delay is 1000h",
			"healing set --margin 100":         "the margin is 100%",
			"healing pause":                    "pause",
			"maintenance start":                "--for",
			"maintenance start --for 1000h":    "at most 720h",
			"maintenance start other --for 1h": "not in the layout",
		} {
			c.refuses(line, want)
		}
		if got, want := c.foci("healing set --margin 20"), "healing is on: disk delay 10m0s, node delay 1h0m0s, margin 20%\n"; got != want {
			t.Errorf("foci healing set printed %q, want %q", got, want)
		}
	})
}
