package store

import (
	"bytes"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// TestZerosAreGivenBack: the newest segment has zeros behind its records while the process
// runs, and none when it has ended, or was killed and has started again.
func TestZerosAreGivenBack(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("files are cut on Linux only: see vfs.Truncate")
	}
	dir := t.TempDir()
	options := func(name string) Options {
		o := testOptions(vfs.OS())
		o.Dir, o.SegmentBytes = filepath.Join(dir, name), 4<<20
		return o
	}
	size := func(name string) int64 {
		t.Helper()
		info, err := os.Stat(filepath.Join(dir, name, "segments", "0000000000000002.seg"))
		if err != nil {
			t.Fatal(err)
		}
		return info.Size()
	}
	b := open(t, options("running"))
	m := storetest.NewModel()
	for i := range 20 {
		stores(t, b, m, newRecord(i, 100))
	}
	if n := size("running"); n < 200<<10 {
		t.Errorf("a running process has a segment of %d bytes: there are no zeros ahead", n)
	}
	if err := os.CopyFS(filepath.Join(dir, "killed"), os.DirFS(filepath.Join(dir, "running"))); err != nil {
		t.Fatal(err)
	}
	closeIt(t, b)
	killed := open(t, options("killed"))
	compare(t, killed, m)
	ended, restarted := size("running"), size("killed")
	if ended > 10<<10 || restarted > ended {
		t.Errorf("the segment has %d bytes when the process has ended, %d when it was killed and has started again", ended, restarted)
	}
	closeIt(t, killed)
}

// A torn tail stays in its file behind the sealed length, and does not count as part of the log.
func TestTornTailIsOutsideTheLog(t *testing.T) {
	t.Parallel()
	const torn = 2 << 20
	o := testOptions(vfs.OS())
	o.Dir, o.SegmentBytes = filepath.Join(t.TempDir(), "backend"), 4<<20
	b, m := open(t, o), storetest.NewModel()
	stores(t, b, m, newRecord(1, 100))
	closeIt(t, b)
	path := filepath.Join(o.Dir, "segments", "0000000000000002.seg")
	synced, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, append(synced, bytes.Repeat([]byte{1}, torn)...), 0o600); err != nil {
		t.Fatal(err)
	}

	b = open(t, o)
	defer closeIt(t, b)
	stores(t, b, m, newRecord(2, 100))
	compare(t, b, m)
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	if log := b.Stats().LogBytes; info.Size() < torn || log > torn/10 {
		t.Errorf("the segment has %d bytes and the log has %d, want the tail in the file only", info.Size(), log)
	}
}
