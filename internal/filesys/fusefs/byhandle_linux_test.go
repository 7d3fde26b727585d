package fusefs_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func handleOf(t *testing.T, path string) unix.FileHandle {
	t.Helper()
	h, _, err := unix.NameToHandleAt(unix.AT_FDCWD, path, 0)
	must(t, err)
	return h
}

// openHandle opens a handle until the test ends.
func (m *mounted) openHandle(t *testing.T, h unix.FileHandle, flags int) (*os.File, error) {
	t.Helper()
	fd, err := unix.OpenByHandleAt(int(open(t, m.dir, os.O_RDONLY).Fd()), h, flags|unix.O_CLOEXEC)
	if errors.Is(err, unix.EPERM) {
		t.Skip("opening a handle needs CAP_DAC_READ_SEARCH")
	}
	if err != nil {
		return nil, err
	}
	f := os.NewFile(uintptr(fd), "handle")
	t.Cleanup(func() { _ = f.Close() })
	return f, nil
}

func (m *mounted) wantHandle(t *testing.T, h unix.FileHandle, content string) {
	t.Helper()
	f, err := m.openHandle(t, h, unix.O_RDONLY)
	if err != nil {
		t.Fatalf("the handle of the file with %q: %v", content, err)
	}
	if got := contentOf(f); got != content {
		t.Errorf("the handle's file has %q, want %q", got, content)
	}
	must(t, f.Close())
}

func (m *mounted) wantStale(t *testing.T, what string, h unix.FileHandle) {
	t.Helper()
	_, err := m.openHandle(t, h, unix.O_RDONLY)
	wantErrno(t, what, err, unix.ESTALE)
}

// dropNames makes the kernel drop the unused names and inodes of a mount. A remount does so even if it is refused.
func (m *mounted) dropNames() {
	_ = unix.Mount("", m.dir, "", unix.MS_REMOUNT|unix.MS_NOSUID|unix.MS_NODEV, "")
}

// writeFiles creates the directory a/b, and files that contain their own paths.
func (m *mounted) writeFiles(t *testing.T, paths ...string) {
	t.Helper()
	must(t, os.MkdirAll(m.path("a/b"), 0o755))
	for _, path := range paths {
		write(t, m.path(path), path)
	}
}

func TestHandlesOutlastCachesAndMounts(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	for _, subdir := range []string{"", "a"} {
		c := newCluster(t)
		whole := c.mount()
		whole.writeFiles(t, "a/b/file", "a/b/removed")
		whole.snapshot(t, "first")
		write(t, whole.path("a/b/file"), "second")
		whole.snapshot(t, "second")
		write(t, whole.path("a/b/file"), "live")

		o, dir := volume.Options{Subdir: subdir, AttrTimeout: time.Hour}, map[string]string{"": "a/b", "a": "b"}[subdir]
		m := c.mountWith(o)
		m.wantStale(t, "a handle from another file system", handleOf(t, newCluster(t).mount().path(".snapshots")))
		files, dirs := map[string]unix.FileHandle{}, map[string]unix.FileHandle{}
		for content, top := range map[string]string{"a/b/file": ".snapshots/first/", "second": ".snapshots/second/", "live": ""} {
			files[content], dirs[top+dir] = handleOf(t, m.path(top+dir+"/file")), handleOf(t, m.path(top+dir))
		}
		dirs[".snapshots"] = handleOf(t, m.path(".snapshots"))
		removed := handleOf(t, m.path(dir+"/removed"))
		must(t, os.Remove(whole.path("a/b/removed")))
		must(t, os.Rename(whole.path("a/b/file"), whole.path("a/renamed")))

		for _, m := range []*mounted{m, c.mountWith(o)} {
			m.dropNames()
			for content, h := range files {
				m.wantHandle(t, h, content)
			}
			for path, h := range dirs {
				m.dropNames()
				f, err := m.openHandle(t, h, unix.O_RDONLY)
				must(t, err)
				if got, err := os.Readlink(fmt.Sprint("/proc/self/fd/", f.Fd())); got != m.path(path) {
					t.Errorf("the handle of %s leads to %s, %v", m.path(path), got, err)
				}
				must(t, f.Close())
			}
			m.wantStale(t, "a removed file", removed)
		}
		must(t, whole.volume.RemoveSnapshots(t.Context(), "first"))
		c.mountWith(o).wantStale(t, "a removed snapshot", files["a/b/file"])
	}
}

