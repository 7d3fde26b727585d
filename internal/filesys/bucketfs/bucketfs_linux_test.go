package bucketfs

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/fstest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

const (
	bucket   = "photos"
	patience = time.Minute
)

func TestMain(m *testing.M) {
	testmain.Parallel()
	m.Run()
}

// fixture is a bucket on real nodes, and its mount.
type fixture struct {
	*Mounted
	t       *testing.T
	cluster *testcluster.Cluster
	client  *client.Client
	session *client.Session
	dir     string

	unmounted bool // unmounted reports that the test has removed the mount itself.
}

func mountBucket(t *testing.T, nodes int, o Options) *fixture {
	t.Helper()
	return mountWithTimeout(t, nodes, o, patience)
}

// mountWithTimeout is like mountBucket, but sets the timeout after which the mount retries an operation.
func mountWithTimeout(t *testing.T, nodes int, o Options, timeout time.Duration) *fixture {
	t.Helper()
	dev, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		t.Skipf("this test needs FUSE: %v", err)
	}
	dev.Close()
	f := &fixture{t: t, dir: t.TempDir()}
	f.cluster = testcluster.StartInRealTime(t, testcluster.Config{Tables: testcluster.Nodes(nodes)})
	f.client, err = client.Dial(t.Context(), client.Config{Remotes: f.cluster.Addrs})
	f.check(err)
	t.Cleanup(func() { f.check(f.client.Close()) })
	f.session = f.client.Session(client.SessionOptions{})
	f.Mounted, err = Mount(f.session.With(client.SessionOptions{Timeout: timeout}), bucket, f.dir, o)
	f.check(err)
	t.Cleanup(func() {
		// MNT_FORCE also ends the copies of the mount that the namespaces of other tests may hold.
		if !f.unmounted && syscall.Unmount(f.dir, syscall.MNT_FORCE|syscall.MNT_DETACH) != nil {
			testwait.Until(t, patience, "the unmount", f.Unmount)
		}
		f.Wait()
	})
	return f
}

func (f *fixture) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) path(key string) string { return f.dir + "/" + key }

func (f *fixture) tryPut(key string, content []byte) error {
	_, err := f.session.Put(f.t.Context(), foci.Name{Bucket: bucket, Key: key}, bytes.NewReader(content), int64(len(content)), client.PutOptions{})
	return err
}

func (f *fixture) put(key string, content []byte) {
	f.t.Helper()
	f.check(f.tryPut(key, content))
}

// putKeys stores objects whose content is their key.
func (f *fixture) putKeys(keys ...string) {
	f.t.Helper()
	var g errgroup.Group
	g.SetLimit(64)
	for _, key := range keys {
		g.Go(func() error { return f.tryPut(key, []byte(key)) })
	}
	f.check(g.Wait())
}

func (f *fixture) wantContent(key string, want []byte) {
	f.t.Helper()
	if got, err := os.ReadFile(f.path(key)); err != nil || !bytes.Equal(got, want) {
		f.t.Errorf("%.40s: read %d bytes (%.20q), %v; want %d bytes (%.20q)", key, len(got), got, err, len(want), want)
	}
}

// walk returns all paths. A directory ends in a slash.
func (f *fixture) walk() (paths []string) {
	f.check(fs.WalkDir(os.DirFS(f.dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			path += "/"
		}
		paths = append(paths, path)
		return err
	}))
	return paths[1:]
}

func randomBytes(seed byte, n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(b)
	return b
}

func TestKeysArePaths(t *testing.T) {
	t.Parallel()
	f := mountBucket(t, 1, Options{})
	keys := []string{"top", "2026/cat.jpg", "2026/june/ü ñ.jpg", strings.Repeat("n", 255)}
	f.putKeys(keys...)
	f.put("empty", nil)
	f.check(fstest.TestFS(os.DirFS(f.dir), append(keys, "empty")...))
	for _, key := range keys {
		f.wantContent(key, []byte(key))
	}
	info, err := f.session.Stat(t.Context(), foci.Name{Bucket: bucket, Key: "top"})
	f.check(err)
	if st, err := os.Stat(f.path("top")); err != nil || !st.ModTime().Equal(time.Unix(0, info.Written.Time)) || st.Mode() != 0o644 {
		t.Errorf("stat: %v, %v; want mode 0644 and time %v", st, err, time.Unix(0, info.Written.Time))
	}
	var st syscall.Statfs_t
	testwait.True(t, patience, "statfs to count the objects", func() bool { return syscall.Statfs(f.dir, &st) == nil && st.Files == 5 })
	for what, err := range map[string]error{
		"create": os.WriteFile(f.path("new"), nil, 0o644), "write": os.WriteFile(f.path("top"), nil, 0o644),
		"remove": syscall.Unlink(f.path("top")), "mkdir": os.Mkdir(f.path("dir"), 0o755), "chmod": os.Chmod(f.path("top"), 0),
	} {
		if !errors.Is(err, syscall.EROFS) {
			t.Errorf("%s: %v, want EROFS", what, err)
		}
	}
}

