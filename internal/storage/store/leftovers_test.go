package store

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/objectlock"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

const day = 24 * time.Hour

// agingBackend is a backend whose clock the test advances.
type agingBackend struct {
	*Backend
	t       *testing.T
	options Options
	ahead   atomic.Int64
}

func newAgingBackend(t *testing.T) *agingBackend {
	b := &agingBackend{t: t, options: compactOptions(vfs.NewCrashable())}
	b.options.SegmentBytes, b.options.ScrubRate = 16*mib, 1<<40
	b.options.Now = func() int64 { return storetest.Now + b.ahead.Load() }
	b.Backend = open(t, b.options)
	t.Cleanup(func() { closeIt(t, b.Backend) })
	return b
}

// nextDay lets a day pass, scans the backend, and runs the compaction that the scan asks for. ok is false if no scan was needed.
func (b *agingBackend) nextDay() (all Leftovers, ok bool) {
	b.t.Helper()
	b.ahead.Add(int64(day))
	scan := b.Garbage().BeginLeftovers(day, 8*day)
	if scan == nil {
		return all, false
	}
	for !scan.Done() {
		found, err := scan.Next()
		noError(b.t, err)
		all.Chunks, all.Erasures = append(all.Chunks, found.Chunks...), append(all.Erasures, found.Erasures...)
	}
	scan.Finish(true)
	compactNow(b.t, b.Backend)
	return all, true
}

func (b *agingBackend) rebuildIndex() {
	closeIt(b.t, b.Backend)
	noError(b.t, index.Remove(b.options.FS, b.options.Dir))
	b.Backend = open(b.t, b.options)
}

func (b *agingBackend) wantSound() {
	b.t.Helper()
	st := scrubbed(b.t, b.Backend)
	wantSound(b.t, &st)
}

// storeErased stores the versions 100 to 1000, and erases all except the first and the last.
func (b *agingBackend) storeErased() (versions []record.Record) {
	for at := int64(100); at <= 1000; at += 100 {
		versions = append(versions, versionAfter(at-100, at, []byte("content")))
		versionModel{}.inherit(b.t, b.Backend, versions[len(versions)-1])
	}
	for i := 1; i < len(versions)-1; i++ {
		versionModel{}.inherit(b.t, b.Backend, erasureOf(&versions[i], false))
	}
	return versions
}

func (b *agingBackend) rows(id foci.ID) (live, erased []int64) {
	set, err := b.VersionSet(&wire.VersionSet{ID: id, Limit: 100})
	noError(b.t, err)
	for _, row := range set.Rows {
		if row.Erased {
			erased = append(erased, row.ID.Time)
		} else {
			live = append(live, row.ID.Time)
		}
	}
	return live, erased
}

func itemsOf(versions ...record.Record) (all []wire.Tombstone) {
	for _, r := range versions {
		all = append(all, wire.Tombstone{Object: r.ID, Version: r.Version})
	}
	return all
}

func TestErasuresAreDestroyed(t *testing.T) {
	t.Parallel()
	b := newAgingBackend(t)
	storeAll(t, b.Backend, storetest.Record(record.OpPut, "large neighbor", 1, make([]byte, mib), nil))
	versions := b.storeErased()
	if spent, err := b.Garbage().SpentErasures(itemsOf(versions...)); err != nil || slices.Contains(spent, true) {
		t.Fatalf("erasures are spent while the log has their versions: %v, %v", spent, err)
	}
	if found, _ := b.nextDay(); len(found.Erasures) > 0 {
		t.Fatalf("the first scan found %v, although their age is unknown", found.Erasures)
	}
	found, _ := b.nextDay()
	if len(found.Erasures) != 1 || len(found.Erasures[0].IDs) != 7 {
		t.Fatalf("the second scan found %v, want all erasures except that of the current version's predecessor", found.Erasures)
	}
	gone, err := b.Garbage().DestroyErasures(itemsOf(versions[:9]...))
	if want := []bool{false, true, true, true, true, true, true, true, false}; err != nil || !slices.Equal(gone, want) {
		t.Fatalf("got %v and %v, want %v", gone, err, want)
	}
	for range 2 {
		if live, erased := b.rows(versions[0].ID); !slices.Equal(live, []int64{100}) || !slices.Equal(erased, []int64{900}) {
			t.Errorf("the set lists the versions %v and the erasures %v", live, erased)
		}
		b.wantSound()
		b.rebuildIndex()
	}
}