func TestHandleShowsChangesOfAnotherMount(t *testing.T) {
	t.Parallel()
	a, b := twoMounts(t)
	a.writeFiles(t, "a/b/file")
	h := handleOf(t, b.path("a/b/file"))
	b.wantHandle(t, h, "a/b/file")
	must(t, os.Rename(a.path("a/b"), a.path("c")))
	write(t, a.path("c/file"), "a longer content")
	b.wantHandle(t, h, "a longer content")
}

// After each lookup, another mount moves the directory and removes the old parent, so no path stays valid for two steps.
func TestHandleOfMovingDirectory(t *testing.T) {
	t.Parallel()
	a, b := twoMounts(t)
	must(t, os.MkdirAll(b.path("0/dir"), 0o755))
	h := handleOf(t, a.path("0/dir"))
	var mu sync.Mutex
	moves := 0
	parent := func(n int) string { return b.path(fmt.Sprint(n)) }
	move := func(op string) {
		mu.Lock()
		defer mu.Unlock()
		if op != "lookup" {
			return
		}
		from, to := parent(moves), parent(moves+1)
		moves++
		if err := errors.Join(os.Mkdir(to, 0o755), os.Rename(from+"/dir", to+"/dir"), os.Remove(from)); err != nil {
			t.Error(err)
		}
	}
	watcher, err := unix.InotifyInit1(unix.IN_CLOEXEC)
	must(t, err)
	defer unix.Close(watcher)
	for _, state := range []string{"is not cached", "is cached without a name"} {
		a.dropNames()
		a.beforeResponse.Store(&move)
		dir, err := a.openHandle(t, h, unix.O_PATH)
		a.beforeResponse.Store(nil)
		if err != nil {
			t.Fatalf("the handle of a directory that %s: %v", state, err)
		}
		mu.Lock()
		last := parent(moves)
		mu.Unlock()
		write(t, last+"/sibling", state)
		path := fmt.Sprint("/proc/self/fd/", dir.Fd())
		wantContent(t, path+"/../sibling", state)
		must(t, os.Remove(last+"/sibling"))
		_, err = unix.InotifyAddWatch(watcher, path, unix.IN_ATTRIB) // A watch keeps the inode, but not its name.
		must(t, err)
		must(t, dir.Close())
	}
}

func TestHandlesStayInSubdirectory(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	whole := c.mount()
	whole.writeFiles(t, "a/moved", "a/linked", "a/unlinked", "a/b/file", "a/open")
	sub := c.mountWith(volume.Options{Subdir: "a", AttrTimeout: time.Hour})
	handles := map[string]unix.FileHandle{}
	for _, name := range []string{"moved", "unlinked", "b", "b/file", "open"} {
		handles[name] = handleOf(t, sub.path(name))
	}
	linked, stillOpen := handleOf(t, sub.path("linked")), open(t, sub.path("open"), os.O_RDONLY)
	must(t, os.Link(whole.path("a/linked"), whole.path("a/other name")))
	must(t, os.Link(whole.path("a/unlinked"), whole.path("unlinked")))
	must(t, os.Remove(whole.path("a/unlinked")))
	for _, name := range []string{"moved", "linked", "b", "open"} {
		must(t, os.Rename(whole.path("a/"+name), whole.path(name)))
	}

	// The first mount has the inodes in the kernel's cache, and the second mount does not.
	for _, m := range []*mounted{sub, c.mountWith(volume.Options{Subdir: "a"})} {
		for name, h := range handles {
			m.wantStale(t, name, h)
		}
		m.wantHandle(t, linked, "a/linked")
	}
	if got := contentOf(stillOpen); got != "a/open" {
		t.Errorf("the open file has %q", got)
	}
	must(t, os.Rename(whole.path("b"), whole.path("a/back")))
	sub.dropNames()
	sub.wantHandle(t, handles["b/file"], "a/b/file")
}

