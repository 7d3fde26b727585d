package fusefs_test

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/migrate/filesystems"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// snapshot takes a snapshot and returns its directory.
func (m *mounted) snapshot(t *testing.T, name string) string {
	t.Helper()
	_, err := m.volume.CreateSnapshot(t.Context(), name)
	must(t, err)
	return m.path(".snapshots/" + name)
}

func wantListing(t *testing.T, dir string, want ...string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	var got []string
	for _, e := range entries {
		got = append(got, e.Name())
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%s has %q, %v; want %q", dir, got, err, want)
	}
}

func tryOpen(path string, flags int) error {
	fd, err := unix.Open(path, flags|unix.O_CLOEXEC, 0o644)
	if err != nil {
		return err
	}
	return unix.Close(fd)
}

func TestRestoreFromSnapshotsDirectory(t *testing.T) {
	m := newCluster(t).mount()
	old := strings.Repeat("old ", 100_000)
	must(t, os.Mkdir(m.path("d"), 0o755))
	write(t, m.path("d/file"), old)
	must(t, os.Link(m.path("d/file"), m.path("d/hard")))
	must(t, os.Symlink("file", m.path("d/soft")))
	must(t, unix.Setxattr(m.path("d/file"), "user.color", []byte("red"), 0))
	wantListing(t, m.path(".snapshots"))
	first := m.snapshot(t, "first")
	write(t, m.path("d/file"), "new")
	second := m.snapshot(t, "second")

	wantListing(t, m.dir, "d")
	wantListing(t, m.path(".snapshots"), "first", "second")
	wantContent(t, second+"/d/file", "new")
	wantErrno(t, "below the root", tryOpen(m.path("d/.snapshots"), 0), syscall.ENOENT)
	wantErrno(t, "in a snapshot", tryOpen(second+"/.snapshots", 0), syscall.ENOENT)
	if a, b, live := stat(t, first+"/d/file").Ino, stat(t, second+"/d/file").Ino, stat(t, m.path("d/file")).Ino; a == b || a == live || b == live {
		t.Errorf("the versions of a file have the inode numbers %x, %x and %x", a, b, live)
	}
	if hole, err := open(t, first+"/d/file", os.O_RDONLY).Seek(0, unix.SEEK_HOLE); hole != int64(len(old)) {
		t.Errorf("the first hole is at %d, %v", hole, err)
	}

	must(t, os.RemoveAll(m.path("d")))
	run(t, exec.Command("cp", "-a", first+"/d", m.dir))
	wantContent(t, m.path("d/soft"), old)
	if size, err := unix.Getxattr(m.path("d/hard"), "user.color", nil); size != 3 || stat(t, m.path("d/hard")).Nlink != 2 {
		t.Errorf("the copy lacks the extended attribute or the hard link: %v", err)
	}
}

func TestSnapshotsRefuseChanges(t *testing.T) {
	t.Parallel()
	m := newCluster(t).mount()
	write(t, m.path("file"), "old")
	must(t, os.Mkdir(m.path("dir"), 0o755))
	s, top := m.snapshot(t, "s"), m.path(".snapshots")
	file := s + "/file"
	for what, err := range map[string]error{
		"open": tryOpen(file, unix.O_WRONLY), "O_TRUNC": tryOpen(file, unix.O_TRUNC), "create": tryOpen(s+"/new", unix.O_CREAT),
		"truncate": os.Truncate(file, 0), "chmod": os.Chmod(file, 0), "chown": os.Chown(top, 1, 1),
		"setxattr": unix.Setxattr(file, "user.a", nil, 0), "removexattr": unix.Removexattr(file, "user.a"),
		"mkdir": os.Mkdir(top+"/new", 0o755), "mknod": unix.Mkfifo(s+"/new", 0o644), "symlink": os.Symlink("a", s+"/new"),
		"link": os.Link(m.path("file"), s+"/new"), "unlink": unix.Unlink(file), "rmdir": unix.Rmdir(s),
		"move out": unix.Rename(file, m.path("new")), "move in": unix.Rename(m.path("file"), file),
		"remove .snapshots": unix.Rmdir(top), "move .snapshots": unix.Rename(top, m.path("new")),
		"replace .snapshots": unix.Rename(m.path("dir"), top),
	} {
		wantErrno(t, what, err, syscall.EROFS)
	}
	wantErrno(t, "link out", os.Link(file, m.path("new")), syscall.EXDEV)
	wantErrno(t, "mkdir .snapshots", os.Mkdir(top, 0o755), syscall.EEXIST)

	f := open(t, file, os.O_RDONLY)
	must(t, unix.Flock(int(open(t, m.path("file"), os.O_RDONLY).Fd()), unix.LOCK_EX))
	must(t, unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB))
	must(t, unix.FcntlFlock(f.Fd(), unix.F_GETLK, &unix.Flock_t{Type: unix.F_WRLCK}))
	wantErrno(t, "exclusive lock", unix.Flock(int(f.Fd()), unix.LOCK_EX), syscall.ENOLCK)
	must(t, f.Sync())
	must(t, open(t, s, os.O_RDONLY).Sync())
	must(t, unix.Statfs(s, &unix.Statfs_t{}))
	wantContent(t, file, "old")
	wantListing(t, m.dir, "dir", "file")
}

