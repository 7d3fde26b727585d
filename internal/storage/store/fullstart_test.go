package store

import (
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// TestSpaceWhileALogIsLoaded starts on a full disk that has space again while the log
// is loaded for the index in memory. The segment that the recovery creates then is not
// taken for a missing one.
func TestSpaceWhileALogIsLoaded(t *testing.T) {
	t.Parallel()
	disk, m := killed(t, 300)
	var failed, space atomic.Bool
	var once sync.Once
	listed := make(chan struct{})
	b := open(t, fullOptions(vfs.WithErrors(disk, func(op vfs.Op) error {
		switch {
		case op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".seg.tmp") && !space.Load():
			failed.Store(true)
			return syscall.ENOSPC
		case op.Kind == errorfs.OpOpen && strings.HasSuffix(op.Path, "/manifest.0") && failed.Load() && !space.Swap(true):
			select { // the segments have been listed, the manifest has not been read
			case <-listed:
			case <-time.After(300 * time.Millisecond): // the recovery may wait for the load
			}
		case op.Kind == errorfs.OpFileWriteAt && op.Path == endNote:
			once.Do(func() { close(listed) })
		}
		return nil
	})))
	if b.reader.NotReady() != nil {
		t.Fatal(b.reader.NotReady())
	}
	compare(t, b, m)
	takes(t, b, m, small(1000))
	compare(t, b, m)
	closeIt(t, b)
}

// TestOldIndexOnAFullDisk starts on a full disk with an index from before a compaction,
// whose position in the log is gone. The log is whole, so reads are served.
func TestOldIndexOnAFullDisk(t *testing.T) {
	t.Parallel()
	disk, live := halfLive(t)
	old := disk.Clone(vfs.Crash{Keep: 100, Unit: vfs.Page})
	b := open(t, compactOptions(disk))
	for i := range live {
		live[i].Version.Time += 2000
		live[i].Seal()
		if _, err := storetest.Put(b, live[i]); err != nil {
			t.Fatal(err)
		}
	}
	compactNow(t, b)
	closeIt(t, b)
	copyDir(t, old, disk, "/backend/index")
	full := fillingFrom(0)
	b = open(t, fullOptions(full.on(disk)))
	for i := range live {
		if v, _, err := b.Query(live[i].ID, 0); err != nil || v.Base != live[i].Version {
			t.Fatalf("query %v: %+v, %v", live[i].Name, v, err)
		}
	}
	refuses(t, b, small(1000))
	full.space.Store(true)
	takes(t, b, storetest.NewModel(), small(1000))
	closeIt(t, b)
}
