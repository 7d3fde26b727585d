package diskcache

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func openAt(t testing.TB, dir string, size int64) *Cache {
	t.Helper()
	c, err := Open(Options{Dir: dir, Size: size, Patience: time.Minute})
	must(t, err)
	t.Cleanup(c.Close)
	must(t, c.Flush(t.Context()))
	return c
}

func keyOf(i int) Key { return NewKey(strconv.Itoa(i)) }

func pathOf(c *Cache, key Key) string { return filepath.Join(c.Dir(), key.path()) }

// has reports whether the cache has a range. It fails the test if the cache returns anything but the given content.
func has(t *testing.T, c *Cache, key Key, content []byte, start, end int) bool {
	t.Helper()
	got := c.Get(key, start, end, MaxEntry)
	if got != nil && !bytes.HasPrefix(content[start:], got.B) {
		t.Fatalf("the %d bytes at %d are wrong", len(got.B), start)
	}
	return got != nil
}

// spaceOf returns what du would print for a directory.
func spaceOf(t *testing.T, dir string) (bytes int64) {
	must(t, filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			bytes += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return err
	}))
	return bytes
}

func TestRangesSurviveARestart(t *testing.T) {
	dir, key, data := t.TempDir(), keyOf(1), content(1, 3*SlotSize+500)
	c := openAt(t, dir, 0)
	c.Put(key, 0, data[:SlotSize])
	c.Put(key, 2*SlotSize, data[2*SlotSize:len(data)-100]) // This copy is shorter than the content.
	c.Close()
	c = openAt(t, dir, 0)
	for _, r := range []struct {
		start, end int
		want       bool
	}{{0, SlotSize, true}, {0, SlotSize + 1, false}, {SlotSize, SlotSize + 1, false}, {2 * SlotSize, len(data) - 100, true}, {2 * SlotSize, len(data) - 99, false}} {
		if got := has(t, c, key, data, r.start, r.end); got != r.want {
			t.Errorf("bytes %d to %d: cached is %v", r.start, r.end, got)
		}
	}
	must(t, c.Store(t.Context(), key, SlotSize, data[SlotSize:]))
	if s := c.Stats(); !has(t, c, key, data, 0, len(data)) || s.Errors != 0 || s.UsedBytes < int64(len(data)) {
		t.Errorf("the completed entry is not cached, or the statistics are wrong: %+v", s)
	}
	must(t, filepath.Walk(c.Dir(), func(path string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode()&0o077 != 0 {
			t.Errorf("%s has the mode %v", path, info.Mode())
		}
		return err
	}))
}

func TestDamageIsAMissAndIsRepaired(t *testing.T) {
	edit := func(change func([]byte)) func(_, _ string) error {
		return func(path, _ string) error {
			b, err := os.ReadFile(path)
			change(b)
			return errors.Join(err, os.WriteFile(path, b, 0o600))
		}
	}
	for name, damage := range map[string]func(path, other string) error{
		"flipped content": edit(func(b []byte) { b[len(b)-1] ^= 1 }),
		"shorter length":  edit(func(b []byte) { b[1], b[2] = 0, 1 }),
		"zeros":           edit(func(b []byte) { clear(b) }),
		"moved slot":      edit(func(b []byte) { copy(b, b[slotStride:]) }),
		"truncated":       func(path, _ string) error { return os.Truncate(path, slotStride+headerSize+5) },
		"other entry":     func(path, other string) error { return os.Rename(other, path) },
		"open to others":  func(path, _ string) error { return os.Chmod(path, 0o666) },
		"symbolic link":   func(path, other string) error { return errors.Join(os.Rename(path, other), os.Symlink(other, path)) },
		"FIFO":            func(path, _ string) error { return errors.Join(os.Remove(path), syscall.Mkfifo(path, 0o600)) },
		"directory":       func(path, _ string) error { return errors.Join(os.Remove(path), os.Mkdir(path, 0o700)) },
		"shard is a file": func(path, _ string) error {
			return errors.Join(os.RemoveAll(filepath.Dir(path)), os.WriteFile(filepath.Dir(path), nil, 0o600))
		},
		"all deleted": func(path, _ string) error { return os.RemoveAll(filepath.Join(path, "../../..")) },
	} {
		t.Run(name, func(t *testing.T) {
			c, data := openAt(t, t.TempDir(), 0), content(1, 2*SlotSize)
			must(t, errors.Join(c.Store(t.Context(), keyOf(1), 0, data), c.Store(t.Context(), keyOf(2), 0, content(2, len(data)))))
			must(t, damage(pathOf(c, keyOf(1)), pathOf(c, keyOf(2))))
			if has(t, c, keyOf(1), data, 0, len(data)) {
				t.Error("the damaged entry is a hit")
			}
			must(t, c.Store(t.Context(), keyOf(1), 0, data))
			if !has(t, c, keyOf(1), data, 0, len(data)) {
				t.Error("the entry is not repaired")
			}
		})
	}
}

func TestSharedDirectoryStaysWithinTheLimit(t *testing.T) {
	testmain.Slow(t)
	dir, data := t.TempDir(), content(1, 300_000)
	var writers sync.WaitGroup
	for w := range 3 {
		c := openAt(t, dir, MinSize)
		writers.Go(func() {
			for i := range 50 {
				if i == 30 && w == 0 {
					_ = os.WriteFile(filepath.Join(c.Dir(), usageName), []byte("damage"), 0o600)
				}
				if err := c.Store(t.Context(), keyOf(w*100+i), 0, data); err != nil {
					t.Error(err)
				}
			}
		})
	}
	writers.Wait()
	if spaceOf(t, dir) > MinSize || spaceOf(t, dir) < MinSize*3/4 {
		t.Errorf("the directory has %d bytes, and the limit is %d", spaceOf(t, dir), MinSize)
	}
}

