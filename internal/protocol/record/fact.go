package record

import (
	"github.com/zeebo/xxh3"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// A fact is a small record, a [Keep] or an [Erasure], that makes a statement about a version. The statement can never
// become false. Replicas therefore merge facts by union, in any order.
//
// A fact's record is derived entirely from the statement, so every process builds the same record. The fact's version
// lies just below the version of the record that it describes, and so below the object's base.

// Keep names the record that holds a version of an object, and states that a quorum has stored that record. If a
// version has several Keep facts, the fact with the highest At field applies.
type Keep struct {
	ID foci.Version // the version ID
	At foci.Version // the record that holds the version
}

// Append appends the binary encoding to b.
func (k *Keep) Append(b []byte) []byte {
	return codec.AppendVersion(codec.AppendVersion(b, k.ID), k.At)
}

// Decode reads the encoding that Append writes.
func (k *Keep) Decode(r *codec.Reader) { k.ID, k.At = r.Version(), r.Version() }

// Record returns the fact as a record of the named object.
func (k Keep) Record(id foci.ID, n foci.Name) Record {
	return factRecord(OpKeep, k.At, k.Append(nil), id, n)
}

// Erasure states that a version is deleted for good. The zero value erases nothing.
type Erasure struct {
	ID       foci.Version // the version ID
	AndOlder bool         // all versions with a lower ID are deleted too
}

const erasureSize = 16 + 1

// Covers reports whether e erases the version with the given ID.
func (e *Erasure) Covers(id foci.Version) bool {
	return !e.ID.IsZero() && (id == e.ID || e.AndOlder && id.Less(e.ID))
}

// Append appends the binary encoding to b.
func (e *Erasure) Append(b []byte) []byte {
	return codec.AppendBool(codec.AppendVersion(b, e.ID), e.AndOlder)
}

// Decode reads the encoding that Append writes.
func (e *Erasure) Decode(r *codec.Reader) { e.ID, e.AndOlder = r.Version(), r.Bool() }

// Record returns the fact as a record of the named object.
func (e Erasure) Record(id foci.ID, n foci.Name) Record {
	return factRecord(OpErase, e.ID, e.Append(nil), id, n)
}

func factRecord(op Op, about foci.Version, meta []byte, id foci.ID, n foci.Name) Record {
	r := Record{Entry: Entry{Op: op, Version: factVersion(op, about, meta)}, ID: id, Name: n, Meta: meta}
	r.Seal()
	return r
}

func factVersion(op Op, about foci.Version, meta []byte) foci.Version {
	return foci.Version{Time: max(about.Time-1, 0), Nonce: xxh3.HashSeed(meta, uint64(op)) | 1}
}

// KeepOf decodes the metadata of an [OpKeep] record.
func KeepOf(meta []byte) (k Keep, err error) {
	err = codec.Unmarshal(meta, &k)
	return k, err
}

// ErasureOf decodes the metadata of an [OpErase] record.
func ErasureOf(meta []byte) (e Erasure, err error) {
	err = codec.Unmarshal(meta, &e)
	return e, err
}

// Facts returns the facts that a versioned record implies. A replica must write them to its log
// before the record, so that it never holds the record without them.
func (c *Record) Facts() (facts []Record) {
	if !c.Op.IsVersioned() {
		return nil
	}
	h, err := VersionHeaderOf(c.Meta)
	if err != nil {
		return nil // Check rejects the record
	}
	if !h.Erased.ID.IsZero() {
		facts = append(facts, h.Erased.Record(c.ID, c.Name))
	}
	if !h.PrevID.IsZero() && !h.Erased.Covers(h.PrevID) {
		facts = append(facts, Keep{h.PrevID, h.Prev}.Record(c.ID, c.Name))
	}
	return facts
}

// checkFact validates a fact: the record must be exactly the record that encoding the fact produces.
func (c *Record) checkFact() error {
	var want Record
	switch c.Op {
	case OpKeep:
		if k, err := KeepOf(c.Meta); err == nil && !k.ID.IsZero() && !k.At.Less(k.ID) {
			want = k.Record(c.ID, c.Name)
		}
	case OpErase:
		if e, err := ErasureOf(c.Meta); err == nil && !e.ID.IsZero() {
			want = e.Record(c.ID, c.Name)
		}
	default:
		return nil
	}
	if want.Entry != c.Entry {
		return foci.Errorf(foci.Invalid, "record %v of %v: not a valid %v record", c.Version, c.Name, c.Op)
	}
	return nil
}
