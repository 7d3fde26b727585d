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

// A header row is a copy of a record's header as the log stores it, so the metadata of an encrypted record stays
// encrypted. Header rows lie in name order, and serve listings:
//
//   - Each version, delete marker and fact has its own row. An object's rows are ordered newest first.
//   - An unversioned base with content is stored in the object's single base row, which the next base overwrites.

// HasOwnHeaderRow reports whether each record with this operation has its own header row.
func HasOwnHeaderRow(op record.Op) bool { return hasAbout(op) }

// UsesBaseRow reports whether a base with this operation is described by its object's base row.
func UsesBaseRow(op record.Op) bool {
	return op.IsBase() && !op.IsTombstone() && !op.IsVersioned() && op != record.OpChunk
}

// baseHeaderKey returns the key of an object's base row, which is also the prefix of the object's other header rows.
func baseHeaderKey(b []byte, n foci.Name) []byte {
	b = append(append(append(b, rowHeader), n.Bucket...), 0)
	return append(append(b, n.Key...), 0)
}

func headerKey(b []byte, n foci.Name, op record.Op, v foci.Version) []byte {
	if b = baseHeaderKey(b, n); !HasOwnHeaderRow(op) {
		return b
	}
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, ^uint64(v.Time)), ^v.Nonce)
}

// The first byte of an encoded header holds these flags.
const (
	headerEntry     = 1 << iota // The complete entry follows. Otherwise only the operation follows.
	headerEncrypted             // The envelope follows the entry, without the tags of the payload's blocks.
)

// appendHeader encodes a header without its name and version. It omits most of the entry unless withEntry is set or a
// reader needs the entry to interpret the header.
func appendHeader(b []byte, rec *segment.Record, withEntry bool) []byte {
	switch {
	case rec.Encrypted:
		b = append(appendShape(append(b, headerEntry|headerEncrypted), &rec.Entry), rec.Hash[:]...)
		b = codec.AppendBytes(b, envelope.CutBlockTags(rec.Extension, &rec.Entry))
	case withEntry || rec.Op.HoldsVersion() || rec.IsHeaderless():
		b = append(appendShape(append(b, headerEntry), &rec.Entry), rec.Hash[:]...)
	default:
		b = append(b, 0, byte(rec.Op))
	}
	return append(binary.AppendUvarint(b, uint64(len(rec.Meta))), rec.Meta...)
}

// readHeader decodes the output of appendHeader. The record shares no memory with the row.
func readHeader(r *codec.Reader, rec *segment.Record) {
	flags := r.U8()
	if flags&headerEntry != 0 {
		readShape(r, &rec.Entry)
		r.Fixed(rec.Hash[:])
	} else {
		rec.Op = record.Op(r.U8())
	}
	rec.Encrypted = flags&headerEncrypted != 0
	if rec.Encrypted {
		rec.Extension = envelope.PadBlockTags(r.Bytes(segment.MaxExtension), &rec.Entry)
	}
	length := r.Uvarint()
	if flags > headerEntry|headerEncrypted || !rec.Op.Valid() || length > foci.MaxMetaLen {
		r.Fail()
		return
	}
	rec.Meta = make([]byte, length)
	r.Fixed(rec.Meta)
}

// SetHeader sets the header row of a record. The record must either have its own header row or be its object's base.
func (r *Rows) SetHeader(rec *segment.Record) {
	b := headerKey(r.memory, rec.Name, rec.Op, rec.Version)
	value := len(b)
	if !HasOwnHeaderRow(rec.Op) {
		b = appendVersion(b, rec.Version)
	}
	r.put(value, appendHeader(b, rec, false))
}

// DeleteHeader deletes the header row of the record with the given operation and version.
func (r *Rows) DeleteHeader(n foci.Name, op record.Op, v foci.Version) {
	r.drop(headerKey(r.memory, n, op, v))
}

// Headers looks up header rows in a snapshot of the index. Lookups in the order of the rows read the index's files
// sequentially. Headers is not safe for concurrent use.
type Headers struct {
	rows *scan
	key  []byte
}

// Headers starts a series of lookups for the keys of one bucket, from first to last inclusive. The caller must close the result.
func (x *Index) Headers(bucket, first, last string) (*Headers, error) {
	lower := baseHeaderKey(nil, foci.Name{Bucket: bucket, Key: first})
	rows, err := x.scan(lower, prefixSuccessor(baseHeaderKey(nil, foci.Name{Bucket: bucket, Key: last})))
	return &Headers{rows: rows}, err
}

// Find returns the stored header of a base or a version, or nil if no row describes that record. id must be the ID of
// the name, and op selects the kind of row. The entry of a plain unversioned record has only its operation and version.
// The envelope of an encrypted record can decrypt the metadata, but not the payload.
func (h *Headers) Find(id *foci.ID, n foci.Name, op record.Op, v foci.Version) (*segment.RecordHeader, error) {
	h.key = headerKey(h.key[:0], n, op, v)
	if !h.rows.seek(h.key) || !bytes.Equal(h.rows.key, h.key) {
		return nil, h.rows.err()
	}
	header, r := new(segment.RecordHeader), codec.NewReader(h.rows.row)
	header.Kind, header.ID, header.Name, header.Version = segment.Object, *id, n, v
	if !HasOwnHeaderRow(op) && readVersion(r) != v {
		return nil, nil
	}
	if readHeader(r, &header.Record); r.Bad() {
		return nil, badRow("header")
	}
	return header, nil
}

// Each calls yield for the versions, delete markers and facts of an object, newest first, until yield returns false.
// The records lack their ID and name.
func (h *Headers) Each(n foci.Name, yield func(*segment.Record) bool) error {
	h.key = baseHeaderKey(h.key[:0], n)
	for ok := h.rows.seek(h.key); ok && bytes.HasPrefix(h.rows.key, h.key); ok = h.rows.next() {
		inverted := h.rows.key[len(h.key):]
		if len(inverted) != 16 { // This is the base row.
			continue
		}
		var rec segment.Record
		rec.Version = foci.Version{Time: int64(^binary.BigEndian.Uint64(inverted)), Nonce: ^binary.BigEndian.Uint64(inverted[8:])}
		r := codec.NewReader(h.rows.row)
		if readHeader(r, &rec); r.Bad() {
			return badRow("header")
		}
		if !yield(&rec) {
			return nil
		}
	}
	return h.rows.err()
}

// Close releases the snapshot.
func (h *Headers) Close() error { return h.rows.close() }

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
