package clustercmd_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// awaitWait waits until healing has a wait for n1 with the given reason and text.
func (c *healingCluster) awaitWait(reason healing.Reason, text string) *topology.HealingStatus {
	c.t.Helper()
	return c.awaitHealing("healing to wait: "+text, func(s *topology.HealingStatus) bool {
		return slices.ContainsFunc(s.Waits, func(w topology.HealingWait) bool {
			return w.Node == "n1" && w.Reason == string(reason) && strings.Contains(w.Why, text)
		})
	})
}

// newStuckCluster makes the writes to the own directory of n1 fail, or hang if the error is nil. It returns when healing
// has rebuilt the node's data and replaced the node as a keeper.
func newStuckCluster(t *testing.T, failure error) (c *healingCluster, repair func()) {
	var isBroken atomic.Bool
	repaired := make(chan struct{})
	c = newHealingCluster(t, 4, 0, func(cfg *node.Config) {
		cfg.HungAfter = 2 * time.Second
		cfg.FS = vfs.WithErrors(cfg.FS, func(op vfs.Op) error {
			if !isBroken.Load() || strings.Contains(op.Path, backendDirName) || op.Kind.ReadOrWrite() != errorfs.OpIsWrite {
				return nil
			}
			if failure == nil {
				<-repaired
			}
			return failure
		})
	})
	repair = sync.OnceFunc(func() {
		isBroken.Store(false)
		close(repaired)
	})
	t.Cleanup(repair)
	isBroken.Store(true)
	if failure == nil {
		c.awaitRemedy(doctor.FailedDisk, "healing rebuilds the data on other disks")
	}
	c.eventually("healing set --node-delay 2h") // The node cannot save this layout.
	c.awaitWait(healing.Delay, "node n1 is stuck")
	c.eventually("healing set --node-delay 1s")
	c.awaitVacant(healing.NodeDown)
	c.awaitHealing("another keeper", func(s *topology.HealingStatus) bool { return hasAction(s, "the keeper n1 is stuck") })
	c.eventually("healing set --node-delay 1h")
	return c, repair
}

// checkReturn changes the objects that n1 still has, repairs n1, and checks that the node returns without its old data.
func (c *healingCluster) checkReturn(repair func()) {
	c.t.Helper()
	c.wantObjects(foci.All, c.objects)
	c.fill("docs", 100)
	c.removeHalfOfDocs()
	repair()
	c.eventually("healing set --disk-delay 1s")
	c.awaitHealing("the node to be taken back", func(s *topology.HealingStatus) bool { return hasAction(s, "taking it back") && len(s.Backends) == 0 })
	c.foci("healing set --disk-delay 1h")
	awaitFindings(c.t, "the findings to go away", noFindings, "-R", c.Addrs[0])
	if got := strings.Count(c.foci("ls --read all --json docs/"), "\n"); got != len(c.objects) {
		c.t.Errorf("the bucket lists %d objects, want %d", got, len(c.objects))
	}
	c.checkWithoutGroup2()
}

func TestStuckNodeIsRebuiltAndReturns(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	for name, failure := range map[string]error{"hung": nil, "full": syscall.ENOSPC} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				c, repair := newStuckCluster(t, failure)
				c.checkReturn(repair)
			})
		})
	}
}

func TestStuckNodeIsRemovedAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, _ := newStuckCluster(t, nil)
		awaitFindings(t, "the keepers to be reported as working", func(found []doctor.Finding) bool {
			return !slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Thing == "keepers" })
		}, "-R", c.Addrs[0])
		c.checkProduct()
		c.foci(c.awaitRemedy(doctor.FailedDisk, removeDeadAdvice) + " --yes --wait")
		awaitFindings(t, "the findings to go away", noFindings, "-R", c.Addrs[0])
	})
}

// TestStalledRecoveryIsRebuilt blocks the rebuild of an index, on a node that does not consider the disk hung.
func TestStalledRecoveryIsRebuilt(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		lengthNote := filepath.Join("segments", "end") // A recovery recreates this file after it has replayed the log.
		var isBlocked atomic.Bool
		released := make(chan struct{})
		c := newHealingCluster(t, 4, 0, func(cfg *node.Config) {
			cfg.HungAfter, cfg.SlowOpenWait = time.Hour, time.Millisecond
			cfg.FS = vfs.WithErrors(cfg.FS, func(op vfs.Op) error {
				if isBlocked.Load() && strings.Contains(op.Path, lengthNote) && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
					<-released
				}
				return nil
			})
		})
		t.Cleanup(func() { close(released) })
		c.restartAfter(0, func(dir string) error {
			isBlocked.Store(true)
			return errors.Join(os.RemoveAll(filepath.Join(dir, "index")), os.Remove(filepath.Join(dir, lengthNote)))
		})
		c.awaitWait(healing.InRecovery, "while the recovery makes progress")
		c.eventually("healing set --node-delay 1s --disk-delay 1s")
		if s := c.awaitVacant(healing.DiskFailed); !hasAction(s, "makes no progress") {
			t.Errorf("the actions are %+v, want the rebuild of a stalled backend", s.Actions)
		}
	})
}

func TestHealingWaitsForAClockAndAKey(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var skew atomic.Int64
		lacksKey := false
		c := newHealingCluster(t, 4, 0, func(cfg *node.Config) {
			cfg.Now = func() int64 { return time.Now().UnixNano() + skew.Load() }
			if lacksKey {
				cfg.MasterKeys = nil
			}
		})
		c.foci("bucket create sealed --encrypt")
		isIdle := func(s *topology.HealingStatus) bool { return s.Decider != "" && len(s.Waits)+len(s.Actions) == 0 }

		skew.Store(int64(-time.Hour))
		c.awaitWait(healing.OutOfQuorum, "has a wrong clock")
		skew.Store(0)
		c.awaitHealing("the clock's wait to end", isIdle)

		lacksKey = true
		c.restartAfter(0, func(string) error { return nil })
		c.awaitWait(healing.OutOfQuorum, "lacks a master key")
		lacksKey = false
		c.restartAfter(0, func(string) error { return nil })
		c.awaitHealing("the key's wait to end", isIdle)
	})
}
