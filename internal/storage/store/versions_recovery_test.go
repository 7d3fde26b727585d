package store

import (
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// TestKeepArrivesDuringCompaction stores a Keep fact for a record that compaction is about to drop. The
// digest must then show the record as missing, so that anti-entropy restores the record.
func TestKeepArrivesDuringCompaction(t *testing.T) {
	t.Parallel()
	for _, restart := range []bool{false, true} {
		t.Run(fmt.Sprint("restart=", restart), func(t *testing.T) {
			disk, gate := vfs.NewCrashable(), newDropGate()
			o := compactOptions(vfs.WithErrors(disk, gate.before))
			o.CompactGarbage = 1
			b, m := open(t, o), versionModel{}
			defer func() { closeIt(t, b) }()
			lost := versionAfter(100, 200, make([]byte, 2000))
			m.inherit(t, b, versionAfter(0, 100, nil), versionAfter(100, 300, nil))
			versionModel{}.inherit(t, b, lost)
			m.inherit(t, b, storetest.Record(record.OpPut, "next segment", 400, make([]byte, 8000), nil))
			sumsHold(t, b)

			ended := gate.compactUntilDrops(t, b, placeOf(t, b, &lost).Segment)
			m.inherit(t, b, record.Keep{ID: lost.Version, At: lost.Version}.Record(lost.ID, lost.Name))
			if restart {
				gate.resume <- syscall.EIO
				<-ended
				closeIt(t, b)
				b = open(t, o)
				o.FS = disk.Clone(vfs.Crash{Unit: vfs.Page}) // this crash leaves the sums of the clean shutdown
				closeIt(t, b)
				b = open(t, o)
			} else {
				gate.resume <- nil
				noError(t, <-ended)
			}
			rep, err := b.VersionSet(&wire.VersionSet{ID: lost.ID, Only: lost.Version})
			if err != nil || len(rep.Rows) != 1 || rep.Rows[0].Present {
				t.Fatalf("the version set is %+v, %v; want one row without its record", rep, err)
			}
			m.check(t, b)
			m.inherit(t, b, lost)
			m.check(t, b)
		})
	}
}

// dropGate pauses a compaction at its first read after the manifest has marked the segment as being removed. The rows
// of the dropped records still exist at that point.
type dropGate struct {
	isRemoved atomic.Pointer[func() bool]
	paused    chan struct{}
	resume    chan error // resume receives the result of the paused read.
}

func newDropGate() *dropGate { return &dropGate{paused: make(chan struct{}), resume: make(chan error)} }

func (g *dropGate) before(op vfs.Op) error {
	isRemoved := g.isRemoved.Load()
	if isRemoved == nil || op.Kind != errorfs.OpFileReadAt || !strings.HasSuffix(op.Path, ".seg") || !(*isRemoved)() {
		return nil
	}
	g.isRemoved.Store(nil)
	close(g.paused)
	return <-g.resume
}

// compactUntilDrops starts a compaction, and returns when it has paused in the given segment.
func (g *dropGate) compactUntilDrops(t *testing.T, b *Backend, number uint64) <-chan error {
	t.Helper()
	isRemoved := func() bool { return b.compaction.Manifest().IsRemoved(number) }
	g.isRemoved.Store(&isRemoved)
	ended := make(chan error, 1)
	go func() { ended <- b.Compaction().Run() }()
	select {
	case <-g.paused:
	case err := <-ended:
		t.Fatalf("the compaction ended without dropping a record: %v", err)
	}
	return ended
}
