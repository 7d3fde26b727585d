package clustercmd_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

// swapHalves makes the second and the third disk exchange their groups in one half of the ring. The extra backend of the
// third disk gets the ID thirdExtra.
func swapHalves(l *layout.Layout) {
	for i := 1; i <= 2; i++ {
		main := l.Backends[i]
		l.Backends = append(l.Backends, layout.Backend{
			ID: foci.BackendID{byte(i)}, Node: main.Node, Group: l.Backends[3-i].Group, Weight: main.Weight,
			Points: []layout.Point{1 << 63}, DiskFields: layout.DiskFields{Disk: main.ID},
		})
	}
}

var thirdExtra = foci.BackendID{2}

// withExtra runs a test on an automatic cluster whose mounted disk has two backends.
func withExtra(t *testing.T, test func(t *testing.T, c *mountedCluster, disk string)) {
	t.Parallel()
	if !process.InPrivateMounts(t) {
		return
	}
	bubble.Test(t, func(t *testing.T) {
		c := newMountedCluster(t, "foci")
		c.isAutomatic = true
		disk := c.newDisk()
		c.insert(disk)
		c.start()
		c.awaitComplete()
		test(t, c, disk)
	})
}

// awaitAll waits until each backend of the third node reports a state.
func (c *mountedCluster) awaitAll(state string) {
	c.t.Helper()
	testwait.True(c.t, time.Minute, "all backends to be "+state, func() bool {
		return !slices.ContainsFunc(c.Nodes[2].Status().Backends, func(b report.BackendReport) bool { return b.Disk != state })
	})
}

// awaitComplete waits until the third node serves a copy of every object.
func (c *mountedCluster) awaitComplete() {
	c.t.Helper()
	clitest.Until(c.t, "the disk to be complete", func() error {
		objects := 0
		for _, b := range c.Nodes[2].Status().Backends {
			if b.NotReady != "" {
				return fmt.Errorf("%s: %s", b.Dir, b.NotReady)
			}
			objects += int(b.Objects)
		}
		if moves := c.Nodes[2].Layout().Moves; len(moves) > 0 || objects < c.written {
			return fmt.Errorf("with %d moves, the node has %d objects", len(moves), objects)
		}
		return nil
	})
}

func (c *mountedCluster) extraBirth() foci.Birth {
	return c.Nodes[2].Layout().Backend(thirdExtra).Birth
}

func TestWholeDiskIsReplaced(t *testing.T) {
	testmain.Slow(t)
	withExtra(t, func(t *testing.T, c *mountedCluster, first string) {
		c.pull()
		c.awaitAll(report.DiskMissing)
		c.awaitClosed(first)
		c.restart(func() {})
		c.refuses("backend refill --yes "+c.backend(2), "no file system is mounted")
		c.checkUntouched()

		c.insert(c.newDisk())
		c.awaitComplete()

		c.foci("healing off")
		for _, flags := range []string{"--merge", ""} {
			c.pull()
			c.insert(first)
			c.awaitAll(report.DiskForeign)
			c.foci("backend refill --yes --wait " + flags + " " + c.backend(2))
			c.awaitComplete()
			for _, dir := range []string{c.dir, datadir.ExtraDir(c.dir, thirdExtra)} {
				if aside, _ := filepath.Glob(dir + "/damaged-*"); (len(aside) == 1) != (flags == "") {
					t.Errorf("a refill with the flags %q has left %v in %s", flags, aside, dir)
				}
			}
			c.pull()
			c.insert(c.newDisk())
			c.awaitAll(report.DiskBlank)
			c.foci("backend refill --yes --wait " + c.backend(2))
			c.awaitComplete()
		}
		c.refuses("backend refill --yes "+c.backend(2), "needs no refill")
		c.checkObjects()
	})
}

func TestReplacedMachineRefillsExtraBackends(t *testing.T) {
	testmain.Slow(t)
	withExtra(t, func(t *testing.T, c *mountedCluster, _ string) {
		c.foci("healing off")
		c.restart(func() {
			c.check(os.RemoveAll(c.Dir(2)))
			c.pull()
			c.insert(c.newDisk())
		})
		testwait.True(t, time.Minute, "both refills", func() bool { return !c.birth().IsZero() && !c.extraBirth().IsZero() })
		c.awaitComplete()
		c.checkObjects()
	})
}

// The other nodes know of no record that the extra backend lacks, as if its latest records had not been reported yet.
func TestRollbackCoversTheWholeDisk(t *testing.T) {
	testmain.Slow(t)
	withExtra(t, func(t *testing.T, c *mountedCluster, _ string) {
		c.foci("healing off")
		old := t.TempDir()
		c.restart(func() { c.check(os.CopyFS(old, os.DirFS(c.dir))) })
		c.awaitComplete()
		c.write(foci.All)
		c.restart(func() {}) // A starting node reports the ends of its logs before it is ready.
		testwait.True(t, time.Minute, "the node to be ready", func() bool { return c.Nodes[2].Unready() == "" })
		c.restart(func() {
			c.check(os.RemoveAll(datadir.ExtraDir(old, thirdExtra)))
			c.check(os.CopyFS(datadir.ExtraDir(old, thirdExtra), os.DirFS(datadir.ExtraDir(c.dir, thirdExtra))))
			c.check(os.RemoveAll(c.dir))
			c.check(os.CopyFS(c.dir, os.DirFS(old)))
		})
		testwait.True(t, time.Minute, "both refills", func() bool { return !c.birth().IsZero() && !c.extraBirth().IsZero() })
		c.awaitComplete()
		c.checkObjects()
	})
}

func TestReturnedDiskIsErasedWithItsExtraBackends(t *testing.T) {
	testmain.Slow(t)
	withExtra(t, func(t *testing.T, c *mountedCluster, disk string) {
		c.pull()
		c.awaitAll(report.DiskMissing)
		_, err := c.Nodes[2].ChangeLayout(t.Context(), &layout.Change{AddBackends: []layout.Backend{{Node: c.Nodes[2].ID(), Dir: c.newDisk()}}}, true)
		c.check(err)
		c.foci("healing set --disk-delay 1s")
		testwait.True(t, time.Minute, "the data to be rebuilt", func() bool { return c.Nodes[2].Layout().IsVacant(c.id) })
		c.foci("healing off")
		c.insert(disk)
		c.awaitDisk(report.DiskKept, "healing is off")
		extra := datadir.ExtraDir(c.dir, thirdExtra)
		if len(segmentsIn(extra)) == 0 {
			t.Fatal("the extra backend was erased")
		}
		c.foci("backend refill --yes " + c.backend(2))
		if _, err := os.Stat(extra); !os.IsNotExist(err) {
			t.Errorf("the extra backend was not erased: %v", err)
		}
		c.awaitServed(0)

		// The disk is idle. Its replacement joins a group while it is open.
		c.foci("healing set --disk-delay 1h")
		c.pull()
		c.insert(c.newDisk())
		c.awaitDisk(report.DiskBlank, "")
		c.foci("healing on")
		c.awaitServed(1)
		c.awaitComplete()
		c.checkObjects()
	})
}
