package index

import (
	"bytes"
	"encoding/binary"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/envelope"
	"github.com/foci-store/foci/internal/storage/segment"
)

// A head row is a copy of a record's head as the log stores it, so the metadata of an encrypted record stays
// encrypted. Head rows lie in name order, and serve listings:
//
//   - Each version, delete marker and fact has its own row. An object's rows are ordered newest first.
//   - An unversioned base with content has the object's base row, which the next base replaces.

// HasOwnHeadRow reports whether each record with this operation has its own head row.
func HasOwnHeadRow(op record.Op) bool { return hasAbout(op) }

// UsesBaseRow reports whether a base with this operation is described by its object's base row.
func UsesBaseRow(op record.Op) bool {
	return op.IsBase() && !op.IsTombstone() && !op.IsVersioned() && op != record.OpChunk
}

// baseHeadKey returns the key of an object's base row, which is also the prefix of the object's other head rows.
func baseHeadKey(b []byte, n foci.Name) []byte {
	b = append(append(append(b, rowHead), n.Bucket...), 0)
	return append(append(b, n.Key...), 0)
}

func headKey(b []byte, n foci.Name, op record.Op, v foci.Version) []byte {
	if b = baseHeadKey(b, n); !HasOwnHeadRow(op) {
		return b
	}
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, ^uint64(v.Time)), ^v.Nonce)
}

// The first byte of an encoded head holds these flags.
const (
	headEntry     = 1 << iota // The complete entry follows. Otherwise only the operation follows.
	headEncrypted             // The envelope follows the entry, without the tags of the payload's blocks.
)

// appendHead encodes a head without its name and version. It omits most of the entry unless withEntry is set or a
// reader needs the entry to interpret the head.
func appendHead(b []byte, rec *segment.Record, withEntry bool) []byte {
	switch {
	case rec.Encrypted:
		b = append(appendShape(append(b, headEntry|headEncrypted), &rec.Entry), rec.Hash[:]...)
		b = codec.AppendBytes(b, envelope.CutBlockTags(rec.Extension, &rec.Entry))
	case withEntry || rec.Op.HoldsVersion() || rec.IsHeadless():
		b = append(appendShape(append(b, headEntry), &rec.Entry), rec.Hash[:]...)
	default:
		b = append(b, 0, byte(rec.Op))
	}
	return append(binary.AppendUvarint(b, uint64(len(rec.Meta))), rec.Meta...)
}

// readHead reads what appendHead wrote. The record shares no memory with the row.
func readHead(r *codec.Reader, rec *segment.Record) {
	flags := r.U8()
	if flags&headEntry != 0 {
		readShape(r, &rec.Entry)
		r.Fixed(rec.Hash[:])
	} else {
		rec.Op = record.Op(r.U8())
	}
	if rec.Encrypted = flags&headEncrypted != 0; rec.Encrypted {
		rec.Extension = envelope.PadBlockTags(r.Bytes(segment.MaxExtension), &rec.Entry)
	}
	length := r.Uvarint()
	if flags > headEntry|headEncrypted || !rec.Op.Valid() || length > foci.MaxMetaLen {
		r.Fail()
		return
	}
	rec.Meta = make([]byte, length)
	r.Fixed(rec.Meta)
}

// SetHead sets the head row of a record. The record must either have its own head row or be its object's base.
func (r *Rows) SetHead(rec *segment.Record) {
	b := headKey(r.memory, rec.Name, rec.Op, rec.Version)
	value := len(b)
	if !HasOwnHeadRow(rec.Op) {
		b = appendVersion(b, rec.Version)
	}
	r.put(value, appendHead(b, rec, false))
}

// DeleteHead deletes the head row of the record with the given operation and version.
func (r *Rows) DeleteHead(n foci.Name, op record.Op, v foci.Version) {
	r.drop(headKey(r.memory, n, op, v))
}

// Heads looks up head rows in a snapshot of the index. Lookups in the order of the rows read the index's files
// sequentially. Heads is not safe for concurrent use.
type Heads struct {
	rows *scan
	key  []byte
}

// Heads starts a series of lookups for the keys of one bucket, from first to last inclusive. The caller must close the result.
func (x *Index) Heads(bucket, first, last string) (*Heads, error) {
	lower := baseHeadKey(nil, foci.Name{Bucket: bucket, Key: first})
	rows, err := x.scan(lower, prefixSuccessor(baseHeadKey(nil, foci.Name{Bucket: bucket, Key: last})))
	return &Heads{rows: rows}, err
}

// Find returns the stored head of a base or a version, or nil if no row describes that record. id must be the ID of
// the name, and op selects the kind of row. The entry of a plain unversioned record has only its operation and version.
// The envelope of an encrypted record can decrypt the metadata, but not the payload.
func (h *Heads) Find(id *foci.ID, n foci.Name, op record.Op, v foci.Version) (*segment.Head, error) {
	h.key = headKey(h.key[:0], n, op, v)
	if !h.rows.seek(h.key) || !bytes.Equal(h.rows.key, h.key) {
		return nil, h.rows.err()
	}
	head, r := new(segment.Head), codec.NewReader(h.rows.row)
	head.Kind, head.ID, head.Name, head.Version = segment.Object, *id, n, v
	if !HasOwnHeadRow(op) && readVersion(r) != v {
		return nil, nil
	}
	if readHead(r, &head.Record); r.Bad() {
		return nil, badRow("head")
	}
	return head, nil
}

// Each calls yield for the versions, delete markers and facts of an object, newest first, until yield returns false.
// The records lack their ID and name.
func (h *Heads) Each(n foci.Name, yield func(*segment.Record) bool) error {
	h.key = baseHeadKey(h.key[:0], n)
	for ok := h.rows.seek(h.key); ok && bytes.HasPrefix(h.rows.key, h.key); ok = h.rows.next() {
		inverted := h.rows.key[len(h.key):]
		if len(inverted) != 16 { // This is the base row.
			continue
		}
		var rec segment.Record
		rec.Version = foci.Version{Time: int64(^binary.BigEndian.Uint64(inverted)), Nonce: ^binary.BigEndian.Uint64(inverted[8:])}
		r := codec.NewReader(h.rows.row)
		if readHead(r, &rec); r.Bad() {
			return badRow("head")
		}
		if !yield(&rec) {
			return nil
		}
	}
	return h.rows.err()
}

// Close releases the snapshot.
func (h *Heads) Close() error { return h.rows.close() }

// SetNameWithVersions is like [Rows.SetName], and adds the summary of the version set to the listing row.
func (r *Rows) SetNameWithVersions(n foci.Name, s *Summary) {
	b := nameKey(r.memory, n.Bucket, n.Key)
	r.put(len(b), s.Versions.append(s.appendState(b), s.ReplicaState.Base))
}

// ListedVersions returns the summary of an object's version set from its listing row. ok is false if the object has no
// listing row, or if the row has no summary.
func (x *Index) ListedVersions(n foci.Name) (set VersionSet, ok bool, err error) {
	key := nameKey(nil, n.Bucket, n.Key)
	err = x.each(key, append(key[:len(key):len(key)], 0), func(_, row []byte) (bool, error) {
		var s Summary
		r := codec.NewReader(row)
		s.readState(r)
		if ok = r.More(); ok {
			set.read(r, s.ReplicaState.Base)
		}
		if r.Bad() {
			return false, badRow("name")
		}
		return false, nil
	})
	return set, ok && err == nil, err
}
