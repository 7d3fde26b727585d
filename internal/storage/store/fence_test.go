package store

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// TestFencesStay: nothing takes the place of a tombstone with fencing tokens that would forget them, also after
// a restart: neither a plain put nor the collector of tombstones.
func TestFencesStay(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	o := testOptions(disk)
	b := open(t, o)
	l := record.Lineage{Fences: record.Fences{{Lock: record.LockIDOf("lock"), Token: 7}}}
	// Below a plain base a record with tokens would count for a quorum that others do not see.
	other := storetest.Record(record.OpPut, "other", storetest.Now-10, []byte("plain"), nil)
	late := storetest.Record(record.OpFencedSwap, "other", storetest.Now-20, []byte("late"), l.Append(nil))
	if err := putPlain(b, other); err != nil {
		t.Fatal(err)
	}
	if err := putPlain(b, late); foci.KindOf(err) != foci.Outbid {
		t.Errorf("an older record with tokens: %v", err)
	}
	held := make(chan error, 1)
	b.Put(&wire.Store{Record: late, Repair: true, Held: true}, func(_ bool, err error) { held <- err })
	if err := <-held; err != nil {
		t.Errorf("the same if a quorum has it: %v", err)
	}
	rep, err := b.Prepare(&wire.Prepare{ID: other.ID, Ballot: foci.Version{Time: storetest.Now, Nonce: 1}, Limit: 4}, share.Who{})
	if err != nil || rep.ReplicaState.Base != other.Version || len(rep.Entries) != 2 || rep.Entries[0].Version != late.Version || len(rep.Entries[0].Meta) == 0 {
		t.Errorf("a promise does not tell the tokens below the base: %+v, %v", rep, err)
	}

	removed := storetest.Record(record.OpFencedClear, "key", storetest.Now-20, nil, l.Append(nil))
	if err := putPlain(b, removed); err != nil {
		t.Fatal(err)
	}
	put := storetest.Record(record.OpPut, "key", storetest.Now-10, []byte("plain"), nil)
	for _, again := range []bool{false, true} {
		if again {
			o.FS = disk.Clone(vfs.Crash{})
			if err := b.Close(); err != nil {
				t.Fatal(err)
			}
			b = open(t, o)
		}
		if err := putPlain(b, put); foci.KindOf(err) != foci.Outbid {
			t.Errorf("a plain put above it: %v", err)
		}
		if only, err := b.Garbage().OnlyTombstone(removed.ID, removed.Version); only || err != nil {
			t.Errorf("it may be destroyed: %t, %v", only, err)
		}
		if gone, err := b.Garbage().Destroy([]foci.ID{removed.ID}, []foci.Version{removed.Version}); err != nil || gone[0] {
			t.Errorf("it was destroyed: %v, %v", gone, err)
		}
	}
	done := make(chan error, 1)
	b.Put(&wire.Store{Record: put, Repair: true, Held: true}, func(_ bool, err error) { done <- err })
	if err := <-done; foci.KindOf(err) != foci.Outbid {
		t.Errorf("a repair: %v", err)
	}
	closeIt(t, b)
}

// TestFencesOutliveCompaction: a backend has taken over a plain put above the record with fencing tokens.
// However often that is overwritten or removed, the tokens stay, and with them a tombstone; other
// history goes.
func TestFencesOutliveCompaction(t *testing.T) {
	t.Parallel()
	b := open(t, compactOptions(vfs.NewCrashable()))
	defer func() { closeIt(t, b) }()
	l := record.Lineage{Fences: record.Fences{{Lock: record.LockIDOf("lock"), Token: 7}}}
	for i, op := range []record.Op{record.OpFencedSwap, record.OpPut, record.OpPut, record.OpRemove} {
		var meta, payload []byte
		if op == record.OpFencedSwap {
			meta = l.Append(nil)
		}
		if op != record.OpRemove {
			payload = make([]byte, 8000)
		}
		done := make(chan error, 1)
		b.Put(&wire.Store{Record: storetest.Record(op, "key", int64(i+1), payload, meta), Inherited: true}, func(_ bool, err error) { done <- err })
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
	if err := putPlain(b, storetest.Record(record.OpPut, "beside", 30, make([]byte, 9000), nil)); err != nil {
		t.Fatal(err)
	}
	compactNow(t, b)
	removed := storetest.Record(record.OpRemove, "key", 4, nil, nil)
	rep, err := b.Prepare(&wire.Prepare{ID: removed.ID, Ballot: foci.Version{Time: storetest.Now, Nonce: 1}, Limit: 4}, share.Who{})
	if err != nil || len(rep.Entries) != 2 || !rep.Entries[0].Op.IsFenced() || rep.Entries[1].Op != record.OpRemove {
		t.Errorf("a promise tells %+v, %v", rep, err)
	}
	if n := b.Compaction().Stats().Dropped; n != 2 {
		t.Errorf("%d records were dropped, want both puts", n)
	}
	if only, err := b.Garbage().OnlyTombstone(removed.ID, removed.Version); only || err != nil {
		t.Errorf("the tombstone may be destroyed: %t, %v", only, err)
	}
}
