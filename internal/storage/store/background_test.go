package store

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// Compaction yields to the clients of another backend on its device, but still finishes.
func TestCompactionYieldsToTheClientsOfItsDevice(t *testing.T) {
	t.Parallel()
	var watched atomic.Pointer[Backend]
	var yielded atomic.Bool
	o := compactOptions(vfs.WithErrors(vfs.NewCrashable(), func(op vfs.Op) error {
		if b := watched.Load(); b != nil && strings.HasSuffix(op.Path, ".seg") && b.Compaction().Stats().Paused != "" {
			yielded.Store(true)
		}
		return nil
	}))
	o.Devices, o.HistoryAge = new(pace.Devices), -1
	b := open(t, o)
	defer closeIt(t, b)
	o.Dir = "/neighbor"
	neighbor := open(t, o)
	defer closeIt(t, neighbor)
	m := storetest.NewModel()
	putObjects(t, b, 3, 100)
	for i := range 40 {
		stores(t, b, m, newRecord(i, 500))
	}
	defer neighbor.Device().BeginRequest().End()
	watched.Store(b)
	compactNow(t, b)
	watched.Store(nil)
	if s := b.Compaction().Stats(); s.Removed == 0 || !yielded.Load() {
		t.Errorf("yielded: %v; %+v", yielded.Load(), s)
	}
}
