package fs

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/test/process"
)

func TestUnusualNames(t *testing.T) {
	t.Parallel()
	m := startSmallCluster(t).mount()
	names := []string{strings.Repeat("n", 255), strings.Repeat("\xff", 255), "caf\xe9", "café", "cafe\u0301", "\x01\n\t *?\\", "...", "-", "A", "a"}
	for i, name := range names {
		must(t, os.Mkdir(m.path(name), 0o755))
		must(t, os.WriteFile(m.path(name, name), content(i, 100), 0o644))
	}
	long := m.path(strings.Repeat("n", 256))
	_, statErr := os.Stat(long)
	for call, err := range map[string]error{
		"stat": statErr, "create": os.WriteFile(long, nil, 0o644), "mkdir": os.Mkdir(long, 0o755), "symlink": os.Symlink("a", long),
		"link": os.Link(m.path("a/a"), long), "rename": os.Rename(m.path("a/a"), long),
	} {
		if !errors.Is(err, unix.ENAMETOOLONG) {
			t.Errorf("%s with a name of 256 bytes: %v, want ENAMETOOLONG", call, err)
		}
	}
	if err := os.Rename(m.path("a"), m.path("a/inside")); !errors.Is(err, unix.EINVAL) {
		t.Errorf("moving a directory into itself: %v, want EINVAL", err)
	}

	m.remount()
	entries, err := os.ReadDir(m.Dir)
	must(t, err)
	if !slices.EqualFunc(entries, slices.Sorted(slices.Values(names)), func(e os.DirEntry, name string) bool { return e.Name() == name }) {
		t.Errorf("the directory lists %q, want %q", entries, names)
	}
	for i, name := range names {
		m.expect(name+"/"+name, content(i, 100))
	}
	m.finish()
}

// TestSparseFile writes a few islands of data into a file of 8 TiB. The file must use little
// space and little memory, also when it is truncated and deleted.
func TestSparseFile(t *testing.T) {
	t.Parallel()
	const size, island = 8 << 40, 8192
	m := startSmallCluster(t).mount()
	offsets := []int64{0, 1<<32 - island/2, 1 << 40, 5<<40 + 4<<20, size - island}
	f, err := os.Create(m.path("sparse"))
	must(t, err)
	must(t, f.Truncate(size))
	for i, off := range offsets {
		_, err := f.WriteAt(content(i, island), off)
		must(t, err)
	}
	must(t, f.Close())
	m.expectLittleMemory()

	m.remount()
	f, err = os.OpenFile(m.path("sparse"), os.O_RDWR, 0)
	must(t, err)
	defer f.Close()
	var st unix.Stat_t
	if must(t, unix.Fstat(int(f.Fd()), &st)); st.Size != size || st.Blocks*512 > 64<<20 {
		t.Errorf("the file has %d bytes and uses %d", st.Size, st.Blocks*512)
	}
	expect := func(off int64, want []byte) {
		t.Helper()
		got := make([]byte, len(want))
		if _, err := f.ReadAt(got, off); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("at offset %d: read %.16q with error %v, want %.16q", off, got, err, want)
		}
	}
	for i, off := range offsets[1:] {
		expect(off-island, append(make([]byte, island), content(i+1, island)...))
		if data, err := f.Seek(off-1<<30, unix.SEEK_DATA); err != nil || data != off {
			t.Errorf("SEEK_DATA found offset %d with error %v, want %d", data, err, off)
		}
	}
	must(t, f.Truncate(1<<40+100))
	must(t, f.Truncate(size))
	expect(1<<40, append(content(2, 100), make([]byte, island)...))
	expect(size-island, make([]byte, island))
	must(t, f.Close())
	m.c.check()
	must(t, os.Remove(m.path("sparse")))
	m.expectLittleMemory()
	m.finish()
}

func (m *mount) expectLittleMemory() {
	m.c.t.Helper()
	memory, err := process.MemoryOf(m.PID())
	must(m.c.t, err)
	if m.c.t.Logf("the mount's peak memory is %d MiB", memory.Peak>>20); memory.Peak > 128<<20 {
		m.c.t.Error("the mount uses more than 128 MiB")
	}
}
