package store

import (
	"bytes"
	"runtime"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// appendLog makes an object of appends of x.
func appendLog(t *testing.T, b *Backend, appends, size int) {
	t.Helper()
	payload := bytes.Repeat([]byte("x"), size)
	done := make(chan error, appends)
	for i := range appends {
		r := storetest.Record(record.OpAppend, "log", storetest.Now+int64(i), payload, nil)
		b.Put(&wire.Store{Record: r}, func(_ bool, err error) { done <- err })
	}
	for range appends {
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
}

// TestFetchCopiesOnce: an answer of many small payloads takes memory for what it
// holds, not for each payload anew.
func TestFetchCopiesOnce(t *testing.T) {
	const appends, size = 500, 1 << 10
	o := testOptions(vfs.NewCrashable())
	o.SegmentBytes = 4 << 20
	b := open(t, o)
	defer b.Close()
	appendLog(t, b, appends, size)
	f := &wire.Fetch{ID: foci.ObjectID(foci.Name{Bucket: "bucket", Key: "log"}), MaxBytes: foci.MaxPayload}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, body, err := b.Fetch(f, nil)
	runtime.ReadMemStats(&after)
	if err != nil || len(body) != appends*size {
		t.Fatalf("%d bytes, %v", len(body), err)
	}
	if took, most := after.TotalAlloc-before.TotalAlloc, uint64(4*len(body)); took > most {
		t.Errorf("%d bytes of memory were taken for %d, at most %d are expected", took, len(body), most)
	}
}

// TestNoInlineOfNothing: a query for no content gets no record, even if the
// object's content is empty; a query for some gets it.
func TestNoInlineOfNothing(t *testing.T) {
	t.Parallel()
	b := open(t, testOptions(vfs.NewCrashable()))
	defer closeIt(t, b)
	r := storetest.Record(record.OpPut, "empty", 1, nil, []byte("secret"))
	if _, err := storetest.Put(b, r); err != nil {
		t.Fatal(err)
	}
	if v, rec, err := b.Query(r.ID, 0); err != nil || rec != nil || v.Count != 1 {
		t.Errorf("without content: %+v, %+v, %v", v, rec, err)
	}
	if _, rec, err := b.Query(r.ID, 1); err != nil || rec == nil || string(rec.Meta) != "secret" {
		t.Errorf("with content: %+v, %v", rec, err)
	}
}

// TestFetchedVoidsSayWhat: an entry that takes a version away has that part of its
// metadata, even if no payload is asked for and wherever it stands in the page.
func TestFetchedVoidsSayWhat(t *testing.T) {
	t.Parallel()
	b := open(t, testOptions(vfs.NewCrashable()))
	defer closeIt(t, b)
	void := storetest.VoidMeta(1, true)
	for _, r := range []record.Record{
		storetest.Record(record.OpPut, "k", 1, []byte("a"), []byte("meta")),
		storetest.Record(record.OpPut, "k", 2, []byte("b"), []byte("meta")),
		storetest.Record(record.OpRestore, "k", 3, []byte("c"), append(storetest.VoidMeta(1, true), "meta"...)),
		storetest.Record(record.OpVoid, "k", 4, nil, void),
	} {
		if _, err := storetest.Put(b, r); err != nil {
			t.Fatal(err)
		}
	}
	for _, bytesWanted := range []uint32{0, 1} {
		rep, _, err := b.Fetch(&wire.Fetch{ID: foci.ObjectID(foci.Name{Bucket: "bucket", Key: "k"}), MaxBytes: bytesWanted}, nil)
		if err != nil || len(rep.Entries) != 4 {
			t.Fatalf("%+v, %v", rep, err)
		}
		for i, want := range [][]byte{[]byte("meta"), nil, void, void} {
			if !bytes.Equal(rep.Entries[i].Meta, want) {
				t.Errorf("%d bytes asked for: metadata of entry %d is %q, want %q", bytesWanted, i, rep.Entries[i].Meta, want)
			}
		}
	}
}

// TestStat: the metadata of the base comes without payload, whatever was appended to it.
func TestStat(t *testing.T) {
	t.Parallel()
	b := open(t, testOptions(vfs.NewCrashable()))
	defer closeIt(t, b)
	for i, c := range []struct {
		r    record.Record
		want string // the metadata; "" = none
	}{
		{storetest.Record(record.OpAppend, "k", 1, []byte("lone"), []byte("of an append")), ""},
		{storetest.Record(record.OpPut, "k", 2, make([]byte, 100_000), []byte("first")), "first"},
		{storetest.Record(record.OpAppend, "k", 3, []byte("more"), []byte("of another append")), "first"},
		{storetest.Record(record.OpPut, "k", 4, nil, []byte("second")), "second"},
		{storetest.Record(record.OpRemove, "k", 5, nil, nil), ""},
		{storetest.Record(record.OpAppend, "k", 6, []byte("again"), []byte("of a third")), ""},
		{storetest.Chunk(1, 1, 7, []byte("chunk")), "-"},
	} {
		if _, err := storetest.Put(b, c.r); err != nil {
			t.Fatal(err)
		}
		want, _, err := b.Query(c.r.ID, 0)
		if err != nil {
			t.Fatal(err)
		}
		v, rec, err := b.Stat(c.r.ID)
		if err != nil || v != want || (rec != nil) != (c.want != "") {
			t.Fatalf("%d: %+v, %+v, %v", i, v, rec, err)
		}
		if rec != nil && (string(rec.Meta) != c.want && c.want != "-" || rec.Version != v.Base || len(rec.Payload) > 0) {
			t.Errorf("%d: %+v, want %q", i, rec, c.want)
		}
		if v, err := b.ReplicaState(c.r.ID); err != nil || v != want {
			t.Errorf("%d: for a write %+v, want %+v: %v", i, v, want, err)
		}
	}
	if v, rec, err := b.Stat(foci.ID{1}); err != nil || rec != nil || v.Count != 0 {
		t.Errorf("of no object: %+v, %+v, %v", v, rec, err)
	}
}
