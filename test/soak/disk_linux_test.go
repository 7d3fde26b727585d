package soak

import (
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci"
)

const (
	// shutdownRequest is EXT4_IOC_SHUTDOWN. With noLogFlush, ext4 drops its unsynced changes and fails every later call.
	shutdownRequest = 0x8004587d
	noLogFlush      = 2
)

// disk is a mount point with ext4 on a loop device. The kernel frees the device when its last user has gone.
type disk struct {
	t     *testing.T
	name  string
	node  *node
	group foci.Group // group is 0 in an automatic cluster.
	size  string
	dir   string // dir is the mount point and the backend's directory.
	image string
	// hasRecovered reports that this image has been killed and reconnected.
	hasRecovered bool
}

func (d *disk) run(program string, args ...string) {
	d.t.Helper()
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		d.t.Fatalf("%s %v: %v\n%s", program, args, err, out)
	}
}

// requireLoopDevices skips the test unless it can mount a disk in dir.
func requireLoopDevices(t *testing.T, dir string) {
	script := `mkfs.ext4 -q "$0/probe.img" 8M && mkdir "$0/probe" && mount -o loop "$0/probe.img" "$0/probe" && umount "$0/probe"`
	if out, err := exec.Command("sh", "-c", script, dir).CombinedOutput(); err != nil {
		t.Skipf("this test needs mkfs.ext4 and loop devices: %v: %s", err, out)
	}
}

// mountBlank discards the old disk, which must be unmounted, and mounts a new disk.
func (d *disk) mountBlank() {
	d.t.Helper()
	must(d.t, os.RemoveAll(d.image))
	d.hasRecovered = false
	d.run("mkfs.ext4", "-q", "-b", "4096", "-N", "8192", "-J", "size=4", d.image, d.size)
	d.mount()
}

func (d *disk) mount() {
	d.t.Helper()
	d.run("mount", "-o", "loop,discard", d.image, d.dir)
}

// unmount leaves the mount point empty, even if the node has files open.
func (d *disk) unmount() {
	d.t.Helper()
	must(d.t, unix.Unmount(d.dir, unix.MNT_DETACH))
}

// kill makes every call on the disk fail with an I/O error.
func (d *disk) kill() {
	d.t.Helper()
	f, err := os.Open(d.dir)
	must(d.t, err)
	defer f.Close()
	must(d.t, unix.IoctlSetPointerInt(int(f.Fd()), shutdownRequest, noLogFlush))
}

// reconnect mounts a killed and unmounted disk as a new device. The disk has lost its unsynced changes.
func (d *disk) reconnect() {
	d.t.Helper()
	d.run("cp", "--sparse=always", d.image, d.image+".new")
	must(d.t, os.Rename(d.image+".new", d.image))
	d.hasRecovered = true
	d.mount()
}

// used returns the bytes in use at the mount point.
func (d *disk) used() (int64, error) {
	var s unix.Statfs_t
	err := unix.Statfs(d.dir, &s)
	return int64(s.Blocks-s.Bfree) * s.Bsize, err
}

// requireEmptyMountPoint checks that nothing has been written in place of an unmounted disk.
func (d *disk) requireEmptyMountPoint() {
	d.t.Helper()
	if entries, err := os.ReadDir(d.dir); err != nil || len(entries) > 0 {
		d.t.Fatalf("the mount point of the unmounted disk %s holds %v (%v)", d.name, entries, err)
	}
}
