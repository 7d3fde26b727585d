package store

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/diskhealth"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/compactor"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// wantEmpty checks that the backend has no objects, and that its counters and sums agree.
func wantEmpty(t *testing.T, b *Backend) {
	t.Helper()
	sumsHold(t, b)
	usage, err := b.Usage("")
	if s := b.Stats(); s.Objects != 0 || s.Records != 0 || s.LiveBytes != 0 || usage != (record.Usage{}) || err != nil {
		t.Errorf("the backend has %d objects, %d records, %d live bytes and the usage %+v (%v)", s.Objects, s.Records, s.LiveBytes, usage, err)
	}
}

func locOf(t *testing.T, b *Backend, r *record.Record) segment.Loc {
	t.Helper()
	p, _, found, err := b.reader.Locate(&r.ID, r.Version)
	if !found || err != nil {
		t.Fatalf("%v has no row (%v)", r.Name, err)
	}
	return p.Loc
}

// A sweep that finds nothing to drop must still make the drops of an interrupted sweep durable.
func TestSweepAfterInterruptedSweep(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	b := open(t, swift(disk))
	putAll(t, b, manyObjects(20))
	closeIt(t, b)
	b = open(t, swift(disk))
	defer closeIt(t, b)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, err := b.Ranges().Sweep(ctx, 5, regrouping{drops: true}, func(int) { cancel() })
	wantKind(t, err, foci.Canceled)
	mustSweep(t, b, 6, regrouping{drops: true}, 0)
	crashed := open(t, swift(disk.Clone(vfs.Crash{})))
	defer closeIt(t, crashed)
	wantEmpty(t, crashed)
}

// TestSweepCrashes compacts and crashes after each step. The next sweep must finish the work.
func TestSweepCrashes(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	b := open(t, swift(disk))
	defer closeIt(t, b)
	putAll(t, b, manyObjects(600))
	crash := func() {
		crashed := open(t, swift(disk.Clone(vfs.Crash{})))
		defer closeIt(t, crashed)
		mustSweep(t, crashed, 5, regrouping{drops: true}, int(crashed.Stats().Objects))
		wantEmpty(t, crashed)
		status := scrubbed(t, crashed)
		wantSound(t, &status)
	}
	if _, err := b.Ranges().Sweep(t.Context(), 5, regrouping{drops: true}, func(int) { crash(); compactNow(t, b); crash() }); err != nil {
		t.Fatal(err)
	}
}

// An unreadable object is dropped with its bucket, unless the object may be a new copy.
func TestSweepOfUnreadableObjects(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	var set atomic.Uint32
	o := swift(disk)
	o.Buckets = func() Buckets { return regrouping{set: set.Load()} }
	b := open(t, o)
	defer closeIt(t, b)
	all := []record.Record{
		storetest.Record(record.OpPut, "short", 1, pattern(1, 100), nil),
		storetest.Record(record.OpPut, strings.Repeat("long", 20), 2, pattern(2, 100), nil),
	}
	putAll(t, b, all)
	for i := range all {
		at := locOf(t, b, &all[i])
		flip(t, disk, segmentPath(at.Segment), int(at.Offset)+40)
	}
	set.Store(7)
	mustSweep(t, b, 5, regrouping{drops: true, receives: true}, 0)
	for _, r := range all {
		if row, _, err := b.reader.Index().Object(&r.ID); row.Set != 7 || err != nil {
			t.Errorf("%v has the set number %d (%v), want 7", r.Name, row.Set, err)
		}
	}
	mustSweep(t, b, 6, regrouping{drops: true}, 2)
	wantEmpty(t, b)
}

// After a sweep, a scrub must still notice that a record which the sweep kept has lost its row.
func TestSweepKeepsScrubStrict(t *testing.T) {
	t.Parallel()
	b := open(t, swift(vfs.NewCrashable()))
	defer closeIt(t, b)
	putAll(t, b, manyObjects(5))
	if err := storetest.Adopt(b, 5); err != nil {
		t.Fatal(err)
	}
	kept := storetest.Chunk(99, 0, 1, pattern(1, 100))
	if _, err := storetest.Put(b, kept); err != nil {
		t.Fatal(err)
	}
	mustSweep(t, b, 5, regrouping{drops: true}, 5)
	if may, err := b.history.MayLackRow(&kept.ID, &kept.Entry, locOf(t, b, &kept)); may || err != nil {
		t.Errorf("a scrub would accept the loss of the row (%v)", err)
	}
}

