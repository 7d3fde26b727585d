package fusefs_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/filesys/fusefs"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/testing/oldfs"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

const (
	bucket   = "home"
	patience = 2 * time.Minute
	// mapEnv makes the test binary change the named file through a shared mapping. A page fault on the mount
	// could deadlock the process that serves it.
	mapEnv = "FOCI_TEST_MAP"
)

// TestMain runs the tests. A test that starts a process or changes the umask must not be parallel. A child
// process briefly shares the open files of all tests, which changes the moment at which their locks are released.
func TestMain(m *testing.M) {
	if path := os.Getenv(mapEnv); path != "" {
		if err := overwriteMapped(path); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	syscall.Umask(0)
	testmain.Parallel()
	os.Exit(m.Run())
}

func overwriteMapped(path string) error {
	fd, err := unix.Open(path, unix.O_RDWR|unix.O_APPEND, 0)
	if err != nil {
		return err
	}
	mem, err := unix.Mmap(fd, 0, 6, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if errors.Is(err, unix.ENODEV) { // Before Linux 6.6, a handle that bypasses the cache cannot be mapped.
		if fd, err = unix.Open(path, unix.O_RDWR, 0); err == nil {
			mem, err = unix.Mmap(fd, 0, 6, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
		}
	}
	if err != nil {
		return err
	}
	copy(mem, "MAPPED")
	return errors.Join(unix.Munmap(mem), unix.Close(fd))
}

// cluster is a cluster with one file system.
type cluster struct {
	*testcluster.Cluster
	t      testing.TB
	client *client.Client
}

func newCluster(t testing.TB) *cluster {
	t.Helper()
	return newClusterWithFormat(t, 2)
}

func newClusterWithFormat(t testing.TB, format int) *cluster {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("mounting for several users needs root")
	}
	if err := unix.Access("/dev/fuse", unix.W_OK); err != nil {
		t.Skipf("/dev/fuse is not available: %v", err)
	}
	nodes := testcluster.StartInRealTime(t, testcluster.Config{Tables: testcluster.Nodes(1)})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c, err := client.Dial(ctx, client.Config{Remotes: nodes.Addrs, Logger: testcluster.Logger()})
	must(t, err)
	t.Cleanup(func() { must(t, c.Close()) })
	must(t, oldfs.Create(ctx, c, bucket, format, volume.CreateOptions{Mode: 0o777, TTL: time.Minute}))
	return &cluster{nodes, t, c}
}

// mounted is one mount. It counts the kernel's requests.
type mounted struct {
	dir    string
	volume *volume.Volume

	staleLookups atomic.Int64 // staleLookups counts the lookups that have failed with ESTALE.
	// beforeResponse, if set, runs before the mount responds to a request.
	beforeResponse atomic.Pointer[func(op string)]

	mu       sync.Mutex
	requests map[string]int
}

// mount mounts the file system. Attributes are cached for so long that no test can pass by their expiry.
func (c *cluster) mount() *mounted { return c.mountWith(volume.Options{AttrTimeout: time.Hour}) }

func (c *cluster) mountWith(o volume.Options, kernelOptions ...string) *mounted {
	t := c.t
	t.Helper()
	o.Logger = testcluster.Logger()
	v, err := volume.Open(t.Context(), c.client, bucket, o)
	must(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		must(t, v.Close(ctx))
	})
	m := &mounted{dir: publicDir(t), volume: v, requests: map[string]int{}}
	server, err := fusefs.Mount(v, m.dir, fusefs.Options{
		Name: bucket, AllowOther: true, Extra: kernelOptions, Logger: o.Logger, Debug: o.Logger != nil,
		Observe: func(op string, _ time.Duration, errno syscall.Errno) {
			if f := m.beforeResponse.Load(); f != nil {
				(*f)(op)
			}
			m.mu.Lock()
			defer m.mu.Unlock()
			m.requests[op]++
			if op == "lookup" && errno == syscall.ESTALE {
				m.staleLookups.Add(1)
			}
		},
	})
	if errors.Is(err, syscall.EPERM) {
		t.Skipf("this process may not mount: %v", err)
	}
	must(t, err)
	t.Cleanup(func() {
		// MNT_FORCE ends the connection even if a file is still open or another namespace has a copy of the mount.
		_ = unix.Unmount(m.dir, unix.MNT_FORCE|unix.MNT_DETACH)
		server.Wait()
	})
	return m
}

// twoMounts returns two mounts of a new file system.
func twoMounts(t *testing.T) (a, b *mounted) {
	t.Helper()
	c := newCluster(t)
	return c.mount(), c.mount()
}

// twoQuickMounts is like twoMounts with write-back, for tests that create many files.
func twoQuickMounts(t *testing.T) (a, b *mounted) {
	t.Helper()
	c, o := newCluster(t), volume.Options{AttrTimeout: time.Hour, WriteBack: true}
	return c.mountWith(o), c.mountWith(o)
}

func (m *mounted) path(name string) string { return filepath.Join(m.dir, name) }

// count returns the number of requests of each type that f causes.
func (m *mounted) count(f func()) map[string]int {
	m.mu.Lock()
	clear(m.requests)
	m.mu.Unlock()
	f()
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.requests)
}

// publicDir returns a temporary directory that every user can reach.
func publicDir(t testing.TB) string {
	dir := t.TempDir()
	must(t, os.Chmod(filepath.Dir(dir), 0o755))
	must(t, os.Chmod(dir, 0o777))
	return dir
}

// asUser runs f on a thread that accesses files as the user and the group with that ID.
func asUser(id int, f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		become := func(id int) { _, _ = unix.Setfsgid(id), unix.Setfsuid(id) }
		become(id)
		defer become(0)
		f()
	}()
	<-done
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantErrno(t testing.TB, what string, err error, want syscall.Errno) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Errorf("%s: got %v, want %v", what, err, want)
	}
}

func write(t testing.TB, path, content string) {
	t.Helper()
	must(t, os.WriteFile(path, []byte(content), 0o644))
}

func wantContent(t testing.TB, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Fatalf("%s: got %.60q, %v; want %.60q", path, got, err, want)
	}
}

func open(t testing.TB, path string, flags int) *os.File {
	t.Helper()
	f, err := os.OpenFile(path, flags, 0o644)
	must(t, err)
	t.Cleanup(func() { _ = f.Close() })
	return f
}

func writeString(t testing.TB, f *os.File, s string) {
	t.Helper()
	_, err := f.WriteString(s)
	must(t, err)
}

// contentOf reads the start of an open file through the page cache.
func contentOf(f *os.File) string {
	buf := make([]byte, 1<<16)
	n, _ := f.ReadAt(buf, 0)
	return string(buf[:n])
}

func stat(t testing.TB, path string) (st unix.Stat_t) {
	t.Helper()
	must(t, unix.Lstat(path, &st))
	return st
}

func run(t testing.TB, cmd *exec.Cmd) {
	t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v: %s", cmd, err, out)
	}
}

// ended returns how many requests of a type have ended.
func (m *mounted) ended(op string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.requests[op]
}
