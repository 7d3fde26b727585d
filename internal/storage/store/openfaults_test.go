package store

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// withTail is the disk of a backend that was killed with a record at the end of its log
// that the length note does not cover.
func withTail(t *testing.T) (*vfs.Crashable, *storetest.Model) {
	t.Helper()
	disk := vfs.NewCrashable()
	b := open(t, testOptions(disk))
	m := storetest.NewModel()
	var noted []byte
	for i := range 40 {
		var err error
		if noted, err = vfs.ReadFile(disk, endNote, 100); err != nil {
			t.Fatal(err)
		}
		stores(t, b, m, newRecord(i, 500))
	}
	killed := disk.Clone(vfs.Crash{Keep: 100, Unit: vfs.Page})
	closeIt(t, b)
	if err := vfs.WriteFile(killed, endNote, noted); err != nil { // so that the log has a tail
		t.Fatal(err)
	}
	return killed, m
}

// TestDiskErrorAtStartIsNoDamage opens a log while the k-th operation on files fails, for
// every k, and while all readings of one kind of file fail. Either the backend opens, or
// Open says why; the log is never called damaged, and the next start finds all of it.
func TestDiskErrorAtStartIsNoDamage(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	killed, m := withTail(t)
	tryOpen := func(what any, inject func(op vfs.Op) error) {
		disk := killed.Clone(vfs.Crash{Keep: 100, Unit: vfs.Page})
		b, err := Open(testOptions(vfs.WithErrors(disk, inject)))
		if err == nil {
			if b.reader.NotReady() != nil {
				t.Errorf("%v: an error of the disk is taken for damage: %v", what, b.reader.NotReady())
			}
			_ = b.Close()
		}
		b = open(t, testOptions(disk))
		if b.reader.NotReady() != nil {
			t.Fatalf("%v: afterwards: %v", what, b.reader.NotReady())
		}
		compare(t, b, m)
		closeIt(t, b)
	}
	reads := func(op vfs.Op) bool {
		return op.Kind == errorfs.OpOpen || op.Kind == errorfs.OpFileRead || op.Kind == errorfs.OpFileReadAt
	}
	for what, fails := range map[string]func(op vfs.Op) bool{
		"manifests": func(op vfs.Op) bool { return strings.Contains(op.Path, "/manifest.") && reads(op) },
		"segments":  func(op vfs.Op) bool { return onSegment(op) && reads(op) },
		"records":   func(op vfs.Op) bool { return onSegment(op) && reads(op) && op.Offset > segment.HeaderSize },
		"note":      func(op vfs.Op) bool { return atEnd(op) && reads(op) },
	} {
		tryOpen(what, func(op vfs.Op) error {
			if fails(op) {
				return syscall.EIO
			}
			return nil
		})
	}
	for k := int64(0); ; k++ {
		var n atomic.Int64
		tryOpen(k, func(op vfs.Op) error {
			if op.Kind != errorfs.OpFileClose && n.Add(1)-1 == k {
				return syscall.EIO
			}
			return nil
		})
		if n.Load() <= k {
			t.Logf("%d operations", k)
			return
		}
	}
}