func TestLowerLimitEvictsTheLeastRecentlyUsed(t *testing.T) {
	dir, data := t.TempDir(), content(1, 1<<20)
	c := openAt(t, dir, 0)
	const entries = 24
	for i := range entries {
		must(t, c.Store(t.Context(), keyOf(i), 0, data))
		must(t, os.Chtimes(pathOf(c, keyOf(i)), time.Time{}, time.Now().Add(time.Duration(i-100)*time.Hour)))
	}
	foreign := filepath.Join(filepath.Dir(pathOf(c, keyOf(1))), "notes")
	must(t, errors.Join(os.WriteFile(foreign, nil, 0o600), os.Chtimes(foreign, time.Time{}, time.Unix(1, 0))))
	has(t, c, keyOf(0), data, 0, len(data))
	c = openAt(t, dir, MinSize)
	for i, want := range map[int]bool{0: true, 1: false, 8: false, 15: true, entries - 1: true} {
		if got := has(t, c, keyOf(i), data, 0, len(data)); got != want {
			t.Errorf("entry %d: cached is %v", i, got)
		}
	}
	if _, err := os.Stat(foreign); err != nil || spaceOf(t, dir) > MinSize {
		t.Errorf("the directory has %d bytes, and another program's file gives %v", spaceOf(t, dir), err)
	}
}

// TestEvictionFreesTheSpaceOfOpenEntries keeps every entry open, as a reader does while it waits for the CPU.
func TestEvictionFreesTheSpaceOfOpenEntries(t *testing.T) {
	c, data := openAt(t, t.TempDir(), MinSize), content(1, MaxEntry)
	var readers []*os.File
	for i := range MinSize/MaxEntry + 1 {
		must(t, c.Store(t.Context(), keyOf(i), 0, data))
		f, err := os.Open(pathOf(c, keyOf(i)))
		must(t, err)
		defer f.Close()
		readers = append(readers, f)
	}
	var size int64
	for _, f := range readers {
		info, err := f.Stat()
		must(t, err)
		size += info.Size()
	}
	if size > MinSize {
		t.Errorf("the open entries have %d bytes, and the limit is %d", size, MinSize)
	}
}

func TestEvictionKeepsTheContentOfLinkedFiles(t *testing.T) {
	for name, link := range map[string]func(target, path string) error{"hard link": os.Link, "symbolic link": os.Symlink} {
		c, target := openAt(t, t.TempDir(), MinSize), filepath.Join(t.TempDir(), "target")
		path := pathOf(c, keyOf(0))
		must(t, errors.Join(os.WriteFile(target, []byte("kept"), 0o600), os.Mkdir(filepath.Dir(path), 0o700), link(target, path)))
		root, err := os.Open(c.Dir())
		must(t, err)
		l := ledger{root: int(root.Fd())}
		_, err = l.list(t.Context(), keyOf(0)[0])
		must(t, errors.Join(err, l.evict(t.Context(), 0), root.Close()))
		if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: the entry is not deleted: %v", name, err)
		}
		if got, err := os.ReadFile(target); string(got) != "kept" {
			t.Errorf("%s: the target has %q, %v", name, got, err)
		}
	}
}

// TestManyEntries uses more entries than one eviction lists.
func TestManyEntries(t *testing.T) {
	testmain.Slow(t)
	dir, entries := t.TempDir(), testmain.Size(6000, 100_000)
	size := int64(entries) * diskBlock * 3 / 4
	c := openAt(t, dir, size)
	for i := range entries {
		must(t, c.Store(t.Context(), keyOf(i), 0, []byte("content")))
	}
	if space := spaceOf(t, dir); space > size || space < size*3/4 {
		t.Errorf("the directory has %d bytes, and the limit is %d", space, size)
	}
	// A restart lists no shard, so it does not notice a deleted entry.
	must(t, os.Remove(pathOf(c, keyOf(entries-1))))
	if before, after := c.Stats().UsedBytes, openAt(t, dir, size).Stats().UsedBytes; after != before {
		t.Errorf("the cache has %d bytes before the restart, and %d after", before, after)
	}
}

func TestDirectoryMustBePrivate(t *testing.T) {
	name, target := "foci-"+strconv.Itoa(os.Geteuid()), t.TempDir()
	unsafe := map[string]func(path string) error{
		"symbolic link": func(path string) error { return os.Symlink(target, path) },
		"file":          func(path string) error { return os.WriteFile(path, nil, 0o600) },
	}
	if os.Geteuid() == 0 {
		unsafe["other owner"] = func(path string) error { return errors.Join(os.Mkdir(path, 0o700), os.Chown(path, 1234, 1234)) }
	}
	for what, create := range unsafe {
		dir := t.TempDir()
		c := openAt(t, dir, 0)
		must(t, errors.Join(os.RemoveAll(c.Dir()), create(filepath.Join(dir, name))))
		if err := c.Store(t.Context(), keyOf(1), 0, []byte("secret")); err == nil {
			t.Errorf("%s: a running cache writes to the path", what)
		}
		if _, err := Open(Options{Dir: dir}); foci.KindOf(err) != foci.Invalid {
			t.Errorf("%s: Open gives %v", what, err)
		}
	}

	// The given directory may be a link, and the cache corrects the mode of its own directory.
	link, own := filepath.Join(t.TempDir(), "link"), filepath.Join(target, name)
	must(t, errors.Join(os.Symlink(target, link), os.Mkdir(own, 0o700), os.Chmod(own, 0o777)))
	openAt(t, link, 0)
	if info, err := os.Stat(own); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the private directory is %v, %v", info, err)
	}
}
