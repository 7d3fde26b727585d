package nowait

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// cachedFile returns a file that is on the disk and in the page cache, and its content.
func cachedFile(t *testing.T) (fd uintptr, content []byte) {
	content = make([]byte, 2*maxCached)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	if _, err := f.Write(content); err != nil {
		t.Fatal(err)
	}
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
	if _, err := rawReadAt(f.Fd(), make([]byte, 1), 0); err != nil || !cached(f.Fd(), 0, 1) {
		t.Skip("reads bypass the scheduler from Linux 6.5 on, on most file systems, without the race detector")
	}
	return f.Fd(), content
}

func TestReadCached(t *testing.T) {
	fd, content := cachedFile(t)
	for _, c := range []struct {
		off, n int
		want   bool
	}{
		{0, 1, true},
		{4095, 2, true},
		{4096, 4096, true},
		{7, maxCached, true},
		{7, maxCached + 1, false},
		{len(content) - 5, 5, true},
		{len(content) - 5, 6, false},
		{len(content), 1, false},
	} {
		b := make([]byte, c.n)
		if got := ReadCached(fd, b, int64(c.off)); got != c.want || got && !bytes.Equal(b, content[c.off:][:c.n]) {
			t.Errorf("%d bytes at %d: read = %v, want %v and the bytes of the file", c.n, c.off, got, c.want)
		}
	}
}

func TestReadCachedLeavesTheDiskAlone(t *testing.T) {
	fd, _ := cachedFile(t)
	if err := unix.Fadvise(int(fd), 0, 0, unix.FADV_DONTNEED); err != nil || cached(fd, 0, 1) {
		t.Skipf("the file stays in memory: %v", err)
	}
	if ReadCached(fd, make([]byte, 1), 0) || cached(fd, 0, 1) {
		t.Error("the disk was asked for the page")
	}
}
