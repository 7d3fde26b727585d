package store

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/diskcost"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// TestFlushesOfLargePuts queues a send window of chunks, and small records between them, while the disk is busy.
// Four chunks share one flush of the log. Apart from the length note, no other file is flushed.
func TestFlushesOfLargePuts(t *testing.T) {
	t.Parallel()
	const chunks, wantBatches = 8, 1 + 2 // The first batch keeps the disk busy.
	var holdNextSync atomic.Bool
	busy, free := make(chan struct{}), make(chan struct{})
	disk := diskcost.New(vfs.NewCrashable())
	o := testOptions(vfs.WithErrors(disk, func(op vfs.Op) error {
		if onSegment(op) && op.Kind == errorfs.OpFileSyncData && holdNextSync.Swap(false) {
			close(busy)
			<-free
		}
		return nil
	}))
	o.SegmentBytes = 0
	b := open(t, o)
	defer closeIt(t, b)
	stores(t, b, storetest.NewModel(), newRecord(0, 100)) // This put creates the segment.
	var stored sync.WaitGroup
	put := func(r record.Record) {
		stored.Add(1)
		b.Put(&wire.Store{Target: wire.Target{Epoch: b.Epoch()}, Record: r}, func(_ bool, err error) {
			if err != nil {
				t.Error(err)
			}
			stored.Done()
		})
	}
	disk.Take()

	holdNextSync.Store(true)
	put(newRecord(1, 100))
	<-busy
	payload := make([]byte, foci.MaxPayload)
	for i := range chunks {
		put(storetest.Chunk(1, uint32(i), 1, payload))
		put(newRecord(2+i, 100))
	}
	close(free)
	stored.Wait()

	work := disk.Take()
	log := work.Sum(func(path string) bool { return onSegment(vfs.Op{Path: path}) })
	if log.Flushes != wantBatches || log.Written > chunks*foci.MaxPayload+mib {
		t.Errorf("the log costs %+v, want %d flushes and each byte written once", log, wantBatches)
	}
	if note := work[endNote].Flushes; note > wantBatches+1 || work.Sum(nil).Flushes != log.Flushes+note {
		t.Errorf("the flushes are %+v, want at most one of the length note for each batch, one for the idle note, and no others", work)
	}
}
