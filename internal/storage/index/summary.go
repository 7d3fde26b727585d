package index

import (
	"encoding/binary"
	"math"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Summary is the index row of an object. It holds the object's replica state without the watermark. If the content is a
// single record, it also holds that record's location.
type Summary struct {
	ReplicaState record.ReplicaState
	Total        uint64 // transactions held, including history; if there are several, each has a version row
	Sole         bool   // the content is one record, or the object's only record is a void or a fact
	Set          uint32 // the bucket's set of groups at the last change; 0: the default set
	Placed              // the single record, if Sole is set

	Versions VersionSet // only in the object row
}

// Placed is a transaction and the location of its record in the log.
type Placed struct {
	Entry record.Entry
	Loc   segment.Loc
	About foci.Version // the ID of the version that the record holds or states a fact about; otherwise zero
}

// A state is the encoding that object rows and name rows share. Its first byte holds these
// flags.
const (
	stateSole    = 1 << iota // the content is one record, whose entry and location follow
	stateDerived             // the replica state is derived from that entry
	stateNewest              // the newest version is that of the base
	stateEntry               // the entry's version is that of the base
	stateKnown   = stateSole | stateDerived | stateNewest | stateEntry
)

// derived returns the replica state of an object whose only record is e.
func derived(e *record.Entry) (record.ReplicaState, error) {
	return object.Apply(record.ReplicaState{}, e, func(func(record.Entry) bool) {})
}

// appendState encodes the replica state and, if the content is one record, its entry and
// location. The result is a whole name row, or part of an object row.
func (s *Summary) appendState(b []byte) []byte {
	flags := byte(0)
	if s.Sole {
		flags = stateSole
		if v, err := derived(&s.Entry); err == nil && v == s.ReplicaState {
			return appendVersion(appendPlaced(append(b, flags|stateDerived), &s.Placed), s.Entry.Version)
		}
	}
	if s.ReplicaState.Newest == s.ReplicaState.Base {
		flags |= stateNewest
	}
	own := s.Sole && s.Entry.Version != s.ReplicaState.Base
	if s.Sole && !own {
		flags |= stateEntry
	}
	b = appendVersion(append(b, flags), s.ReplicaState.Base)
	b = binary.AppendUvarint(append(b, byte(s.ReplicaState.BaseOp)), uint64(s.ReplicaState.Count))
	b = binary.AppendUvarint(append(b, s.ReplicaState.Sum[:]...), s.ReplicaState.Size)
	if flags&stateNewest == 0 {
		b = appendVersion(b, s.ReplicaState.Newest)
	}
	if s.Sole {
		b = appendPlaced(b, &s.Placed)
	}
	if own {
		b = appendVersion(b, s.Entry.Version)
	}
	return b
}

// readState decodes the output of appendState.
func (s *Summary) readState(r *codec.Reader) {
	flags := r.U8()
	if flags&^byte(stateKnown) != 0 {
		r.Fail()
	}
	s.Sole = flags&stateSole != 0
	if flags&stateDerived != 0 {
		s.Placed = readPlaced(r)
		s.Entry.Version = readVersion(r)
		if v, err := derived(&s.Entry); err == nil && s.Sole {
			s.ReplicaState = v
		} else {
			r.Fail()
		}
		return
	}
	s.ReplicaState.Base = readVersion(r)
	s.ReplicaState.BaseOp = record.Op(r.U8())
	count := r.Uvarint()
	if s.ReplicaState.Count = uint32(count); uint64(s.ReplicaState.Count) != count {
		r.Fail()
	}
	r.Fixed(s.ReplicaState.Sum[:])
	s.ReplicaState.Size = r.Uvarint()
	s.ReplicaState.Newest = s.ReplicaState.Base
	if flags&stateNewest == 0 {
		s.ReplicaState.Newest = readVersion(r)
	}
	if !s.Sole {
		return
	}
	s.Placed = readPlaced(r)
	if s.Entry.Version = s.ReplicaState.Base; flags&stateEntry == 0 {
		s.Entry.Version = readVersion(r)
	}
}

// append encodes the part of an object row that follows the rest of the id.
func (s *Summary) append(b []byte) []byte {
	return s.appendSet(s.appendState(binary.AppendUvarint(b, s.Total)))
}

// appendSet appends s.Set to an object row, unless it is the default set. If the object has versions,
// it appends both s.Set and s.Versions.
func (s *Summary) appendSet(b []byte) []byte {
	if s.HasVersions() {
		return s.Versions.append(binary.LittleEndian.AppendUint32(b, s.Set), s.ReplicaState.Base)
	}
	if s.Set != 0 {
		b = binary.LittleEndian.AppendUint32(b, s.Set)
	}
	return b
}

// parseObject decodes the object row found for id. ok is false if the row belongs to another id
// with the same key prefix. A client can cause this on purpose by requesting a made-up id.
func parseObject(id *foci.ID, row []byte) (s Summary, ok bool, err error) {
	rest, named, b, ok := takeIDSuffix(row)
	var key [1 + keyLen]byte
	whose, fits := rowID(objectKey(key[:0], id), rest, named)
	if !ok || !fits {
		return s, false, badRow("object")
	}
	if whose != *id {
		return s, false, nil
	}
	s, err = parseSummary(b)
	return s, err == nil, err
}

func parseSummary(b []byte) (s Summary, err error) {
	r := codec.NewReader(b)
	s.Total = r.Uvarint()
	s.readState(r)
	if r.More() {
		s.Set = r.U32()
	}
	if r.More() {
		s.Versions.read(r, s.ReplicaState.Base)
	}
	if r.Bad() {
		err = badRow("object")
	}
	return s, err
}

// appendVersion encodes a version. The encoding ends with the high bytes of the time, which
// neighboring rows tend to share, so that the rows compress better; see appendPlaced.
func appendVersion(b []byte, v foci.Version) []byte {
	b = binary.LittleEndian.AppendUint64(b, v.Nonce)
	return binary.LittleEndian.AppendUint64(b, uint64(v.Time))
}

func readVersion(r *codec.Reader) foci.Version {
	v := foci.Version{Nonce: r.U64(), Time: r.I64()}
	if v.Time < 0 || v.Time >= foci.MaxTime {
		r.Fail()
		return foci.Version{}
	}
	return v
}

// These flags share a byte with the entry's operation.
const (
	entryManifest = 1 << 7
	entryLength   = 1 << 6 // the payload length differs from the content size and is stored separately
	entryShard    = 1 << 5 // the record is a shard or stub, whose form follows the lengths
	// entryCompressed and the compressed length precede the entry of a compressed record.
	// No operation has this number.
	entryCompressed = 31
)

// appendPlaced encodes a version row: an entry without its version, and the entry's location.
//
// The fields that neighboring rows tend to share come first, and the random ones last: Snappy shortens only runs of
// four repeated bytes or more.
func appendPlaced(b []byte, p *Placed) []byte {
	e, l := &p.Entry, &p.Loc
	b = binary.AppendUvarint(binary.AppendUvarint(appendShape(b, e), uint64(l.HeaderLen)), l.Segment)
	b = append(binary.AppendUvarint(b, uint64(l.Offset)), e.Hash[:]...)
	if hasAbout(e.Op) {
		b = appendVersion(b, p.About)
	}
	return b
}

// appendShape encodes an entry without its version and hash.
func appendShape(b []byte, e *record.Entry) []byte {
	if e.IsCompressed() {
		b = binary.AppendUvarint(append(b, entryCompressed), uint64(e.Compressed))
	}
	op := byte(e.Op)
	if e.Manifest {
		op |= entryManifest
	}
	if uint64(e.Length) != e.Size {
		op |= entryLength
	}
	if !e.Shard.IsFull() {
		op |= entryShard
	}
	b = binary.AppendUvarint(append(b, op), e.Size)
	if op&entryLength != 0 {
		b = binary.AppendUvarint(b, uint64(e.Length))
	}
	if op&entryShard != 0 {
		b = e.Shard.Append(b)
	}
	return b
}

// readShape reads what appendShape wrote.
func readShape(r *codec.Reader, e *record.Entry) {
	op, compressed := r.U8(), uint64(0)
	if op == entryCompressed {
		compressed = r.Uvarint()
		op = r.U8()
	}
	e.Op, e.Manifest = record.Op(op&^(entryManifest|entryLength|entryShard)), op&entryManifest != 0
	e.Size = r.Uvarint()
	length := e.Size
	if op&entryLength != 0 {
		length = r.Uvarint()
	}
	if op&entryShard != 0 {
		if e.Shard.Decode(r); e.Shard.IsFull() {
			r.Fail()
		}
	}
	if max(length, compressed) > math.MaxUint32 || !e.Op.Valid() {
		r.Fail()
	}
	e.Length, e.Compressed = uint32(length), uint32(compressed)
}

// readPlaced reads what appendPlaced wrote.
func readPlaced(r *codec.Reader) (p Placed) {
	e := &p.Entry
	readShape(r, e)
	header, number, offset := r.Uvarint(), r.Uvarint(), r.Uvarint()
	if max(header, offset) > math.MaxUint32 {
		r.Fail()
	}
	p.Loc = segment.Loc{Segment: number, Offset: uint32(offset), HeaderLen: uint32(header), Length: e.Length}
	r.Fixed(e.Hash[:])
	if hasAbout(e.Op) {
		p.About = readVersion(r)
	}
	return p
}

func parsePlaced(v foci.Version, b []byte) (p Placed, err error) {
	r := codec.NewReader(b)
	p = readPlaced(r)
	if p.Entry.Version = v; r.Bad() {
		err = badRow("version")
	}
	return p, err
}

// keyVersion is the version in the key of a version row.
func keyVersion(key []byte) (v foci.Version, err error) {
	if len(key) != 1+keyLen+16 {
		return v, badRow("version")
	}
	v.Time = int64(binary.BigEndian.Uint64(key[1+keyLen:]))
	v.Nonce = binary.BigEndian.Uint64(key[1+keyLen+8:])
	return v, nil
}
