package store

import (
	"fmt"
	"slices"
	"testing"

	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// TestVersionedRecordRaisesFormat checks that a directory gets format 4 with its first versioned
// record or fact, and keeps that format. Older programs would take such records for damage.
func TestVersionedRecordRaisesFormat(t *testing.T) {
	version := versionAfter(0, storetest.Now, nil)
	for _, first := range []record.Record{version, erasureOf(&version, false)} {
		disk := vfs.NewCrashable()
		o := testOptions(disk)
		b := open(t, o)
		noError(t, putPlain(b, storetest.Record(record.OpPut, "plain", storetest.Now, nil, nil)))
		wantIdentity(t, disk, `"format":2`)
		noError(t, putPlain(b, first))
		wantIdentity(t, disk.Clone(vfs.Crash{Unit: vfs.Page}), `"format":4`)
		noError(t, b.dir.KeepHistory())
		wantIdentity(t, disk, `"format":4`)
		closeIt(t, b)

		o.HistoryVersions = 1 // a start with a retention rewrites backend.json
		closeIt(t, open(t, o))
		wantIdentity(t, disk, `"format":4`)
	}
}

// TestKeepArrivesDuringCompaction stores a Keep fact for a record that compaction is about to drop. The
// digest must then show the record as missing, so that anti-entropy restores the record.
func TestKeepArrivesDuringCompaction(t *testing.T) {
	for _, restart := range []bool{false, true} {
		t.Run(fmt.Sprint("restart=", restart), func(t *testing.T) {
			o := compactOptions(vfs.NewCrashable())
			o.CompactGarbage = 1
			b, m := open(t, o), versionModel{}
			defer func() { closeIt(t, b) }()
			lost := versionAfter(100, 200, make([]byte, 2000))
			m.inherit(t, b, versionAfter(0, 100, nil), versionAfter(100, 300, nil))
			versionModel{}.inherit(t, b, lost)
			m.inherit(t, b, storetest.Record(record.OpPut, "next segment", 400, make([]byte, 8000), nil))
			sumsHold(t, b)

			w := sweepUntilDrops(t, b, placeOf(t, b, &lost).Segment)
			m.inherit(t, b, record.Keep{ID: lost.Version, At: lost.Version}.Record(lost.ID, lost.Name))
			if restart {
				closeIt(t, b)
				b = open(t, o)
				o.FS = o.FS.(*vfs.Crashable).Clone(vfs.Crash{Unit: vfs.Page}) // this crash leaves the sums of the clean shutdown
				closeIt(t, b)
				b = open(t, o)
			} else {
				noError(t, w.finish())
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

// sweepUntilDrops compacts a segment, but stops before the rows of dropped records are deleted.
func sweepUntilDrops(t *testing.T, b *Backend, number uint64) *sweep {
	t.Helper()
	k := b.compaction.running.Load()
	sealed, _, _ := k.segments()
	s := sealed[slices.IndexFunc(sealed, func(s compaction.Segment) bool { return s.Number == number })]
	file, err := b.files.Acquire(s.Number)
	noError(t, err)
	defer file.Done()
	w := k.newSweep(file, s.Number, segment.HeaderSize, uint32(s.Bytes)+segment.HeaderSize)
	noError(t, w.examine(s))
	noError(t, w.copyAll())
	noError(t, w.markRemoving())
	return w
}