func TestKeysThatCannotBePaths(t *testing.T) {
	t.Parallel()
	f := mountBucket(t, 1, Options{AttrTimeout: -1})
	long := strings.Repeat("x", 256)
	longest := strings.Repeat(strings.Repeat("d", 204)+"/", 4) + strings.Repeat("f", 204)
	keyAt := map[string]string{
		"%dir%/lead": "/lead", "a/%dir%/b": "a//b", "a/%dir%./c": "a/./c", "a/%dir%../d": "a/../d", "a/%file%.": "a/.",
		"%file%..": "..", "a/ok": "a/ok", "%file%both": "both", "both.txt": "both.txt", "both/f": "both/f",
		"full/%file%": "full/", "%file%%file%both": "%file%both", "%dir%%long%/g": "%long%/g", "100%25": "100%25",
		"%file%.go-fuse-epoll-hack": ".go-fuse-epoll-hack", "a/.go-fuse-epoll-hack": "a/.go-fuse-epoll-hack", longest: longest,
	}
	keys := slices.AppendSeq([]string{long, long + "y", long + "/e", "a/x" + strings.Repeat("ü", 200)}, maps.Values(keyAt))
	f.putKeys(keys...)
	f.put("marker/", nil)

	// Each object's content is its key, so a copy must have each key once.
	var copied []string
	paths := f.walk()
	for _, path := range paths {
		if !strings.HasSuffix(path, "/") {
			content, err := os.ReadFile(f.path(path))
			f.check(err)
			copied = append(copied, string(content))
		}
	}
	slices.Sort(keys)
	slices.Sort(copied)
	if !slices.Equal(copied, keys) || !slices.Contains(paths, "marker/") {
		t.Errorf("the paths\n%.40q have the objects\n%.40q, want\n%.40q", paths, copied, keys)
	}
	if got := f.Stats().Escaped; got != 15 {
		t.Errorf("%d names were counted as escaped, want 15", got)
	}
	for path, key := range keyAt {
		f.wantContent(path, []byte(key))
	}
	for name, want := range map[string]error{
		long: syscall.ENAMETOOLONG, "\xff": syscall.ENOENT, longest + "f": syscall.ENOENT, "missing": syscall.ENOENT,
		"both": syscall.EISDIR, "%dir%both": syscall.ENOENT, "%file%": syscall.ENOENT, "marker/%file%": syscall.ENOENT,
		"%long%": syscall.ENOENT, "%long%\xff%": syscall.ENOENT, "%long%x%0": syscall.ENOENT, "%dir%\xff": syscall.ENOENT,
	} {
		if _, err := os.ReadFile(f.path(name)); !errors.Is(err, want) {
			t.Errorf("%.20q: %v, want %v", name, errors.Unwrap(err), want)
		}
	}
	_, err := f.session.Remove(t.Context(), foci.Name{Bucket: bucket, Key: "both/f"})
	f.check(err)
	f.wantContent("both", []byte("both"))
	f.wantContent("%file%both", []byte("both")) // A copy may have listed this name before the removal.
}

// The directory spans three pages. The key "k" is on the first page, and the directory of the same name
// is on the last.
func TestLargeDirectory(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	const maxInodes = 200
	f := mountBucket(t, 1, Options{MaxInodes: maxInodes})
	var want []string
	for i := range 2100 {
		want = append(want, fmt.Sprintf("k.%04d", i))
	}
	f.putKeys(append(want, "k", "k/inside")...)
	want = slices.Concat([]string{"%file%k"}, want, []string{"k"})
	d, err := os.Open(f.dir)
	f.check(err)
	defer d.Close()
	if got, err := d.Readdirnames(-1); err != nil || !slices.Equal(got, want) {
		t.Fatalf("listed %d names, %v; want %d", len(got), err, len(want))
	}
	for _, skip := range []int{1500, 7, len(want)} {
		_, err = d.Seek(int64(dots+skip), io.SeekStart)
		f.check(err)
		if got, err := d.Readdirnames(-1); err != nil || !slices.Equal(got, want[skip:]) {
			t.Errorf("after a seek past %d names: %d names, %v", skip, len(got), err)
		}
	}
	testwait.True(t, patience, "the kernel to forget old inodes", func() bool { return f.Stats().Inodes <= 2*maxInodes })
	f.wantContent("%file%k", []byte("k"))
}