func TestSnapshotKeepsPermissions(t *testing.T) {
	t.Parallel()
	m := newCluster(t).mount()
	must(t, os.WriteFile(m.path("file"), nil, 0o600))
	private := m.snapshot(t, "private")
	shareWith(t, m.path("file"), 1001)
	shared := m.snapshot(t, "shared")
	shareWith(t, m.path("file"), 1002)
	wantReadable(t, 1001, private+"/file", false)
	wantReadable(t, 1001, shared+"/file", true)
	wantReadable(t, 1002, shared+"/file", false)
	wantReadable(t, 1002, m.path("file"), true)
}

func TestSnapshotGrantsNoPrivileges(t *testing.T) {
	m := newCluster(t).mountWith(volume.Options{}, "suid", "dev")
	for name, mode := range map[string]uint32{"plain": 0o755, "setuid": 0o4755, "setgid": 0o2755, "capable": 0o755} {
		write(t, m.path(name), "#!/bin/sh\n")
		must(t, unix.Chmod(m.path(name), mode))
	}
	must(t, unix.Setxattr(m.path("capable"), mount.CapabilityXattr, []byte{3: 2, 4: 1, 19: 0}, 0))
	must(t, unix.Mknod(m.path("null"), unix.S_IFCHR|0o666, int(unix.Mkdev(1, 3))))
	s := m.snapshot(t, "s")
	// A shell starts the programs, because Go blocks a thread of this process, which serves the mount, during an exec.
	for name, want := range map[string]bool{"plain": true, "setuid": false, "setgid": false, "capable": false} {
		if err := exec.Command("sh", "-c", `"$0"`, s+"/"+name).Run(); (err == nil) != want {
			t.Errorf("running the %s program: %v", name, err)
		}
	}
	if program, device := stat(t, s+"/setuid").Mode, stat(t, s+"/null").Mode; program != unix.S_IFREG|0o4755 || device != unix.S_IFCHR {
		t.Errorf("the program has the mode %o, and the device has %o", program, device)
	}
}

func TestSnapshotNameIsReused(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	m, reader := c.mount(), c.mountWith(volume.Options{ReadOnly: true, AttrTimeout: time.Hour})
	path := reader.path(".snapshots/daily/file")
	for _, content := range []string{"one", "two"} {
		wantErrno(t, "without the snapshot", tryOpen(path, 0), syscall.ENOENT)
		write(t, m.path("file"), content)
		s, err := m.volume.CreateSnapshot(t.Context(), "daily")
		must(t, err)
		wantContent(t, path, content)
		must(t, m.volume.Do(t.Context(), func(c *mount.Call) error { return c.RemoveSnapshot(s.Generation) }))
	}
}

// The test has more snapshots than a mount keeps views, and its listings need several responses.
func TestOpenFilesOutliveTheirViews(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	m := newCluster(t).mount()
	var names []string
	var files []*os.File
	for i := range 20 {
		name := fmt.Sprintf("%0250d", i)
		write(t, m.path(name), name)
		names, files = append(names, name), append(files, open(t, m.snapshot(t, name)+"/"+name, os.O_RDONLY|unix.O_DIRECT))
	}
	for i := range 2 * len(files) {
		if got := contentOf(files[i%len(files)]); got != names[i%len(files)] {
			t.Fatalf("read %d returned %q", i, got)
		}
	}
	wantListing(t, m.path(".snapshots"), names...)
	wantListing(t, m.path(".snapshots/"+names[len(names)-1]), names...)
}