// An NFS server opens a directory with O_PATH, which causes no request.
func TestMovedDirectoryServesOnlyItsUsers(t *testing.T) {
	c := newCluster(t)
	whole := c.mount()
	whole.writeFiles(t, "a/b/file", "a/inside")
	sub := c.mountWith(volume.Options{Subdir: "a", AttrTimeout: -1})
	dir, err := sub.openHandle(t, handleOf(t, sub.path("b")), unix.O_PATH)
	must(t, err)
	must(t, os.Rename(whole.path("a/b"), whole.path("b")))

	path := fmt.Sprint("/proc/self/fd/", dir.Fd())
	for what, err := range map[string]error{
		"open": tryOpen(path+"/file", 0), "list": tryOpen(path, 0), "mkdir": os.Mkdir(path+"/new", 0), "unlink": unix.Unlink(path + "/file"),
		"chmod": os.Chmod(path, 0), "rename": unix.Rename(sub.path("inside"), path+"/new"), "parent": tryOpen(path+"/../b", 0),
	} {
		wantErrno(t, what, err, unix.ESTALE)
	}

	must(t, os.Rename(whole.path("b"), whole.path("a/b")))
	shell := exec.Command("sh", "-ec", `cd "$0"; mv "$1" "$2"; cat file; ls; echo >new`, sub.path("b"), whole.path("a/b"), whole.path("b"))
	run(t, shell)
}

func TestForeignHandlesAreStale(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	whole := c.mount()
	whole.writeFiles(t, "secret", "a/b/file", "a/later")
	must(t, os.Rename(whole.path("a/later"), whole.path("later")))
	whole.snapshot(t, "s")
	must(t, os.Rename(whole.path("later"), whole.path("a/later")))
	sub, old := c.mountWith(volume.Options{Subdir: "a"}), c.mountWith(volume.Options{Snapshot: "s"})
	old.wantStale(t, "a live file in a snapshot", handleOf(t, whole.path("secret")))
	old.wantStale(t, ".snapshots in a snapshot", handleOf(t, whole.path(".snapshots/s/secret")))
	whole.wantStale(t, "a file from a mount of a snapshot", handleOf(t, old.path("secret")))
	c.mountWith(volume.Options{Snapshot: "s"}).wantHandle(t, handleOf(t, old.path("secret")), "secret")

	// The generation is no secret, so the mount itself must refuse these node IDs.
	for _, path := range []string{"secret", "a", ".snapshots/s", ".snapshots/s/secret", ".snapshots/s/later"} {
		before := sub.staleLookups.Load()
		sub.wantStale(t, path, handleOf(t, whole.path(path)))
		if sub.staleLookups.Load() == before {
			t.Errorf("only the generation keeps %s out of the subdirectory", path)
		}
	}
	h := handleOf(t, whole.path("secret"))
	for _, id := range []uint64{2, 3, 1 << 40, 1<<63 - 1, 1<<63 + 1, 1<<63 | 9<<58 | 1, 1<<64 - 2} {
		raw := binary.NativeEndian.AppendUint32(binary.NativeEndian.AppendUint32(nil, uint32(id>>32)), uint32(id))
		whole.wantStale(t, fmt.Sprintf("the node ID %x", id), unix.NewFileHandle(h.Type(), append(raw, h.Bytes()[8:]...)))
	}
}

// Most programs use no handles, and must not pay for a search of the tree.
func TestHardLinksNeedNoSearch(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.mount().writeFiles(t, "a/b/file")
	sub := c.mountWith(volume.Options{Subdir: "a", AttrTimeout: time.Hour})
	file := open(t, sub.path("b/file"), unix.O_PATH)
	must(t, os.Link(sub.path("b/file"), sub.path("lock")))
	must(t, os.Remove(sub.path("lock")))
	// Like a cached name, the descriptor leads to the file without a lookup.
	wantContent(t, fmt.Sprint("/proc/self/fd/", file.Fd()), "a/b/file")
	if n := sub.ended("search"); n != 0 {
		t.Errorf("the removal of a hard link caused %d searches", n)
	}
}

func TestFailedSearchIsNotRepeated(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	whole := c.mount()
	whole.writeFiles(t, "a/moved")
	for i := range 300 {
		must(t, unix.Mknod(whole.path(fmt.Sprint("a/", i)), unix.S_IFREG, 0))
	}
	h := handleOf(t, c.mountWith(volume.Options{Subdir: "a"}).path("moved"))
	must(t, os.Rename(whole.path("a/moved"), whole.path("moved")))
	sub := c.mountWith(volume.Options{Subdir: "a"})
	for range 3 {
		sub.wantStale(t, "a file outside", h)
	}
	if n := sub.ended("search"); n != 1 {
		t.Errorf("one stale handle caused %d searches", n)
	}
	must(t, os.Rename(whole.path("moved"), whole.path("a/back")))
	sub.wantHandle(t, h, "a/moved")
}
