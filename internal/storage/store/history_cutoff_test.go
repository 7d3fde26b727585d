package store

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// TestDroppedHistoryIsTold: a put in history is dropped with its segment, and the append
// above it is not. The log says that it may lack what is below the newest put: else the
// append would be read without the put. It says so after a restart, without the index,
// and when more history is kept from then on.
func TestDroppedHistoryIsTold(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	o := compactOptions(disk)
	b := open(t, o)
	m := storetest.NewModel()
	first := storetest.Record(record.OpPut, "k", 1, make([]byte, 8100), nil)
	last := storetest.Record(record.OpPut, "k", 4, []byte("new"), nil)
	stores(t, b, m, first, // in a segment of its own
		storetest.Record(record.OpAppend, "k", 2, []byte("appended"), nil),
		storetest.Record(record.OpPut, "beside", 3, make([]byte, 7500), nil), last,
		storetest.Record(record.OpPut, "next", 5, make([]byte, 9000), nil))
	since := func() foci.Version {
		t.Helper()
		rep, _, err := b.Fetch(&wire.Fetch{ID: first.ID}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got, _, err := b.Fetch(&wire.Fetch{ID: first.ID, From: last.Version}, nil); err != nil || !got.Since.IsZero() {
			t.Errorf("of the content alone: since %v, %v", got.Since, err)
		}
		return rep.Since
	}
	if v := since(); v != last.Version {
		t.Errorf("before a compaction, since %v, want %v: it may begin at any time", v, last.Version)
	}
	compactNow(t, b)
	if b.Compaction().Stats().Dropped != 1 {
		t.Fatalf("%+v: the put should be dropped, and nothing else", b.Compaction().Stats())
	}
	closeIt(t, b)
	o.HistoryVersions = 5
	for range 2 {
		b = open(t, o)
		if v := since(); v != last.Version {
			t.Errorf("since %v, want %v", v, last.Version)
		}
		closeIt(t, b)
		if err := disk.RemoveAll("/backend/index"); err != nil {
			t.Fatal(err)
		}
	}
}
