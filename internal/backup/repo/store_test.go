package repo

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/errno"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// memory is a store whose listings are as weak as S3 allows: each file is a page of its own.
type memory struct {
	mu    *sync.Mutex
	files map[string][]byte
	// step is called before and after each operation. Its error fails the operation.
	step func() error
}

func newMemory() *memory {
	return &memory{mu: new(sync.Mutex), files: map[string][]byte{}, step: func() error { return nil }}
}

var errKilled = errors.New("killed")

// process returns a view of the store for a process that pauses at random, and is killed after some steps. It needs a
// synctest bubble.
func (m *memory) process(seed uint64, steps int) *memory {
	rng, view := rand.New(rand.NewPCG(seed, 0)), *m
	view.step = func() error {
		m.mu.Lock()
		steps--
		killed, pause := steps < 0, time.Duration(1+rng.IntN(1000))*time.Microsecond
		if rng.IntN(12) == 0 {
			pause *= 100
		}
		m.mu.Unlock()
		if time.Sleep(pause); killed {
			return errKilled
		}
		return nil
	}
	return &view
}

func (m *memory) do(f func()) error {
	if err := m.step(); err != nil {
		return err
	}
	m.mu.Lock()
	f()
	m.mu.Unlock()
	return m.step()
}

func (m *memory) String() string { return "memory" }

func (m *memory) Put(_ context.Context, name string, data []byte) error {
	return m.do(func() { m.files[name] = slices.Clone(data) })
}

func (m *memory) Delete(_ context.Context, name string) error {
	return m.do(func() { delete(m.files, name) })
}

func (m *memory) Get(_ context.Context, name string, offset, length int64) (b []byte, err error) {
	var ok bool
	if err := m.do(func() { b, ok = m.files[name] }); err != nil {
		return nil, err
	}
	if !ok {
		return nil, foci.Errorf(foci.NotFound, "the file is missing")
	}
	b = b[min(offset, int64(len(b))):]
	return slices.Clone(b[:min(length, int64(len(b)))]), nil
}

func (m *memory) List(_ context.Context, dir string, each func(string, int64) error) error {
	for after := ""; ; {
		next, size := "", 0
		err := m.do(func() {
			for name, b := range m.files {
				if strings.HasPrefix(name, dir+"/") && name > after && (next == "" || name < next) {
					next, size = name, len(b)
				}
			}
		})
		if err != nil || next == "" {
			return err
		}
		if err := each(next, int64(size)); err != nil {
			return err
		}
		after = next
	}
}

// dataFiles returns the names of the data files that end with a suffix.
func (m *memory) dataFiles(suffix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.files)), func(name string) bool {
		return !strings.HasPrefix(name, "data/") || !strings.HasSuffix(name, suffix)
	})
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestDirectory(t *testing.T) {
	ctx, s := t.Context(), Directory(t.TempDir()+"/new")
	list := func() (names []string) {
		must(t, s.List(ctx, "data", func(name string, _ int64) error {
			names = append(names, name)
			return nil
		}))
		return names
	}
	if _, err := s.Get(ctx, "data/a/1", 0, 1); !isMissing(err) || list() != nil {
		t.Fatalf("an empty store returns %v and lists %q", err, list())
	}
	for _, name := range []string{"data/b/1", "data/a/2", "data/a/1", "data/a/1"} {
		must(t, s.Put(ctx, name, []byte("content")))
	}
	for offset, want := range map[int64]string{0: "cont", 5: "nt", 7: "", 9: ""} {
		if got, err := s.Get(ctx, "data/a/1", offset, 4); err != nil || string(got) != want {
			t.Errorf("read %q, %v at offset %d, want %q", got, err, offset, want)
		}
	}
	must(t, errors.Join(s.Delete(ctx, "data/a/2"), s.Delete(ctx, "data/a/2")))
	if got := list(); !slices.Equal(got, []string{"data/a/1", "data/b/1"}) {
		t.Errorf("the store lists %q", got)
	}
}

// beforeRename calls a function before each rename, and fails the rename with the function's error.
type beforeRename struct {
	vfs.FS
	call func() error
}

func (b beforeRename) Rename(from, to string) error {
	if err := b.call(); err != nil {
		return err
	}
	return b.FS.Rename(from, to)
}

func TestTwoProcessesPutOneFile(t *testing.T) {
	dir := t.TempDir()
	overtaken := DirectoryOn(beforeRename{vfs.OS(), func() error { return Mark(t.Context(), Directory(dir)) }}, dir)
	must(t, Mark(t.Context(), overtaken))
}

func TestTemporaryFileOfAKilledProcessIsCollected(t *testing.T) {
	dir, copied := t.TempDir(), t.TempDir()
	s := DirectoryOn(beforeRename{vfs.OS(), func() error { return os.CopyFS(copied, os.DirFS(dir)) }}, dir)
	must(t, s.Put(t.Context(), "data/16_0/20260701T020000Z-5f3a9c1e-1.pack", []byte("content")))
	if freed, err := Collect(t.Context(), Directory(copied)); err != nil || freed.Files != 1 {
		t.Errorf("the collection frees %+v, %v", freed, err)
	}
}

func TestRemedyOfAFullDiskKeepsABackup(t *testing.T) {
	s := DirectoryOn(beforeRename{vfs.OS(), func() error { return errno.DiskFull }}, t.TempDir())
	if err := Mark(t.Context(), s); err == nil || !strings.Contains(err.Error(), "keep the newest complete backup") {
		t.Errorf("a full disk returns %v", err)
	}
}
