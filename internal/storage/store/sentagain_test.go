package store

import (
	"testing"

	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// TestSentAgainAfterDrop: history is dropped with its segment, then sent again and
// acknowledged, and the process is killed. The index on the disk still has the old
// place: the record counts nevertheless.
func TestSentAgainAfterDrop(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	b := open(t, compactOptions(disk))
	m := storetest.NewModel()
	old := storetest.Record(record.OpPut, "a", 1, []byte("old"), nil)
	stores(t, b, m, old,
		storetest.Record(record.OpPut, "b", 2, make([]byte, 9000), nil), // in a segment of its own
		storetest.Record(record.OpPut, "a", 3, []byte("new"), nil))
	if err := b.reader.Index().Flush(); err != nil {
		t.Fatal(err)
	}
	p, _, found, err := b.reader.Locate(&old.ID, old.Version)
	if err != nil || !found || p.Loc.Segment != 2 {
		t.Fatalf("it is at %v: %v, %v", p.Loc, found, err)
	}
	if err := b.compaction.Manifest().MarkRemoving(p.Loc.Segment); err != nil {
		t.Fatal(err)
	}
	relocateNow(t, b, p, old, true)
	stores(t, b, m, old)
	killed := disk.Clone(vfs.Crash{Keep: 100, Unit: vfs.Page})
	closeIt(t, b)
	b = open(t, compactOptions(killed))
	defer closeIt(t, b)
	if state, err := b.Have(old.ID, old.Version, old.Hash, record.Shard{}); state != wire.HaveStored || err != nil {
		t.Fatalf("the record that was sent again: %v, %v", state, err)
	}
	compare(t, b, m)
}