func TestOpenFileKeepsItsVersion(t *testing.T) {
	t.Parallel()
	for _, versioning := range []bool{false, true} {
		t.Run(fmt.Sprint("versioning=", versioning), func(t *testing.T) {
			f := mountBucket(t, 1, Options{AttrTimeout: time.Hour})
			if versioning {
				f.putKeys("first")
				f.check(f.client.SetBucket(t.Context(), bucket, client.BucketSettings{Versioning: client.VersioningEnabled}))
			}
			old, next := randomBytes(1, 5<<20), randomBytes(2, 3<<20)
			f.put("video", old)
			r, err := os.Open(f.path("video"))
			f.check(err)
			defer r.Close()
			got := make([]byte, 100)
			_, err = io.ReadFull(r, got)
			f.check(err)

			f.put("video", next)
			f.wantContent("video", next) // An open ignores the attribute timeout.
			rest, err := io.ReadAll(r)
			if err != nil || !bytes.Equal(append(got, rest...), old) {
				t.Errorf("the open file returned %d bytes, %v; want the %d bytes of its version", len(got)+len(rest), err, len(old))
			}
			_, err = f.session.Remove(t.Context(), foci.Name{Bucket: bucket, Key: "video"})
			f.check(err)
			if _, err := os.ReadFile(f.path("video")); !errors.Is(err, syscall.ENOENT) {
				t.Errorf("after the remove: %v, want ENOENT", err)
			}
		})
	}
}

// An open must succeed even if the object changes again between the kernel's two attempts.
func TestOpenWhileTheObjectKeepsChanging(t *testing.T) {
	t.Parallel()
	var f *fixture
	var mu sync.Mutex
	line := []byte("line\n")
	appendLine := func(op string, _ time.Duration, _ syscall.Errno) {
		mu.Lock()
		defer mu.Unlock()
		if op == "lookup" && f != nil {
			if _, err := f.session.Append(t.Context(), foci.Name{Bucket: bucket, Key: "log"}, bytes.NewReader(line), int64(len(line))); err != nil {
				t.Error(err)
			}
		}
	}
	mounted := mountBucket(t, 1, Options{Observe: appendLine})
	mounted.put("log", line)
	mu.Lock()
	f = mounted
	mu.Unlock()
	got, err := os.ReadFile(f.path("log"))
	if n := len(got) / len(line); err != nil || n < 2 || !bytes.Equal(got, bytes.Repeat(line, n)) {
		t.Errorf("read %q, %v; want at least two lines", got, err)
	}
}

func TestAttributeTimeout(t *testing.T) {
	t.Parallel()
	for timeout, want := range map[time.Duration]int64{time.Hour: 1, -1: 2} {
		f := mountBucket(t, 1, Options{AttrTimeout: timeout})
		var size int64
		for _, content := range []string{"a", "bb"} {
			f.put("key", []byte(content))
			st, err := os.Stat(f.path("key"))
			f.check(err)
			size = st.Size()
		}
		if size != want {
			t.Errorf("with the timeout %v, the size is %d, want %d", timeout, size, want)
		}
	}
}

func TestReadAheadIsBounded(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	const limit = 3 * blockSize
	f := mountBucket(t, 1, Options{CacheBytes: limit})
	want := randomBytes(3, 13<<20+17)
	f.put("video", want)
	r, err := os.Open(f.path("video"))
	f.check(err)
	defer r.Close()
	buf := make([]byte, 64<<10)
	_, err = r.ReadAt(buf[:10], 9<<20)
	if s := f.Stats(); err != nil || !bytes.Equal(buf[:10], want[9<<20:][:10]) || s.CacheBytes != 0 {
		t.Errorf("one small read: %v, %+v; want the right bytes and no read-ahead", err, s)
	}
	var got []byte
	var most int64
	for err == nil {
		var n int
		n, err = r.Read(buf)
		got, most = append(got, buf[:n]...), max(most, f.Stats().CacheBytes)
	}
	if err != io.EOF || !bytes.Equal(got, want) || most == 0 || most > limit {
		t.Errorf("read %d of %d bytes, %v, with up to %d bytes of read-ahead", len(got), len(want), err, most)
	}
	f.check(r.Close())
	testwait.True(t, patience, "the read-ahead to be released", func() bool { return f.Stats().CacheBytes == 0 })
}

func TestCallsWaitForAQuorum(t *testing.T) {
	f := mountWithTimeout(t, 3, Options{AttrTimeout: -1}, 300*time.Millisecond)
	want := randomBytes(4, 1<<20)
	f.put("video", want)
	r, err := os.Open(f.path("video"))
	f.check(err)
	defer r.Close()
	for i := range 3 {
		f.check(f.cluster.Stop(i))
	}

	cat := exec.Command("cat", filepath.Join(f.dir, "video"))
	f.check(cat.Start())
	testwait.True(t, patience, "cat to wait for the cluster", func() bool { return f.Stats().Retries > 0 })
	f.check(cat.Process.Signal(syscall.SIGTERM))
	if err := testwait.Return(t, patience, "cat to be interrupted", cat.Wait); err == nil || cat.ProcessState.Exited() {
		t.Errorf("cat: %v, want it ended by the signal", err)
	}

	before := f.Stats().Retries
	var reading sync.WaitGroup
	reading.Go(func() { f.wantContent("video", want) })
	reading.Go(func() {
		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, want) {
			t.Errorf("the open file returned %d bytes, %v", len(got), err)
		}
	})
	testwait.True(t, patience, "the reads to wait for the cluster", func() bool { return f.Stats().Retries > before+6 })
	for i := range 3 {
		f.check(f.cluster.Start(i))
	}
	testwait.Return(t, patience, "the reads to continue", func() bool { reading.Wait(); return true })
}
