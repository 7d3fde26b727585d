package store

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// TestSupersededDuringCompaction supersedes a record after compaction has examined its segment. Compaction
// must drop the record and its index row, even if it drops no other record.
// The test is serial, because its write must arrive during a short copy.
func TestSupersededDuringCompaction(t *testing.T) {
	o := compactOptions(vfs.NewCrashable())
	o.SegmentBytes, o.CompactRate, o.HistoryAge = 300<<10, 400<<10, -1
	b := open(t, o)
	put := func(key string, at int64, n int) record.Record {
		t.Helper()
		r := storetest.Record(record.OpPut, key, at, pattern(at, n), nil)
		if _, err := storetest.Put(b, r); err != nil {
			t.Fatal(err)
		}
		return r
	}
	garbage := put("garbage", 1001, 100_000)
	for i := range 3 {
		put(string(rune('a'+i)), int64(1002+i), 60_000)
	}
	old := put("z", 1005, 1000)
	put("next segment", 1006, 60_000)
	p, _, _, err := b.reader.Locate(&garbage.ID, garbage.Version)
	if err != nil {
		t.Fatal(err)
	}
	relocateNow(t, b, p, garbage, false)

	ended := make(chan error, 1)
	go func() { ended <- b.Compaction().Run() }()
	for b.Compaction().Stats().Copied == 0 {
		time.Sleep(time.Millisecond)
	}
	put("z", 2000, 1000)
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	if s := b.Compaction().Stats(); s.Freed < 280_000 {
		t.Fatalf("%+v, want the segment removed", s)
	}
	_, _, err = b.Fetch(&wire.Fetch{ID: old.ID, From: foci.Version{Time: 1}, MaxBytes: foci.MaxPayload}, nil)
	if err != nil {
		t.Errorf("the log of an object cannot be read: %v", err)
	}
}
