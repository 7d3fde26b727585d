package record

import (
	"bytes"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// FuzzVoid: a record whose metadata is any bytes is refused, or says what it takes away
// and means the same when encoded again.
func FuzzVoid(f *testing.F) {
	w := Void{Version: foci.Version{Time: 5, Nonce: 6}, Above: true}
	f.Add(uint8(OpVoid), w.Append(nil), []byte(nil))
	f.Add(uint8(OpRestore), append(w.Append(nil), "meta"...), []byte("content"))
	f.Add(uint8(OpRetract), w.Append(nil)[:VoidSize-1], []byte(nil))
	f.Add(uint8(9), []byte(nil), []byte(nil))
	f.Fuzz(func(t *testing.T, op uint8, meta, payload []byte) {
		r := Record{Entry: Entry{Op: Op(op), Version: foci.Version{Time: 10, Nonce: 1}, Size: uint64(len(payload))}, Name: foci.Name{Bucket: "books", Key: "emma"}, Meta: meta, Payload: payload}
		r.ID = foci.ObjectID(r.Name)
		r.Seal()
		if r.Check() != nil || !r.Op.Voids() {
			return
		}
		w, err := VoidOf(meta)
		if err != nil || !w.Version.Less(r.Version) || w.Version.IsZero() {
			t.Fatalf("accepted, and takes %+v away: %v", w, err)
		}
		if b := append(w.Append(nil), ContentMeta(r.Op, meta)...); !bytes.Equal(b, meta) {
			t.Fatalf("%x means %x", meta, b)
		}
		if r.Op != OpRestore && (len(payload) > 0 || len(meta) != VoidSize) {
			t.Fatalf("a %v with content", r.Op)
		}
	})
}

// TestUnknownOperation: a record of an operation of a newer version is read, and refused
// by its number; as an entry of a log it is malformed.
func TestUnknownOperation(t *testing.T) {
	name := foci.Name{Bucket: "books", Key: "emma"}
	r := Record{Entry: Entry{Op: OpErase + 1, Version: foci.Version{Time: 1, Nonce: 1}}, ID: foci.ObjectID(name), Name: name}
	r.Seal()
	var back Record
	if err := codec.Unmarshal(r.Append(nil), &back); err != nil {
		t.Fatal(err)
	}
	err := back.Check()
	if err == nil || foci.KindOf(err) != foci.Invalid || !bytes.Contains([]byte(err.Error()), []byte("operation 20")) {
		t.Errorf("%v, want Invalid that names operation 20", err)
	}
	if err := codec.Unmarshal(r.Entry.Append(nil), new(Entry)); err == nil {
		t.Error("an entry of an unknown operation was decoded")
	}
}

func TestCovers(t *testing.T) {
	v := func(t int64) foci.Version { return foci.Version{Time: t, Nonce: 1} }
	for _, c := range []struct {
		above bool
		v     int64
		base  int64
		want  bool
	}{
		{false, 5, 5, true},
		{false, 6, 5, false},
		{true, 5, 5, true},
		{true, 6, 5, true},
		{true, 6, 0, true},
		{true, 6, 3, true},
		{true, 7, 7, false},
		{true, 8, 7, false},
		{true, 4, 3, false},
	} {
		base := v(c.base)
		if c.base == 0 {
			base = foci.Version{}
		}
		w := Void{Version: v(5), Above: c.above}
		if got := w.Covers(v(c.v), base); got != c.want {
			t.Errorf("5 (above %v) covers %d above base %d: %v", c.above, c.v, c.base, got)
		}
	}
}
