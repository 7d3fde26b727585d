package clustercmd_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// mountedCluster is a cluster whose third node keeps its backend on a mounted disk. It needs a private mount namespace.
type mountedCluster struct {
	faultyCluster
	point    string    // point is the mount point of the disk.
	dir      string    // dir is the backend's directory.
	created  time.Time // created is the modification time of the empty mount point.
	id       foci.BackendID
	indexDir string // indexDir is the third node's IndexDir at its next start.
	written  int    // written counts the objects of [mountedCluster.write].

	isAutomatic bool // isAutomatic selects automatic placement, with the layout of [swapHalves].
}

// newMountedCluster creates the mount point. The backend's directory is the given path below the mount point.
func newMountedCluster(t *testing.T, below string) *mountedCluster {
	c := &mountedCluster{faultyCluster: faultyCluster{t: t}, point: t.TempDir()}
	c.dir = filepath.Join(c.point, below)
	c.created = time.Unix(1e9, 0)
	c.check(os.Chtimes(c.point, c.created, c.created))
	t.Cleanup(func() { _ = unix.Unmount(c.point, unix.MNT_DETACH) }) // The test may have unmounted the disk.
	return c
}

// start starts the nodes, and stores some objects on each of them.
func (c *mountedCluster) start() {
	var disks [][]int64
	groups := 3
	if c.isAutomatic {
		groups, disks = 0, [][]int64{{1 << 30}, {1 << 30}, {0}}
	}
	c.Cluster = testcluster.Start(c.t, testcluster.Config{Tables: testcluster.Nodes(3), Groups: groups, Disks: disks, Change: func(i int, cfg *node.Config) {
		cfg.CompareEvery = -1
		if i == 0 && c.isAutomatic {
			swapHalves(cfg.Layout)
		}
		if !c.isAutomatic {
			useFewPoints(cfg.Layout)
		}
		if i == 2 {
			cfg.FS, cfg.Backends, cfg.IndexDir = vfs.OS(), []node.Backend{{Dir: c.dir}}, c.indexDir
			cfg.HungAfter, cfg.SegmentBytes = 5*time.Second, 4<<10
			// The guard takes a directory deep in a tmpfs for an unmounted disk, but here the tmpfs stands for the disk.
			cfg.Guard.AllowsSystemDisk = c.dir != c.point && filepath.Dir(c.dir) != c.point
		}
	}})
	c.t.Cleanup(func() { _ = c.Close() }) // A failed disk cannot be closed cleanly.
	c.id = c.Layout.Backends[2].ID
	c.foci("bucket create docs")
	c.write(foci.All)
}

// write stores a few objects, each of which fills a segment.
func (c *mountedCluster) write(ack foci.Level) {
	c.t.Helper()
	const objects = 8
	c.putObjects(ack, segmentObjects(c.written, c.written+objects))
	c.written += objects
}

// segmentObjects returns the objects of [mountedCluster.write] whose numbers are at least first and below end.
func segmentObjects(first, end int) map[string]string {
	objects := map[string]string{}
	for i := first; i < end; i++ {
		objects[fmt.Sprint("docs/", i)] = strings.Repeat(fmt.Sprint(i, " "), 4<<10)
	}
	return objects
}

// newDisk mounts a blank file system at a path that no node uses, and returns the path.
func (c *mountedCluster) newDisk() string {
	disk := c.t.TempDir()
	c.check(unix.Mount("tmpfs", disk, "tmpfs", 0, "size=1g"))
	c.t.Cleanup(func() { _ = unix.Unmount(disk, unix.MNT_DETACH) })
	return disk
}

// insert makes a disk, or a directory, appear at the mount point.
func (c *mountedCluster) insert(disk string) {
	c.t.Helper()
	c.check(unix.Mount(disk, c.point, "", unix.MS_BIND, ""))
}

// pull unmounts the disk lazily.
func (c *mountedCluster) pull() {
	c.t.Helper()
	c.check(unix.Unmount(c.point, unix.MNT_DETACH))
}

// run runs a program that the machine may lack or forbid.
func (c *mountedCluster) run(name string, args ...string) {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		c.t.Skipf("needs ext4 on a loop device: %s: %v: %s", name, err, out)
	}
}

func (c *mountedCluster) restart(whileDown func()) {
	c.t.Helper()
	c.check(c.Stop(2))
	whileDown()
	c.check(c.Start(2))
}

func (c *mountedCluster) report() report.BackendReport {
	all := c.Nodes[2].Status().Backends
	if i := slices.IndexFunc(all, func(b report.BackendReport) bool { return b.ID == c.id }); i >= 0 {
		return all[i]
	}
	return report.BackendReport{NotReady: "not reported"}
}

// awaitDisk waits until the backend reports a state, with a reason that contains the given text.
func (c *mountedCluster) awaitDisk(state, reason string) {
	c.t.Helper()
	clitest.Until(c.t, "the disk to be "+state, func() error {
		if b := c.report(); b.Disk != state || !strings.Contains(b.NotReady, reason) {
			return fmt.Errorf("the disk is %q: %s", b.Disk, b.NotReady)
		}
		return nil
	})
}

// birth returns the disk generation that the layout names for the backend.
func (c *mountedCluster) birth() foci.Birth {
	if b := c.Nodes[2].Layout().Backend(c.id); b != nil {
		return b.Birth
	}
	return foci.Birth{}
}

// awaitServed waits until the backend serves at least the given number of objects, and no data is moving.
func (c *mountedCluster) awaitServed(objects int) {
	c.t.Helper()
	clitest.Until(c.t, "the backend to be served", func() error {
		b := c.report()
		if moves := c.Nodes[2].Layout().Moves; b.NotReady != "" || len(moves) > 0 || b.Objects < uint64(objects) {
			return fmt.Errorf("with %d moves, the backend has %d objects: %s", len(moves), b.Objects, b.NotReady)
		}
		return nil
	})
}

// checkObjects reads every object from all groups.
func (c *mountedCluster) checkObjects() {
	c.t.Helper()
	c.wantObjects(foci.All, segmentObjects(0, c.written))
}

// checkUntouched fails if anything was ever created in the mount point, which must be unmounted.
func (c *mountedCluster) checkUntouched() {
	c.t.Helper()
	info, err := os.Stat(c.point)
	c.check(err)
	if names, _ := os.ReadDir(c.point); len(names) > 0 || !info.ModTime().Equal(c.created) {
		c.t.Fatalf("the mount point was changed at %v, and holds %v", info.ModTime(), names)
	}
}

// awaitClosed waits until this process has no open file on a disk.
func (c *mountedCluster) awaitClosed(disk string) {
	c.t.Helper()
	var root unix.Stat_t
	c.check(unix.Stat(disk, &root))
	clitest.Until(c.t, "the disk's files to be closed", func() error {
		links, _ := filepath.Glob("/proc/self/fd/*")
		for _, link := range links {
			var file unix.Stat_t
			if unix.Stat(link, &file) == nil && file.Dev == root.Dev {
				target, _ := os.Readlink(link)
				return fmt.Errorf("%s is open", target)
			}
		}
		return nil
	})
}
