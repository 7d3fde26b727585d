package store

import (
	"testing"

	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// TestScrubOfLeftOriginal: a compaction that is given up leaves a record beside its copy.
// When the copy is dropped with its segment, the scrub does not take the original, which
// has no row any more, for damage to the index.
func TestScrubOfLeftOriginal(t *testing.T) {
	t.Parallel()
	o := compactOptions(vfs.NewCrashable())
	o.ScrubRate, o.HistoryAge = 1<<40, -1
	b := open(t, o)
	put := func(key string, at int64, n int) record.Record {
		t.Helper()
		r := storetest.Record(record.OpPut, key, at, pattern(at, n), nil)
		stores(t, b, storetest.NewModel(), r)
		return r
	}
	old := put("key", 1000, 300)
	put("keeps the segment", 1001, 7000)
	put("garbage", 1002, 7000)
	p, _, _, err := b.reader.Locate(&old.ID, old.Version)
	if err != nil {
		t.Fatal(err)
	}
	relocateNow(t, b, p, old, false)
	put("key", 2000, 300)
	put("garbage", 2001, 7000)
	put("next segment", 2002, 7000)
	compactNow(t, b)
	if _, _, found, err := b.reader.Locate(&old.ID, old.Version); found || err != nil {
		t.Fatal("it was not dropped", err)
	}
	if _, err := b.reader.Files().Acquire(p.Loc.Segment); err != nil {
		t.Fatal(err)
	}
	st := scrubbed(t, b)
	wantSound(t, &st)
	closeIt(t, b)
}
