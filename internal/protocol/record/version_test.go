package record

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/foci-store/foci"
)

func atTime(t int64) foci.Version { return foci.Version{Time: t, Nonce: 1} }

// versionedRecord returns a sealed record with version v and header h.
func versionedRecord(op Op, v foci.Version, h VersionHeader) Record {
	n := foci.Name{Bucket: "photos", Key: "cat"}
	r := Record{Entry: Entry{Op: op, Version: v}, ID: foci.ObjectID(n), Name: n, Meta: h.Append(new(Lineage).Append(nil))}
	r.Seal()
	return r
}

// FuzzVersionHeader checks that a header has one encoding, and that a valid record implies only
// valid facts below it.
func FuzzVersionHeader(f *testing.F) {
	f.Add((&VersionHeader{ID: atTime(9), Written: atTime(9), Older: true, Prev: atTime(5), PrevID: atTime(3), Erased: Erasure{atTime(2), true}}).Append(nil))
	f.Add([]byte{0xff})
	f.Fuzz(func(t *testing.T, b []byte) {
		h, err := VersionHeaderOf(append(new(Lineage).Append(nil), b...))
		if err != nil {
			return
		}
		if again := h.Append(nil); !bytes.Equal(again, b[:VersionHeaderSize]) {
			t.Fatalf("%x decodes to %+v, which encodes to %x", b, h, again)
		}
		r := versionedRecord(OpVersion, atTime(9), h)
		if r.Check() != nil {
			return
		}
		for _, fact := range r.Facts() {
			if err := fact.Check(); err != nil || !fact.Version.Less(r.Version) {
				t.Fatalf("the header %+v implies the fact %+v: %v", h, fact.Entry, err)
			}
		}
	})
}

// FuzzFacts checks that a fact has one encoding, and is valid only under its derived version.
func FuzzFacts(f *testing.F) {
	f.Add((&Keep{atTime(3), atTime(5)}).Append(nil))
	f.Add((&Erasure{atTime(3), true}).Append(nil))
	n := foci.Name{Bucket: "photos", Key: "cat"}
	f.Fuzz(func(t *testing.T, b []byte) {
		var r Record
		if k, err := KeepOf(b); err == nil {
			r = k.Record(foci.ObjectID(n), n)
		} else if e, err := ErasureOf(b); err == nil {
			r = e.Record(foci.ObjectID(n), n)
		} else {
			return
		}
		if !bytes.HasPrefix(b, r.Meta) {
			t.Fatalf("%x encodes to %x", b, r.Meta)
		}
		if r.Version.Nonce++; r.Check() == nil {
			t.Fatalf("the fact %x is valid under the version %v too", b, r.Version)
		}
	})
}

func TestRecordImpliesFacts(t *testing.T) {
	erased := Erasure{atTime(3), true}
	r := versionedRecord(OpVersion, atTime(9), VersionHeader{ID: atTime(9), Prev: atTime(5), PrevID: atTime(4), Erased: erased, Replaces: Erasure{ID: atTime(4)}})
	want := []Record{erased.Record(r.ID, r.Name), Keep{atTime(4), atTime(5)}.Record(r.ID, r.Name)}
	if got := r.Facts(); !reflect.DeepEqual(got, want) {
		t.Errorf("the facts are %+v, want the erasure and the predecessor, but not the replaced version", got)
	}
	r = versionedRecord(OpEmpty, atTime(9), VersionHeader{Prev: atTime(5), PrevID: atTime(2), Erased: erased})
	if got := r.Facts(); !reflect.DeepEqual(got, want[:1]) {
		t.Errorf("the facts are %+v, want no Keep for an erased predecessor", got)
	}
}

func TestInvalidVersionHeaders(t *testing.T) {
	for name, r := range map[string]Record{
		"version without an ID":     versionedRecord(OpVersion, atTime(9), VersionHeader{}),
		"empty record with an ID":   versionedRecord(OpEmpty, atTime(9), VersionHeader{ID: atTime(9)}),
		"newer ID":                  versionedRecord(OpMarker, atTime(9), VersionHeader{ID: atTime(10)}),
		"its own predecessor":       versionedRecord(OpVersion, atTime(9), VersionHeader{ID: atTime(9), Prev: atTime(9)}),
		"predecessor has no record": versionedRecord(OpVersion, atTime(9), VersionHeader{ID: atTime(9), PrevID: atTime(3)}),
		"erases a newer version":    versionedRecord(OpVersion, atTime(9), VersionHeader{ID: atTime(9), Erased: Erasure{ID: atTime(10)}}),
	} {
		if err := r.Check(); err == nil || foci.KindOf(err) != foci.Invalid {
			t.Errorf("%s: got %v, want Invalid", name, err)
		}
	}
}