func TestLateMessagesBringNoVersionBack(t *testing.T) {
	t.Parallel()
	b := newAgingBackend(t)
	versions := b.storeErased()
	b.nextDay()
	before := b.Watermark(versions[0].ID)
	_, err := b.Garbage().DestroyErasures(itemsOf(versions[1:8]...))
	noError(t, err)
	deleted := versions[3]
	keep := record.Keep{ID: deleted.Version, At: deleted.Version}.Record(deleted.ID, deleted.Name)
	header := record.VersionHeader{ID: deleted.Version, Written: deleted.Version, Older: true, Imported: true}
	tagged := storetest.Record(record.OpVersion, "k", 401, deleted.Payload, header.Append((&record.Lineage{Blind: deleted.Version}).Append(nil)))
	for name, s := range map[string]*wire.Store{
		"a Keep fact":               {Record: keep},
		"new metadata":              {Record: tagged},
		"the repair of a Keep fact": {Record: keep, Repair: true, Held: true, Watermark: before},
		"the repair of a successor": {Record: versions[4], Repair: true, Held: true, Watermark: before},
	} {
		if _, err := storetest.PutStore(b.Backend, s); foci.KindOf(err) != foci.BelowWatermark {
			t.Errorf("%s: got %v, want BelowWatermark", name, err)
		}
	}
	inserted := storetest.Record(record.OpVersion, "k", 402, deleted.Payload, header.Append(new(record.Lineage).Append(nil)))
	storeAll(t, b.Backend, inserted)
	storeAll(t, b.Backend, record.Keep{ID: deleted.Version, At: inserted.Version}.Record(deleted.ID, deleted.Name))
	b.rebuildIndex()
	if live, _ := b.rows(deleted.ID); !slices.Equal(live, []int64{400, 100}) {
		t.Errorf("after an insertion under the deleted ID, the set lists %v", live)
	}
}

// TestEmptiedChunkIsDestroyed leaves a replaced full copy of the chunk in the log.
func TestEmptiedChunkIsDestroyed(t *testing.T) {
	t.Parallel()
	b := newAgingBackend(t)
	chunk, empty := codableChunk(0, 1), storetest.Chunk(1, 0, 2, nil)
	empty.Meta = chunk.Meta
	empty.Seal()
	leftForms(t, b.Backend, chunk)
	storeAll(t, b.Backend, empty)
	if gone, err := destroyOne(b.Backend, &empty); gone || err != nil {
		t.Fatalf("the emptied chunk was destroyed before its content: %v", err)
	}
	b.nextDay()
	if found, _ := b.nextDay(); len(found.Chunks) != 1 || found.Chunks[0].ID != chunk.ID || b.Stats().LeftoverBytes == 0 {
		t.Fatalf("the scan found %v, and counted %d bytes", found.Chunks, b.Stats().LeftoverBytes)
	}
	if gone, err := destroyOne(b.Backend, &empty); !gone || err != nil || b.Stats().Objects != 1 {
		t.Fatalf("got %t and %v, and %d objects remain", gone, err, b.Stats().Objects)
	}
	b.wantSound()
}

func TestTidyCopiesLittleForEachRow(t *testing.T) {
	t.Parallel()
	b := newAgingBackend(t)
	deleteBeside := func(key string, live int) (put record.Record) {
		put = storetest.Record(record.OpPut, key, 1, nil, nil)
		storeAll(t, b.Backend, put, storetest.Record(record.OpPut, "beside "+key, 1, make([]byte, live), nil))
		storeAll(t, b.Backend, storetest.Record(record.OpRemove, key, 2, nil, nil))
		return put
	}
	expensive := deleteBeside("expensive", 2*mib)
	endSegment(t, b.Backend)
	cheap := deleteBeside("cheap", mib/2)
	if compactNow(t, b.Backend); !isStored(t, b.Backend, &cheap) {
		t.Fatal("an ordinary compaction has dropped the record")
	}
	if b.nextDay(); isStored(t, b.Backend, &cheap) || !isStored(t, b.Backend, &expensive) {
		t.Error("want only the open segment compacted, which costs less than 1 MiB for its row")
	}
}

func TestIdleBackendIsNotScanned(t *testing.T) {
	t.Parallel()
	b := newAgingBackend(t)
	for round := range int64(2) {
		storeAll(t, b.Backend, storetest.Record(record.OpPut, "k", 1+round, nil, nil))
		scans := 0
		for range 10 {
			if _, ok := b.nextDay(); ok {
				scans++
			}
		}
		if scans < 2 || scans > 3 {
			t.Errorf("one write was followed by %d scans in 10 days", scans)
		}
	}
}

func TestLockRecordsOfMissingVersions(t *testing.T) {
	t.Parallel()
	b := newAgingBackend(t)
	versions := b.storeErased()
	for _, bucket := range []string{"bucket", "second"} {
		for _, at := range []int64{100, 200, 950, 1000} {
			r := storetest.Record(record.OpPut, "", 1, []byte("lock"), nil)
			r.Name = objectlock.RecordName(foci.Name{Bucket: bucket, Key: "k"}, storetest.At(at))
			r.ID = foci.ObjectID(r.Name)
			storeAll(t, b.Backend, r)
		}
	}
	var items []wire.Tombstone
	scan := b.Garbage().BeginLeftovers(day, day)
	for after := (foci.Name{Bucket: "a"}); after != (foci.Name{}); {
		found, next, err := scan.LockRecords(after, 3)
		noError(t, err)
		for _, r := range found {
			object, version, _ := objectlock.ParseKey(r.Name.Key)
			items = append(items, wire.Tombstone{Object: object, Version: version})
		}
		after = next
	}
	lacks, err := b.Garbage().LacksVersions(items, true)
	if want := []bool{false, true, true, false, true, true, true, true}; err != nil || !slices.Equal(lacks, want) {
		t.Errorf("got %v and %v, want %v", lacks, err, want)
	}
	if w := b.Watermark(versions[0].ID); w.Version.Time < 950 {
		t.Errorf("the watermark %v would let a missing version arrive", w)
	}
}
