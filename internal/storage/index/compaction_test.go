package index

import (
	"errors"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	disk "github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestOpenWaitsForNoCompaction: an index that needs a compaction opens although none can
// write, and merges its tables afterwards, without a further spill.
func TestOpenWaitsForNoCompaction(t *testing.T) {
	const spills = 30
	var merging gate
	merging.Lock()
	fs := disk.NewCrashable()
	x := openTest(t, testOptions(merging.onMerges(fs)))
	for i := range spills {
		if err := errors.Join(commitHint(x, i+1), x.Flush()); err != nil {
			t.Fatal(err)
		}
	}
	late := time.AfterFunc(time.Minute, merging.Unlock)
	again := openTest(t, testOptions(merging.onMerges(fs.Clone(disk.Crash{}))))
	defer again.Close()
	defer x.Close()
	if !late.Stop() {
		t.Fatal("the index has opened only when compactions could write")
	}
	merging.Unlock()
	testwait.True(t, time.Minute, "the tables are merged", func() bool {
		return pebbleOf(again).Metrics().Levels[0].Sublevels < spills/2
	})
}

// requester is a Pebble that has no compaction at the first offer, and asks for the turn while
// that offer returns.
type requester struct {
	pebble.DBForCompaction
	turns  *scheduler
	offers int
}

func (a *requester) Schedule(pebble.CompactionGrantHandle) bool {
	if a.offers++; a.offers == 1 {
		a.turns.TrySchedule()
	}
	return a.offers == 2
}

// TestDeniedCompactionGetsItsTurn: Pebble asks once, so a denial must not be forgotten.
func TestDeniedCompactionGetsItsTurn(t *testing.T) {
	a := &requester{turns: new(scheduler)}
	a.turns.Register(1, a)
	a.turns.Done()
	if granted, _ := a.turns.TrySchedule(); granted || a.offers != 2 {
		t.Fatalf("%d offers, want 2; a second compaction may run: %v", a.offers, granted)
	}
	a.turns.Done()
	if granted, _ := a.turns.TrySchedule(); !granted {
		t.Error("the turn is not free when no compaction runs")
	}
}

// TestCompactionsRest while they write, and nothing else does.
func TestCompactionsRest(t *testing.T) {
	rests := 0
	fs := &throttledFS{vfs.NewMem(), func() { rests++ }}
	for category, want := range map[vfs.DiskWriteCategory]int{"pebble-compaction": 4, vfs.WriteCategoryUnspecified: 0} {
		f, err := fs.Create("table", category)
		if err != nil {
			t.Fatal(err)
		}
		rests = 0
		for range 4 * throttleBytes >> 10 {
			if _, err := f.Write(make([]byte, 1<<10)); err != nil {
				t.Fatal(err)
			}
		}
		if err := f.Close(); err != nil || rests != want {
			t.Errorf("%s: %d rests, %v, want %d", category, rests, err, want)
		}
	}
}