// The space of dropped objects returns even if their segment is still open.
func TestSweepFreesOpenSegment(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	o := swift(disk)
	o.SegmentBytes = 64 * mib
	b := open(t, o)
	defer closeIt(t, b)
	putAll(t, b, []record.Record{storetest.Chunk(1, 0, 1, pattern(1, compactor.MinSealedGarbage))})
	compactNow(t, b)
	mustSweep(t, b, 5, regrouping{drops: true}, 1)
	compactNow(t, b)
	if freed := b.Stats().Freed; freed < compactor.MinSealedGarbage {
		t.Errorf("compaction freed %d bytes, want at least %d", freed, compactor.MinSealedGarbage)
	}
}

func TestSweepWithoutWork(t *testing.T) {
	t.Parallel()
	b := open(t, swift(vfs.NewCrashable()))
	defer closeIt(t, b)
	putAll(t, b, manyObjects(5))
	if _, err := b.Ranges().Sweep(t.Context(), 5, regrouping{unaffected: true}, func(int) { t.Error("the sweep scanned the index") }); err != nil {
		t.Fatal(err)
	}
	_ = b.health.Stop(&foci.Error{Kind: foci.ReadOnly})
	mustSweep(t, b, 6, regrouping{}, 0)
	_, err := b.Ranges().Sweep(t.Context(), 7, regrouping{drops: true}, func(int) {})
	if wantKind(t, err, foci.ReadOnly); b.Ranges().SweptAt() != 6 {
		t.Errorf("SweptAt is %d after a failed sweep, want 6", b.Ranges().SweptAt())
	}
}

// crashRecorder saves a crashed copy of a disk before each call that concerns the index.
type crashRecorder struct {
	disk    *vfs.Crashable
	armed   atomic.Bool
	crashes chan *vfs.Crashable
}

func (c *crashRecorder) Begin(call diskhealth.Call) (none diskhealth.Ticket) {
	if c.armed.Load() && strings.HasPrefix(call.Path, "/backend/index") {
		select {
		case c.crashes <- c.disk.Clone(vfs.Crash{}):
		default:
		}
	}
	return none
}

func (*crashRecorder) End(diskhealth.Ticket) {}

// Compaction may remove a segment whose objects were erased only in memory. After a crash, the rows of those
// objects must not point into the removed segment, or the backend would consider its log damaged.
func TestCrashWhileCompactingErasedObjects(t *testing.T) {
	t.Parallel()
	for name, erase := range map[string]func(*Ranges, func(int)) (int, error){
		"Sweep": func(r *Ranges, step func(int)) (int, error) {
			return r.Sweep(t.Context(), 5, regrouping{drops: true}, step)
		},
		"Forget": func(r *Ranges, step func(int)) (int, error) { return r.Forget(t.Context(), wholeRing, 5, step) },
	} {
		c := &crashRecorder{disk: vfs.NewCrashable(), crashes: make(chan *vfs.Crashable, 16)}
		b := open(t, swift(vfs.Observe(c.disk, c)))
		putAll(t, b, manyObjects(20))
		noError(t, b.queue.SealSegment()) // A cursor in the removed segment would cause an index rebuild.
		noError(t, b.reader.Index().Flush())
		_, err := erase(b.Ranges(), afterDeletion(func() { c.armed.Store(true); compactNow(t, b) }))
		noError(t, err)
		if b.Stats().Freed == 0 {
			t.Fatal("no segment was removed")
		}
		closeIt(t, b)
		for range len(c.crashes) {
			crashed := open(t, swift(<-c.crashes))
			if _, err := erase(crashed.Ranges(), func(int) {}); err != nil {
				t.Fatalf("%s after the crash: %v", name, err)
			}
			wantEmpty(t, crashed)
			closeIt(t, crashed)
		}
	}
}
