//go:build linux

package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"

	"github.com/foci-store/foci/csi/internal/mounter"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// addSubPath mounts a path of a pod's volume as the kubelet does for a container's subPath, and returns the mount point.
func addSubPath(t *testing.T, target, path string) string {
	t.Helper()
	source := filepath.Join(target, path)
	dir := filepath.Join(target, "../../../../volume-subpaths/pv", rand.Text(), "0")
	info, err := os.Stat(source)
	must(t, errors.Join(err, os.MkdirAll(filepath.Dir(dir), 0o750)))
	if info.IsDir() {
		must(t, os.Mkdir(dir, 0o750))
	} else {
		must(t, os.WriteFile(dir, nil, 0o640))
	}
	must(t, unix.Mount(source, dir, "", unix.MS_BIND, ""))
	t.Cleanup(func() {
		for mountsAt(t, dir) > 0 {
			must(t, mounter.Detach(dir))
		}
	})
	return dir
}

func mountsAt(t *testing.T, dir string) (count int) {
	t.Helper()
	table, err := mounter.ReadTable()
	must(t, err)
	for _, m := range table {
		if m.Mountpoint == dir {
			count++
		}
	}
	return count
}

// watchForOwnDisk fails the test if one of the paths ever leads to the node's own disk before the function that it returns is called.
func watchForOwnDisk(t *testing.T, n *kubeNode, paths ...string) (stop func()) {
	var own unix.Statx_t
	must(t, unix.Statx(unix.AT_FDCWD, n.path("kubelet"), 0, 0, &own))
	var stopped atomic.Bool
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for !stopped.Load() {
			for _, path := range paths {
				var st unix.Statx_t
				err := unix.Statx(unix.AT_FDCWD, path, unix.AT_STATX_DONT_SYNC, 0, &st)
				if errors.Is(err, unix.ENOENT) || err == nil && st.Dev_major == own.Dev_major && st.Dev_minor == own.Dev_minor {
					t.Errorf("a container could start on the node's own disk at %s (%v)", path, err)
					return
				}
			}
			_ = unix.Nanosleep(&unix.Timespec{Nsec: 200_000}, nil) // The pause only saves CPU time.
		}
	})
	stop = func() {
		stopped.Store(true)
		watcher.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// awaitRepair waits until a pod's mount is alive, without a request to the driver.
func awaitRepair(t *testing.T, target string) {
	t.Helper()
	testwait.Until(t, patience, "the mount is replaced", func() error { return unix.Statfs(target, new(unix.Statfs_t)) })
}

// killMount kills a volume's mount process, and returns when the process has lost its connection.
func (x *fixture) killMount(t *testing.T, id, target string) {
	t.Helper()
	old, err := unix.Open(target, unix.O_PATH|unix.O_CLOEXEC, 0)
	must(t, err)
	defer unix.Close(old)
	must(t, unix.Kill(x.mountPID(t, id), unix.SIGKILL))
	testwait.True(t, patience, "the mount is dead", func() bool { return mounter.IsDead(unix.Fstatfs(old, new(unix.Statfs_t))) })
}

func awaitUnstaged(t *testing.T, a *attachment) {
	t.Helper()
	testwait.True(t, patience, "the dead staging mount is removed", func() bool { return mountsAt(t, a.stage.StagingTargetPath) == 0 })
	must(t, os.MkdirAll(a.stage.StagingTargetPath, 0o750)) // This is a restarted kubelet's first step.
}

func (n *kubeNode) restartDriver(t *testing.T) {
	n.driver.start(t)
	awaitDriver(t, func() error { return errorOf(n.NodeGetInfo(t.Context(), &csi.NodeGetInfoRequest{})) })
}

func testDeadMountsAreReplaced(t *testing.T, x *fixture, a, _ *kubeNode) {
	id, data := x.create(t, quickRecovery()), []byte("durable")
	at, writer := a.mount(t, id, capability())
	reader := at.addPod(t, true)
	must(t, errors.Join(os.Mkdir(writer+"/dir", 0o755), os.Mkdir(writer+"/link", 0o755), os.WriteFile(writer+"/dir/file", data, 0o644)))
	subDir, twin, subFile := addSubPath(t, writer, "dir"), addSubPath(t, writer, "dir"), addSubPath(t, writer, "dir/file")
	readerSubDir, link := addSubPath(t, reader, "dir"), addSubPath(t, writer, "link")
	must(t, errors.Join(os.Remove(writer+"/link"), os.Symlink(a.path("state"), writer+"/link"), os.WriteFile(writer+"/sync", data, 0o644)))
	all := []string{writer, reader, subDir, twin, subFile, readerSubDir, link}
	defer watchForOwnDisk(t, a, all...)()

	for range 2 { // The second repair finds two mounts at each path.
		x.killMount(t, id, writer)
		awaitRepair(t, writer)
		awaitRepair(t, reader)
		for _, path := range []string{writer + "/dir/file", reader + "/dir/file", subDir + "/file", twin + "/file", subFile, readerSubDir + "/file"} {
			wantContent(t, path, data)
		}
		for _, dir := range []string{reader, reader + "/dir", readerSubDir} {
			if err := os.Mkdir(dir+"/new", 0o755); !errors.Is(err, unix.EROFS) {
				t.Errorf("writing to the read-only %s: %v", dir, err)
			}
		}
		if err := mounter.Probe(link); !mounter.IsDead(err) {
			t.Errorf("the repair has followed a link: %v", err)
		}
		for _, dir := range all {
			if count := mountsAt(t, dir); count > 2 {
				t.Errorf("%s has %d mounts", dir, count)
			}
		}
	}
	must(t, os.WriteFile(subDir+"/after", data, 0o644))
	wantContent(t, reader+"/dir/after", data)
}

// testDeletedSubPaths has subPath mounts that Linux refuses to cover: a replaced file, and a directory whose lookup has
// failed in the dead mount.
func testDeletedSubPaths(t *testing.T, x *fixture, a, _ *kubeNode) {
	id, data := x.create(t, quickRecovery()), []byte("durable")
	at, writer := a.mount(t, id, capability("attr_timeout=1h"))
	reader := at.addPod(t, true)
	must(t, errors.Join(os.Mkdir(writer+"/dir", 0o755), os.WriteFile(writer+"/file", nil, 0o644), os.WriteFile(writer+"/new", data, 0o644)))
	subFile, subDir := addSubPath(t, writer, "file"), addSubPath(t, reader, "dir")
	must(t, errors.Join(os.Rename(writer+"/new", writer+"/file"), os.WriteFile(writer+"/dir/file", data, 0o644)))
	defer watchForOwnDisk(t, a, writer, reader, subFile, subDir)()

	must(t, a.driver.stop(unix.SIGTERM))
	x.killMount(t, id, writer)
	if err := os.Mkdir(writer+"/dir", 0o755); err == nil { // Mkdir looks the name up again, even if it is cached.
		t.Error("the dead mount has created a directory")
	}
	a.restartDriver(t)
	awaitRepair(t, writer)
	awaitRepair(t, reader)
	wantContent(t, reader+"/file", data)
	if !canMountBeneath(t) { // The subPath mounts stay dead for five minutes.
		return
	}
	wantContent(t, subFile, data)
	wantContent(t, subDir+"/file", data)
	if err := os.Mkdir(subDir+"/new", 0o755); !errors.Is(err, unix.EROFS) {
		t.Errorf("writing to the read-only subPath: %v", err)
	}
	if file, dir := mountsAt(t, subFile), mountsAt(t, subDir); file != 1 || dir != 1 {
		t.Errorf("the file has %d mounts and the directory has %d, want 1 each", file, dir)
	}
}

// canMountBeneath reports whether the kernel is Linux 6.5 or later.
func canMountBeneath(t *testing.T) bool {
	var name unix.Utsname
	var major, minor int
	must(t, unix.Uname(&name))
	must(t, errorOf(fmt.Sscanf(unix.ByteSliceToString(name.Release[:]), "%d.%d", &major, &minor)))
	return major > 6 || major == 6 && minor >= 5
}

// testReadOnlyFollower has the mount that a container gets for readOnly with mountPropagation: HostToContainer.
func testReadOnlyFollower(t *testing.T, x *fixture, a, _ *kubeNode) {
	id := x.create(t, quickRecovery())
	_, target := a.mount(t, id, capability())
	follower := a.path("container")
	must(t, errors.Join(os.Mkdir(follower, 0o750), unix.Mount(target, follower, "", unix.MS_BIND, "")))
	t.Cleanup(func() {
		for mountsAt(t, follower) > 0 {
			must(t, mounter.Detach(follower))
		}
	})
	must(t, errors.Join(unix.Mount("", follower, "", unix.MS_SLAVE, ""), unix.Mount("", follower, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, "")))

	x.killMount(t, id, target)
	testwait.True(t, patience, "the repair is refused", func() bool {
		if os.Mkdir(follower+"/new", 0o755) == nil {
			t.Fatal("the repair has made the read-only mount writable")
		}
		log, err := os.ReadFile(x.log.Name())
		must(t, err)
		return strings.Contains(string(log), "a new mount would be writable")
	})
	must(t, mounter.Detach(follower))
	awaitRepair(t, target)
}

func testMounterIsKilled(t *testing.T, x *fixture, a, _ *kubeNode) {
	id, data := x.create(t, quickRecovery()), []byte("durable")
	at, dir := a.mount(t, id, capability())
	leaving := at.addPod(t, false)
	must(t, os.WriteFile(dir+"/file", data, 0o644))
	defer watchForOwnDisk(t, a, dir)()
	problems := func() []*csi.VolumeHealth_VolumeHealthEntry {
		r, err := a.NodeGetVolumeHealth(t.Context(), &csi.NodeGetVolumeHealthRequest{VolumeId: id})
		must(t, err)
		return r.VolumeHealth.HealthStatuses
	}
	_ = a.driver.stop(unix.SIGKILL) // The errors name the signal.
	_ = a.mounter.stop(unix.SIGKILL)
	x.killMount(t, id, dir)
	a.restartDriver(t)
	awaitUnstaged(t, at)

	if found := problems(); len(found) != 1 || found[0].Reason != "MountProcessDied" {
		t.Errorf("the health of a dead mount is %v", found)
	}
	wantCode(t, "the statistics of a dead mount", errorOf(a.NodeGetVolumeStats(t.Context(), &csi.NodeGetVolumeStatsRequest{VolumeId: id, VolumePath: dir})), codes.Internal)
	wantCode(t, "publishing again without the mount service", at.publish(dir, false), codes.Unavailable)
	must(t, at.unpublish(leaving))

	a.mounter.start(t)
	awaitRepair(t, dir)
	wantContent(t, dir+"/file", data)
	if found := problems(); len(found) != 0 {
		t.Errorf("the health after the repair is %v", found)
	}
	if requests, err := os.ReadDir(a.path("state", publishedDir)); len(requests) != 1 {
		t.Errorf("one pod has the recorded requests %v (%v)", requests, err)
	}
}
