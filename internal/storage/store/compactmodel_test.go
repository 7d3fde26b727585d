package store

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// eager is a backend that is compacted all the time.
type eager struct {
	*Backend
	t     testing.TB
	ended chan struct{}
}

// eagerPause keeps the compactor from spinning while it has nothing to do.
const eagerPause = time.Millisecond

func openEager(t testing.TB, versions int) storetest.Store {
	o := testOptions(vfs.NewCrashable())
	o.SegmentBytes, o.MemTableBytes, o.CompactRate, o.CompactGarbage = 16<<10, 6<<10, -1, 30
	o.HistoryVersions, o.HistoryAge = versions, -1
	e := &eager{Backend: open(t, o), t: t, ended: make(chan struct{})}
	go func() {
		defer close(e.ended)
		for ; ; time.Sleep(eagerPause) {
			if err := e.Compaction().Run(); err != nil {
				if foci.KindOf(err) != foci.Closed {
					t.Errorf("compaction: %v", err)
				}
				return
			}
		}
	}()
	return e
}

// Close implements [storetest.Store].
func (e *eager) Close() error {
	stats := e.Compaction().Stats()
	if stats.Removed > 0 {
		e.t.Logf("compaction removed %d segments, copied %d bytes and dropped %d records", stats.Removed, stats.Copied, stats.Dropped)
	}
	err := e.Backend.Close()
	<-e.ended
	return err
}

// TestConformanceCompacting: copies change nothing that the methods show.
func TestConformanceCompacting(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	storetest.Run(t, func(t testing.TB) storetest.Store { return openEager(t, compaction.MaxVersions) })
}

// TestModelForgetting: compaction drops all history, and nothing else.
func TestModelForgetting(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	storetest.RunForgetting(t, func(t testing.TB) storetest.Store { return openEager(t, 0) })
}
