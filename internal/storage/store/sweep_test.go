package store

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// regrouping is a layout in which all buckets have one set number, and are either retained or not.
type regrouping struct {
	defaultBuckets
	set   uint32
	drops bool

	receives, unaffected bool
}

func (r regrouping) SetOf(string) uint32    { return r.set }
func (regrouping) Sets() []uint32           { return []uint32{7} }
func (r regrouping) Retains(string) bool    { return !r.drops }
func (r regrouping) Unaffected(uint32) bool { return r.unaffected }
func (r regrouping) MayReceive(string) bool { return r.receives }
func (regrouping) Moving() string           { return "" }

func mustSweep(t *testing.T, b *Backend, epoch foci.Epoch, p regrouping, wantDropped int) {
	t.Helper()
	if n, err := b.Ranges().Sweep(t.Context(), epoch, p, func(int) {}); n != wantDropped || err != nil || b.Ranges().SweptAt() != epoch {
		t.Fatalf("the sweep dropped %d objects (%v), want %d", n, err, wantDropped)
	}
}

func TestSweepRenumbers(t *testing.T) {
	t.Parallel()
	all := manyObjects(600)
	model, _ := modelsOf(t, all)
	var set atomic.Uint32
	o := testOptions(vfs.NewCrashable())
	o.Buckets = func() Buckets { return regrouping{set: set.Load()} }
	b := open(t, o)
	putAll(t, b, all)
	testwait.True(t, time.Minute, "the sums are complete", func() bool { return b.Stats().AllSum != "" })
	want := b.Sums(0).Status().All
	set.Store(7)
	mustSweep(t, b, 5, regrouping{}, 0)
	closeIt(t, b)

	b = open(t, o)
	defer closeIt(t, b)
	testwait.True(t, time.Minute, "the sums are complete", func() bool { return b.Stats().AllSum != "" })
	rows := 0
	err := b.Sums(7).Objects(digest.All, 0, []uint32{0}, wholeRing, foci.ID{}, func(*wire.ObjectSum) bool { rows++; return true })
	if err != nil || rows != 600 || b.Sums(7).Status().All != want || b.Sums(0).Status().Objects != 0 || b.Ranges().SweptAt() != 5 {
		t.Errorf("the new set has %d rows and %+v (%v), want 600 rows and the sum %s", rows, b.Sums(7).Status(), err, want)
	}
	compare(t, b, model)
}

// TestSweepDrops drops a bucket and copies a part of it again, like a group that leaves and rejoins. Only that
// part may remain after a crash, an index rebuild, a compaction and another sweep.
func TestSweepDrops(t *testing.T) {
	t.Parallel()
	all := manyObjects(600)
	disk := vfs.NewCrashable()
	b := open(t, swift(disk))
	defer closeIt(t, b)
	putAll(t, b, all)
	before := logBytes(t, disk)
	mustSweep(t, b, 5, regrouping{drops: true}, 600)
	copied, _ := modelsOf(t, all[:4])
	for _, r := range all[:4] {
		stored := make(chan error, 1)
		b.Put(&wire.Store{Target: wire.Target{Epoch: 5}, Record: r}, func(_ bool, err error) { stored <- err })
		if err := <-stored; err != nil {
			t.Fatal(err)
		}
	}
	reopen := func(lose string) {
		clone := disk.Clone(vfs.Crash{})
		if err := clone.RemoveAll(lose); err != nil {
			t.Fatal(err)
		}
		b := open(t, swift(clone))
		defer closeIt(t, b)
		mustSweep(t, b, 5, regrouping{drops: true}, 0)
		compare(t, b, copied)
		status := scrubbed(t, b)
		wantSound(t, &status)
	}
	reopen("/backend/digest")
	reopen("/backend/index")
	compactNow(t, b)
	reopen("/backend/index")
	// Compaction leaves out the open segment, whose size depends on how the puts were batched.
	noError(t, b.queue.SealSegment())
	compactNow(t, b)
	reopen("/backend/index")
	if after := logBytes(t, disk); after > before/20 {
		t.Errorf("the log has %d bytes after compaction, and had %d", after, before)
	}
}
