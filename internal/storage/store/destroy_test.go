package store

import (
	"context"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// TestDestroyLeavesOtherRepairsAlone: a repair of an old record names the watermark that it has
// seen. Most tombstones that are destroyed elsewhere do not change that, and the ranges of the
// watermarks stay few.
func TestDestroyLeavesOtherRepairsAlone(t *testing.T) {
	t.Parallel()
	b := open(t, testOptions(vfs.NewCrashable()))
	defer closeIt(t, b)
	other := storetest.Record(record.OpPut, "other", 1, nil, nil).ID
	const n = 100
	changes, was := 0, b.Watermark(other)
	for i := range n {
		r := storetest.Record(record.OpRemove, fmt.Sprint(i), int64(n+i), nil, nil)
		stores(t, b, storetest.NewModel(), r)
		gone, err := b.Garbage().Destroy([]foci.ID{r.ID}, []foci.Version{r.Version})
		if err != nil || !gone[0] || b.Watermark(r.ID).Version.Less(r.Version) {
			t.Fatal(gone, err, b.Watermark(r.ID))
		}
		if now := b.Watermark(other); now != was {
			changes, was = changes+1, now
		}
		if ranges := len(b.reader.Visible().Watermarks().Ranges()); ranges > maxWatermarkRanges+2 {
			t.Fatalf("%d ranges with watermarks", ranges)
		}
	}
	if changes > n/5 {
		t.Errorf("the watermark of another object has changed %d times", changes)
	}
}

// TestDestroyForgetsNothingElse: a backend has forgotten a part of the ring and owns it again.
// A tombstone is destroyed. The scrub still notices when the index loses what was stored since.
func TestDestroyForgetsNothingElse(t *testing.T) {
	t.Parallel()
	b := open(t, testOptions(vfs.NewCrashable()))
	defer closeIt(t, b)
	m := storetest.NewModel()
	stores(t, b, m, storetest.Record(record.OpPut, "old", 1, nil, nil))
	if _, err := b.Ranges().Forget(context.Background(), []ring.TokenRange{{First: 0, Last: math.MaxUint64}}, 1, func(int) {}); err != nil {
		t.Fatal(err)
	}
	lives, removed := storetest.Record(record.OpPut, "lives", 2, nil, nil), storetest.Record(record.OpRemove, "removed", 3, nil, nil)
	stores(t, b, m, lives, removed)
	if gone, err := b.Garbage().Destroy([]foci.ID{removed.ID}, []foci.Version{removed.Version}); err != nil || !gone[0] {
		t.Fatal(gone, err)
	}
	for _, c := range []struct {
		r    record.Record
		want bool
	}{{lives, false}, {removed, true}} {
		p, _, _, err := b.reader.Locate(&lives.ID, lives.Version)
		if err != nil {
			t.Fatal(err)
		}
		if may, err := b.history.MayLackRow(&c.r.ID, &c.r.Entry, p.Loc); err != nil || may != c.want {
			t.Errorf("%v: the index may lack it: %t, want %t, %v", c.r.Name, may, c.want, err)
		}
	}
}

// TestDestroyBesideRottenTombstone: the first of some tombstones cannot be read. The second one
// is destroyed.
func TestDestroyBesideRottenTombstone(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	b := open(t, testOptions(disk))
	defer closeIt(t, b)
	findDamaged, sound := storetest.Record(record.OpRemove, "rotten", 1, nil, nil), storetest.Record(record.OpRemove, "sound", 2, nil, nil)
	stores(t, b, storetest.NewModel(), findDamaged, sound)
	p, _, _, err := b.reader.Locate(&findDamaged.ID, findDamaged.Version)
	if err != nil {
		t.Fatal(err)
	}
	flip(t, disk, fmt.Sprintf("/backend/segments/%016x.seg", p.Loc.Segment), int(p.Loc.Offset)+40)
	gone, err := b.Garbage().Destroy([]foci.ID{findDamaged.ID, sound.ID}, []foci.Version{findDamaged.Version, sound.Version})
	if err != nil || !slices.Equal(gone, []bool{false, true}) {
		t.Errorf("gone: %v, %v", gone, err)
	}
}

// TestTombstoneWaitsForCompaction removes a small object from a segment that is otherwise live. The tombstone stays until
// the segment has enough garbage, because an index rebuild would find the object's put.
func TestTombstoneWaitsForCompaction(t *testing.T) {
	t.Parallel()
	o := compactOptions(vfs.NewCrashable())
	o.HistoryAge = -1
	b := open(t, o)
	defer closeIt(t, b)
	removed, neverWritten := storetest.Record(record.OpRemove, "small", 3, nil, nil), storetest.Record(record.OpRemove, "absent", 3, nil, nil)
	compactAfter := func(all ...record.Record) {
		storeAll(t, b, all...)
		endSegment(t, b)
		compactNow(t, b)
	}
	wantDestroyable := func(r *record.Record, want bool) {
		t.Helper()
		if got, err := b.Garbage().OnlyTombstone(r.ID, r.Version); got != want || err != nil {
			t.Errorf("%v is destroyable: %v (%v), want %v", r.Name, got, err, want)
		}
	}
	compactAfter(storetest.Record(record.OpPut, "small", 1, pattern(1, 10), nil), storetest.Record(record.OpPut, "large", 2, pattern(2, 4000), nil))
	compactAfter(removed, neverWritten)
	wantDestroyable(&removed, false)
	wantDestroyable(&neverWritten, true)
	compactAfter(storetest.Record(record.OpRemove, "large", 4, nil, nil))
	wantDestroyable(&removed, true)
}
