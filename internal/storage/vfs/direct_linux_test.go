package vfs

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// appended is a file on a disk, and the bytes that were appended to it.
type appended struct {
	t      *testing.T
	name   string
	file   File
	direct Direct
	random *rand.ChaCha8
	want   []byte
}

func newAppended(t *testing.T) *appended {
	a := &appended{t: t, name: filepath.Join(t.TempDir(), "file"), random: rand.NewChaCha8([32]byte{})}
	var err error
	if a.file, err = Create(OS(), a.name); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = a.file.Close() })
	if !coherent(a.file) {
		t.Skip("direct writes take ext4 or XFS: set TMPDIR")
	}
	return a
}

// append appends parts of these lengths, directly or through the page cache.
func (a *appended) append(direct bool, lengths ...int) (err error) {
	var parts [][]byte
	for _, n := range lengths {
		parts = append(parts, make([]byte, n))
		_, _ = a.random.Read(parts[len(parts)-1])
	}
	all := bytes.Join(parts, nil)
	if direct {
		_, err = a.direct.Append(a.file, int64(len(a.want)), parts)
	} else {
		a.direct.CacheLastPage(a.file, int64(len(a.want)))
		err = WriteAll(a.file, parts)
	}
	if err == nil {
		a.want = append(a.want, all...)
	}
	return err
}

// rest checks that the file begins with what was appended, and returns the bytes behind that.
func (a *appended) rest() []byte {
	a.t.Helper()
	got, err := os.ReadFile(a.name)
	rest, begins := bytes.CutPrefix(got, a.want)
	if err != nil || !begins {
		a.t.Fatalf("the file has %d bytes that do not begin with the %d appended: %v", len(got), len(a.want), err)
	}
	return rest
}

// TestDirectAppends mixes direct and cached appends that end anywhere in a page and in the stage.
func TestDirectAppends(t *testing.T) {
	a := newAppended(t)
	for i, step := range []struct {
		direct  bool
		lengths []int
	}{
		{true, []int{Page}},
		{true, []int{1}},
		{true, []int{2, 3}}, // within the same page
		{false, []int{60}},
		{false, []int{40}},
		{true, []int{77, 64 << 10, 77}},
		{true, []int{Page - 260}}, // to the end of a page
		{true, []int{maxStageBytes}},
		{true, []int{5, maxStageBytes, minStageBytes}},
		{false, []int{3 * Page}},
		{true, []int{1}},
	} {
		if err := a.append(step.direct, step.lengths...); err != nil {
			t.Fatalf("step %d: %v", i, err)
		}
		if rest := a.rest(); len(rest) >= Page || len(bytes.Trim(rest, "\x00")) > 0 {
			t.Fatalf("step %d: the file ends with %d bytes, want the zeros of one page at most", i, len(rest))
		}
	}
	if !a.direct.usable {
		t.Error("direct writes were refused")
	}
}

// TestCacheLastPage checks that an ordinary write after a direct append finds its first page in the cache.
func TestCacheLastPage(t *testing.T) {
	a := newAppended(t)
	const end = 2*Page + 10
	if err := a.append(true, end); err != nil {
		t.Fatal(err)
	}
	before := Cached(a.file, end)
	a.direct.CacheLastPage(a.file, end)
	if after := Cached(a.file, end); before || !after {
		t.Errorf("the last page is cached: %v before the call, %v after the call", before, after)
	}
	if rest := a.rest(); !bytes.Equal(rest, make([]byte, Page-10)) {
		t.Errorf("the file ends with %x, want zeros up to the end of the page", rest)
	}
}

// TestDirectAppendFails lets the file grow too little: what it had stays.
func TestDirectAppendFails(t *testing.T) {
	for _, room := range []uint64{2 * Page, 2*Page + 100} { // the second one is no length of a direct write
		a := newAppended(t)
		if err := a.append(true, Page+10); err != nil {
			t.Fatal(err)
		}
		err := withFileLimit(t, room, func() error { return a.append(true, 1<<20) })
		if !errors.Is(err, unix.EFBIG) {
			t.Errorf("room for %d bytes: %v, want %v", room, err, unix.EFBIG)
		}
		a.rest()
	}
}

// withFileLimit calls write while no file of this process may grow beyond a length.
func withFileLimit(t *testing.T, length uint64, write func() error) error {
	var before unix.Rlimit
	signal.Ignore(unix.SIGXFSZ)
	if err := errors.Join(unix.Getrlimit(unix.RLIMIT_FSIZE, &before), unix.Setrlimit(unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: length, Max: before.Max})); err != nil {
		t.Fatal(err)
	}
	return errors.Join(write(), unix.Setrlimit(unix.RLIMIT_FSIZE, &before))
}