func TestStoredFileNamedSnapshotsKeepsWorking(t *testing.T) {
	t.Parallel()
	m := newCluster(t).mount()
	m.snapshot(t, "s")
	must(t, m.volume.Do(t.Context(), func(c *mount.Call) error {
		_, err := c.Create(fsformat.Root, ".snapshots", mount.NewNode{Mode: fsformat.ModeRegular | 0o644})
		return err
	}))
	write(t, m.path("new"), "mine")
	must(t, os.Rename(m.path("new"), m.path(".snapshots")))
	wantContent(t, m.path(".snapshots"), "mine")
	wantListing(t, m.dir, ".snapshots")
	must(t, os.Rename(m.path(".snapshots"), m.path("moved")))
	wantListing(t, m.path(".snapshots"), "s")
}

func TestUpgradeAddsSnapshotsDirectory(t *testing.T) {
	t.Parallel()
	c := newClusterWithFormat(t, 1)
	m, reader := c.mount(), c.mountWith(volume.Options{ReadOnly: true})
	wantErrno(t, "in format 1", tryOpen(reader.path(".snapshots"), 0), syscall.ENOENT)
	must(t, os.Mkdir(m.path(".snapshots"), 0o755))
	must(t, os.Rename(m.path(".snapshots"), m.path("moved")))
	must(t, os.Rename(m.path("moved"), m.path(".snapshots")))
	must(t, os.Remove(m.path(".snapshots")))
	for _, step := range []func(*mount.Call) error{(*mount.Call).Freeze, (*mount.Call).Upgrade, (*mount.Call).EndFreeze} {
		must(t, m.volume.Do(t.Context(), step))
	}
	wantListing(t, m.path(".snapshots"))
	wantListing(t, reader.path(".snapshots"))
}

func TestUpgradeKeepsAnEntryNamedSnapshots(t *testing.T) {
	t.Parallel()
	c := newClusterWithFormat(t, 1)
	m := c.mount()
	must(t, os.Mkdir(m.path(".snapshots"), 0o755))
	must(t, os.WriteFile(m.path(".snapshots/file"), []byte("mine"), 0o644))
	_, err := filesystems.Upgrade(t.Context(), c.client, bucket)
	must(t, err)
	for _, m := range []*mounted{m, c.mount()} {
		wantListing(t, m.dir, ".snapshots")
		wantContent(t, m.path(".snapshots/file"), "mine")
	}
}

func TestSubdirectoryMount(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	m := c.mount()
	must(t, os.MkdirAll(m.path("users/ann/predecessor"), 0o755))
	m.snapshot(t, "before")
	must(t, os.RemoveAll(m.path("users/ann")))
	must(t, os.MkdirAll(m.path("users/new/a/b"), 0o755))
	m.snapshot(t, "after")
	must(t, os.Rename(m.path("users/new"), m.path("users/ann")))

	sub := c.mountWith(volume.Options{Subdir: "users/ann", AttrTimeout: -1})
	wantListing(t, sub.path(".snapshots"), "after")
	wantListing(t, sub.path(".snapshots/after"), "a")
	wantListing(t, sub.path(".snapshots/after")+"/../..", "a")
	wantErrno(t, "a snapshot of another directory", tryOpen(sub.path(".snapshots/before"), 0), syscall.ENOENT)
	old := c.mountWith(volume.Options{Subdir: "users/ann", Snapshot: "before"})
	wantListing(t, old.dir, "predecessor")
	wantErrno(t, "a mounted snapshot", tryOpen(old.path(".snapshots"), 0), syscall.ENOENT)

	must(t, os.Rename(m.path("users/ann"), m.path("renamed")))
	write(t, sub.path("a/file"), "content")
	must(t, os.Rename(sub.path("a/file"), sub.path("file")))
	wantContent(t, m.path("renamed/file"), "content")

	// The parent of an open directory follows a move within the mount, but never leads out of the mount.
	parent := fmt.Sprintf("/proc/self/fd/%d/..", open(t, sub.path("a/b"), os.O_RDONLY).Fd())
	must(t, os.Rename(m.path("renamed/a/b"), m.path("renamed/b")))
	wantListing(t, parent, "a", "b", "file")
	must(t, os.Rename(m.path("renamed/b"), m.path("b")))
	wantListing(t, parent, "a", "file")

	must(t, os.RemoveAll(m.path("renamed")))
	must(t, os.MkdirAll(m.path("users/ann/successor"), 0o755))
	wantListing(t, sub.dir)
	wantErrno(t, "create in the removed directory", tryOpen(sub.path("new"), unix.O_CREAT), syscall.ENOENT)
	wantListing(t, sub.path(".snapshots/after/a"), "b")
}
