package fusefs_test

import (
	"crypto/rand"
	"errors"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func openAndClose(path string, flags int) error {
	fd, err := unix.Open(path, flags, 0o644)
	if err != nil {
		return err
	}
	return unix.Close(fd)
}

// callsByPath holds calls on a directory that contains the files "both" and "new", but not "old".
var callsByPath = map[string]func(dir string) error{
	"unlink":           func(dir string) error { return unix.Unlink(dir + "/both") },
	"truncate":         func(dir string) error { return unix.Truncate(dir+"/both", 0) },
	"chmod":            func(dir string) error { return unix.Chmod(dir+"/both", 0o600) },
	"setxattr":         func(dir string) error { return unix.Setxattr(dir+"/both", "user.a", []byte("b"), 0) },
	"rename":           func(dir string) error { return unix.Rename(dir+"/both", dir+"/other") },
	"link":             func(dir string) error { return unix.Link(dir+"/both", dir+"/other") },
	"overwrite":        func(dir string) error { return openAndClose(dir+"/both", unix.O_WRONLY|unix.O_TRUNC) },
	"create":           func(dir string) error { return openAndClose(dir+"/other", unix.O_CREAT) },
	"exclusive create": func(dir string) error { return openAndClose(dir+"/old", unix.O_CREAT|unix.O_EXCL) },
	"mkdir":            func(dir string) error { return unix.Mkdir(dir+"/old", 0o755) },
	"open":             func(dir string) error { return openAndClose(dir+"/new", unix.O_RDONLY) },
	"stat":             func(dir string) error { return unix.Stat(dir+"/new", new(unix.Stat_t)) },
	// Like chdir, an open with O_PATH sends no request other than lookups.
	"O_PATH": func(dir string) error {
		fd, err := unix.Open(dir, unix.O_PATH, 0)
		if err != nil {
			return err
		}
		return errors.Join(unix.Unlinkat(fd, "both", 0), unix.Close(fd))
	},
}

func currentCtime(t *testing.T, path string) unix.StatxTimestamp {
	t.Helper()
	var st unix.Statx_t
	must(t, unix.Statx(int(open(t, path, os.O_RDONLY).Fd()), "", unix.AT_EMPTY_PATH|unix.AT_STATX_FORCE_SYNC, unix.STATX_CTIME, &st))
	return st.Ctime
}

func TestCallsByPathUseCurrentNames(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	a, b := twoQuickMounts(t)
	for _, kind := range []string{"directory", "symlink"} {
		for name, call := range callsByPath {
			t.Run(kind+"/"+name, func(t *testing.T) {
				top := kind + name + "/"
				for _, age := range []string{"old", "new"} {
					must(t, os.MkdirAll(b.path(top+"directory-"+age+"/sub"), 0o755))
					must(t, os.Symlink("directory-"+age, b.path(top+"symlink-"+age)))
					write(t, b.path(top+"directory-"+age+"/sub/both"), age)
					write(t, b.path(top+"directory-"+age+"/sub/"+age), age)
				}
				work, kept := top+kind+"-old", top+kind+"-new"
				dir, file := currentCtime(t, a.path(work+"/sub")), currentCtime(t, a.path(work+"/sub/both"))
				must(t, unix.Renameat2(unix.AT_FDCWD, b.path(work), unix.AT_FDCWD, b.path(kept), unix.RENAME_EXCHANGE))

				must(t, call(a.path(work+"/sub")))
				if currentCtime(t, b.path(kept+"/sub")) != dir || currentCtime(t, b.path(kept+"/sub/both")) != file {
					t.Error("the call changed the tree that the other mount had moved away")
				}
			})
		}
	}
}

func TestDescriptorsFollowRenamedFiles(t *testing.T) {
	t.Parallel()
	a, b := twoMounts(t)
	must(t, os.Mkdir(a.path("work"), 0o755))
	write(t, a.path("work/f"), "old")
	dir, file := open(t, a.path("work"), os.O_RDONLY), open(t, a.path("work/f"), os.O_RDWR)
	must(t, os.Rename(b.path("work"), b.path("kept")))
	must(t, os.Mkdir(b.path("work"), 0o755))
	write(t, b.path("work/f"), "new")

	fd := int(dir.Fd())
	wantErrno(t, "a missing name", unix.Fstatat(fd, "g", new(unix.Stat_t), 0), unix.ENOENT)
	must(t, errors.Join(dir.Chmod(0o700), file.Chmod(0o600), file.Truncate(2), unix.Renameat(fd, "f", fd, "g")))
	wantContent(t, b.path("kept/g"), "ol")
	wantContent(t, b.path("work/f"), "new")
}

// awaitCached waits until the kernel resolves a path without a lookup.
func awaitCached(t *testing.T, m *mounted, name string) {
	t.Helper()
	testwait.True(t, time.Minute, "the kernel to cache "+name, func() bool {
		return m.count(func() { stat(t, m.path(name)) })["lookup"] == 0
	})
}

func TestOnlyMountCachesNames(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	a := c.mount()
	write(t, a.path("log"), "precious")
	awaitCached(t, a, "log")

	b := c.mount()
	must(t, os.Rename(b.path("log"), b.path("log.1")))
	write(t, b.path("log"), "new")
	must(t, os.Truncate(a.path("log"), 0))
	wantContent(t, b.path("log.1"), "precious")

	must(t, b.volume.Close(t.Context()))
	awaitCached(t, a, "log")
}

func needSystemCalls(t *testing.T) {
	t.Helper()
	if _, err := os.ReadFile("/proc/self/syscall"); err != nil {
		t.Skipf("the kernel does not show the system call of a thread: %v", err)
	}
}

func TestStatOnSharedMountUsesCache(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	needSystemCalls(t)
	a, b := twoMounts(t)
	must(t, os.MkdirAll(a.path("d/e/f"), 0o755))
	stat(t, b.path("d/e/f"))
	const calls = 500
	path := b.path("d/e/f")
	for name, call := range map[string]func(){
		"stat":     func() { stat(t, path) },
		"access":   func() { must(t, unix.Access(path, unix.R_OK)) },
		"getxattr": func() { _, _ = unix.Lgetxattr(path, "user.a", nil) },
		"readlink": func() { _, _ = os.Readlink(path) },
	} {
		before := b.volume.Stats().Requests
		for range calls {
			call()
		}
		if n := b.volume.Stats().Requests - before; n >= calls {
			t.Errorf("%d calls of %s caused %d requests to the cluster", calls, name, n)
		}
	}
}

func TestListingCachesNames(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	first := c.mount()
	write(t, first.path("f"), "")
	must(t, first.volume.Close(t.Context()))
	m, name := c.mount(), "f"
	testwait.True(t, time.Minute, "a stat after a listing to need no lookup", func() bool {
		// The rename bypasses the kernel, so only the listing can tell the kernel about the new name.
		next := rand.Text()
		must(t, m.volume.Do(t.Context(), func(c *mount.Call) error {
			_, _, err := c.Rename(fsformat.Root, name, fsformat.Root, next, 0)
			return err
		}))
		name = next
		_, err := os.ReadDir(m.dir)
		must(t, err)
		return m.count(func() { stat(t, m.path(name)) })["lookup"] == 0
	})
}

func TestParentFollowsMovedDirectory(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	c := newCluster(t)
	a, b := c.mountWith(volume.Options{AttrTimeout: -1}), c.mount()
	must(t, errors.Join(os.MkdirAll(b.path("old/work/sub"), 0o755), os.MkdirAll(b.path("some/new"), 0o755)))
	write(t, b.path("old/f"), "old")
	write(t, b.path("some/new/f"), "new")
	fd := int(open(t, a.path("old/work/sub"), os.O_RDONLY).Fd())
	must(t, os.Rename(b.path("old/work"), b.path("some/new/moved")))

	must(t, unix.Unlinkat(fd, "../../f", 0))
	wantContent(t, b.path("old/f"), "old")
	wantErrno(t, "the file in the new parent", openAndClose(b.path("some/new/f"), unix.O_RDONLY), unix.ENOENT)
}
