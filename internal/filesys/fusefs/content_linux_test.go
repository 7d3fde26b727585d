package fusefs_test

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// wantKernelSize checks the size that mmap, sendfile, copy_file_range and appends use.
func wantKernelSize(t *testing.T, fd, want int) {
	t.Helper()
	var st unix.Statx_t
	must(t, unix.Statx(fd, "", unix.AT_EMPTY_PATH|unix.AT_STATX_DONT_SYNC, unix.STATX_SIZE, &st))
	if int(st.Size) != want {
		t.Errorf("the kernel has the size %d, want %d", st.Size, want)
	}
}

func TestLockReplacesCachedSize(t *testing.T) {
	t.Parallel()
	a, b := twoMounts(t)
	write(t, a.path("f"), "first")
	fd := int(open(t, b.path("f"), os.O_RDONLY).Fd())
	for i, size := range []int{100, 20000, 5000, 0, 1} {
		content := strings.Repeat(fmt.Sprint(i), size)
		write(t, a.path("f"), content)
		must(t, unix.Flock(fd, unix.LOCK_EX))
		wantKernelSize(t, fd, size)
		out := open(t, t.TempDir()+"/copy", os.O_CREATE|os.O_RDWR)
		_, err := unix.Sendfile(int(out.Fd()), fd, new(int64), 1<<20)
		must(t, err)
		wantContent(t, out.Name(), content)
		must(t, unix.Flock(fd, unix.LOCK_UN))
	}
}

// An open through /proc makes no lookup that could carry the new size.
func TestReopenReplacesCachedSize(t *testing.T) {
	t.Parallel()
	a, b := twoMounts(t)
	write(t, a.path("f"), "first")
	path := fmt.Sprint("/proc/self/fd/", open(t, b.path("f"), os.O_RDONLY).Fd())
	for _, size := range []int{9000, 10} {
		must(t, os.Truncate(a.path("f"), int64(size)))
		fd, err := unix.Open(path, unix.O_RDONLY, 0)
		must(t, err)
		wantKernelSize(t, fd, size)
		must(t, unix.Close(fd))
	}
}

func TestOffsetAfterAppend(t *testing.T) {
	t.Parallel()
	a, b := twoMounts(t)
	write(t, a.path("log"), "first")
	f := open(t, b.path("log"), os.O_WRONLY|os.O_APPEND)
	wantOffset := func(when string, f *os.File, want int64) {
		t.Helper()
		writeString(t, f, "x")
		if got, err := f.Seek(0, io.SeekCurrent); got != want {
			t.Errorf("%s: got the offset %d, %v; want %d", when, got, err, want)
		}
	}
	for _, size := range []int64{9000, 10} {
		must(t, os.Truncate(a.path("log"), size))
		must(t, unix.Flock(int(f.Fd()), unix.LOCK_EX))
		wantOffset("after a lock", f, size+1)
	}
	for _, size := range []int64{9000, 10} {
		must(t, os.Truncate(a.path("log"), size))
		wantOffset("after an open", open(t, b.path("log"), os.O_WRONLY|os.O_APPEND), size+1)
	}
	must(t, os.Truncate(a.path("log"), 100))
	writeString(t, f, "x")
	wantOffset("after another append", f, 102)
}

func TestNewAttributesRefreshContent(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	a, b := c.mount(), c.mountWith(volume.Options{AttrTimeout: -1})
	write(t, a.path("f"), "-")
	writer, reader := open(t, a.path("f"), os.O_WRONLY), open(t, b.path("f"), os.O_RDONLY)
	contentOf(reader)
	fstat := func() { must(t, unix.Fstat(int(reader.Fd()), new(unix.Stat_t))) }
	for i, look := range []func(){
		fstat,
		func() { stat(t, b.path("f")) },
		func() { must(t, reader.Chmod(0o640)); fstat() },
	} {
		want, got := fmt.Append(nil, i), make([]byte, 1)
		_, err := writer.WriteAt(want, 0)
		must(t, err)
		look()
		if _, err := reader.ReadAt(got, 0); !bytes.Equal(got, want) {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}

// The kernel puts at most 256 buffers into a request, so each record takes four requests.
func TestVectoredAppendsAreAtomic(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	needSystemCalls(t)
	a, b := twoMounts(t)
	const buffers = 1000
	records := testmain.Size(100, 500)
	var wg sync.WaitGroup
	for i, m := range []*mounted{a, b} {
		f := open(t, m.path("log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY)
		wg.Go(func() {
			for range records {
				if n, err := unix.Writev(int(f.Fd()), slices.Repeat([][]byte{{byte(i)}}, buffers)); n != buffers {
					t.Errorf("wrote %d bytes: %v", n, err)
					return
				}
			}
		})
	}
	wg.Wait()
	content, err := os.ReadFile(a.path("log"))
	must(t, err)
	intact := 0
	for record := range slices.Chunk(content, buffers) {
		if bytes.Count(record, record[:1]) == buffers {
			intact++
		}
	}
	if intact != 2*records {
		t.Errorf("%d of %d records are intact", intact, 2*records)
	}
}

func TestLockReplacesSizeAfterLazyUnmount(t *testing.T) {
	t.Parallel()
	a, b := twoMounts(t)
	write(t, a.path("f"), "short")
	f := open(t, b.path("f"), os.O_RDONLY)
	contentOf(f)
	must(t, unix.Unmount(b.dir, unix.MNT_DETACH))
	const content = "considerably longer"
	write(t, a.path("f"), content)
	must(t, unix.Flock(int(f.Fd()), unix.LOCK_EX))
	wantKernelSize(t, int(f.Fd()), len(content))
	if got := contentOf(f); got != content {
		t.Errorf("got %q", got)
	}
}
