package index

import (
	"encoding/binary"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/segment"
)

// VersionSet summarizes the version set of an object; see package versionset. It is zero, and takes
// no space, for an object that has neither a versioned record nor a fact.
type VersionSet struct {
	Last  foci.Version // Last is the newest versioned record. It is normally the base.
	Floor foci.Version // Floor is the ID up to which all versions are erased.
	Sum   record.Hash  // Sum is the digest of the set.

	Kept   uint64 // Kept counts the rows of the version set, called set rows, that name a record.
	Erased uint64 // Erased counts the set rows of erased versions.

	// Noncurrent counts the versions, including delete markers, whose record this replica has. It
	// excludes the version that the base holds. NoncurrentBytes is the size of their content.
	Noncurrent, NoncurrentBytes uint64
}

// The first byte of an encoded VersionSet holds these flags.
const (
	setLast  = 1 << iota // Last differs from the base, and follows
	setFacts             // the other fields follow
)

func (s *VersionSet) append(b []byte, base foci.Version) []byte {
	at := len(b)
	b = append(b, 0)
	if s.Last != base {
		b[at] |= setLast
		b = appendVersion(b, s.Last)
	}
	if *s == (VersionSet{Last: s.Last}) {
		return b
	}
	b[at] |= setFacts
	b = append(appendVersion(b, s.Floor), s.Sum[:]...)
	for _, n := range [...]uint64{s.Kept, s.Erased, s.Noncurrent, s.NoncurrentBytes} {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

func (s *VersionSet) read(r *codec.Reader, base foci.Version) {
	flags := r.U8()
	if flags&^(setLast|setFacts) != 0 {
		r.Fail()
	}
	if s.Last = base; flags&setLast != 0 {
		s.Last = readVersion(r)
	}
	if flags&setFacts != 0 {
		s.Floor = readVersion(r)
		r.Fixed(s.Sum[:])
		s.Kept, s.Erased, s.Noncurrent, s.NoncurrentBytes = r.Uvarint(), r.Uvarint(), r.Uvarint(), r.Uvarint()
	}
}

// keepsOnly reports whether the set certainly names no record except the base. The Noncurrent field alone cannot show
// that, because it omits the versions whose records this replica has missed. The digest alone is not enough either. A
// client could add erasures until the digest has a chosen value, and so hide a locked version from listings.
func (s *VersionSet) keepsOnly(base foci.Version) bool {
	row := versionset.Row{At: base}
	return s.Kept == 0 || s.Kept == 1 && s.Erased == 0 && s.Noncurrent == 0 && s.Sum == row.Sum(base, true)
}

// HasVersions reports whether the object has a versioned record or a fact.
func (s *Summary) HasVersions() bool { return s.Versions != VersionSet{} }

// DigestState returns the state that the digest sums cover.
func (s *Summary) DigestState() record.ReplicaState {
	if !s.HasVersions() {
		return s.ReplicaState
	}
	return digest.WithVersions(s.ReplicaState, s.Versions.Sum, s.Versions.Kept > 0)
}

// hasAbout reports whether [Placed.About] is set for records with this operation.
func hasAbout(op record.Op) bool { return op.HoldsVersion() || op.IsFact() }

// Place returns the row of a valid record at the given location.
func Place(r *record.Record, loc segment.Loc) Placed {
	p := Placed{Entry: r.Entry, Loc: loc}
	p.Entry.Encryption = "" // only the log stores encryption labels
	switch {                // the errors are ignored, because the record is valid
	case r.Op.HoldsVersion():
		h, _ := record.VersionHeaderOf(r.Meta)
		p.About = h.ID
	case r.Op == record.OpKeep:
		k, _ := record.KeepOf(r.Meta)
		p.About = k.ID
	case r.Op == record.OpErase:
		e, _ := record.ErasureOf(r.Meta)
		p.About = e.ID
	}
	return p
}

// setKey returns the key of a set row. The bits of the version ID are inverted, so that a forward
// scan returns the newest version first.
func setKey(b []byte, id *foci.ID, v foci.Version) []byte {
	b = append(append(b, rowSet), id[:keyLen]...)
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, ^uint64(v.Time)), ^v.Nonce)
}

// parseSetRow decodes a set row, which is a zero byte for an erased version and otherwise the
// version of the record.
func parseSetRow(b []byte) (row versionset.Row, err error) {
	if len(b) == 1 && b[0] == 0 {
		return versionset.Row{Erased: true}, nil
	}
	r := codec.NewReader(b)
	if row.At = readVersion(r); r.Bad() || row.At.IsZero() {
		err = badRow("version set")
	}
	return row, err
}

// PutSetRow adds or replaces the set row of a version ID.
func (r *Rows) PutSetRow(id *foci.ID, v foci.Version, row versionset.Row) error {
	b := setKey(r.memory, id, v)
	if row.Erased {
		return r.set(len(b), append(b, 0))
	}
	return r.set(len(b), appendVersion(b, row.At))
}

// DeleteSetRow deletes the set row of a version ID.
func (r *Rows) DeleteSetRow(id *foci.ID, v foci.Version) error {
	return r.remove(setKey(r.memory, id, v))
}

// SetRow returns the set row of a version ID, or the zero Row if there is none.
func (x *Index) SetRow(id *foci.ID, v foci.Version) (versionset.Row, error) {
	var key [1 + keyLen + 16]byte
	var dst [16]byte
	row, err := x.get(dst[:0], setKey(key[:0], id, v))
	if err != nil || row == nil {
		return versionset.Row{}, err
	}
	return parseSetRow(row)
}

// SetRows calls yield for the set rows with floor < ID <= newest, in descending order, until yield
// returns false.
func (x *Index) SetRows(id *foci.ID, floor, newest foci.Version, yield func(foci.Version, versionset.Row) bool) error {
	return x.each(setKey(nil, id, newest), setKey(nil, id, floor), func(key, b []byte) (bool, error) {
		v, err := keyVersion(key)
		if err != nil {
			return false, err
		}
		row, err := parseSetRow(b)
		return err == nil && yield(foci.Version{Time: ^v.Time, Nonce: ^v.Nonce}, row), err
	})
}
