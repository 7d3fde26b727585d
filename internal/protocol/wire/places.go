package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
)

// The limits of the messages with which a backend copies another backend's records in log order.
const (
	MaxPlaces            = 4096    // MaxPlaces limits the records of one [PlacesReply].
	MaxExtents           = 1024    // MaxExtents limits the records of one [PullAt].
	MaxExtentBytes       = 8 << 20 // MaxExtentBytes limits the payloads of one PullAt together.
	MaxExtentHeaderBytes = 1 << 20 // MaxExtentHeaderBytes limits the headers of one PullAt together.
)

// Extent says where a record lies in a backend's log.
type Extent struct {
	Prefix uint64 // Prefix is the prefix of the record's ID.
	At     LogPosition
	Header uint32 // Header is the length of the record's header.
	// Length is the length of the payload. It is zero for a shard or stub that the receiver gets as a stub.
	Length uint32
}

const extentSize = 8 + 8 + 4 + 4

// Segment returns the number of the record's segment.
func (e *Extent) Segment() uint64 { return uint64(e.At >> 32) }

// Offset returns the record's offset in its segment.
func (e *Extent) Offset() uint32 { return uint32(e.At) }

// End returns the position after the last byte that has to be read.
func (e *Extent) End() LogPosition { return e.At + LogPosition(e.Header) + LogPosition(e.Length) }

func (e *Extent) append(b []byte) []byte {
	b = codec.AppendU64(codec.AppendU64(b, e.Prefix), uint64(e.At))
	return codec.AppendU32(codec.AppendU32(b, e.Header), e.Length)
}

func (e *Extent) decode(r *codec.Reader) {
	e.Prefix, e.At = r.U64(), LogPosition(r.U64())
	e.Header, e.Length = r.U32(), r.U32()
	if e.Header > MaxExtentHeaderBytes || e.Length > foci.MaxPayload || e.End()>>32 != e.At>>32 {
		r.Fail()
	}
}

// RecordKey names a record. Keys are ordered by ID, and then by version.
type RecordKey struct {
	ID      foci.ID
	Version foci.Version
}

func (k *RecordKey) append(b []byte) []byte {
	return codec.AppendVersion(append(b, k.ID[:]...), k.Version)
}

func (k *RecordKey) decode(r *codec.Reader) {
	r.Fixed(k.ID[:])
	k.Version = r.Version()
}

// Places asks a backend where its records lie in a window of its log. The backend reads only its index.
type Places struct {
	Target
	Compared            // Compared selects the token ranges. Its field Removed is ignored.
	Sets     []uint32   // Sets selects the buckets, like [Sums.Set].
	For      foci.Group // For is the group of the backend that will store the records.
	// History selects the records below each object's base. Otherwise the request selects the base and the later records.
	History  bool
	From, To LogPosition // From is the first position of the window, and To is the position after the window.
	Start    RecordKey   // Start is the first key of the page.
}

// Append appends the binary encoding to b.
func (p *Places) Append(b []byte) []byte {
	b = appendCells(p.Compared.append(p.Target.append(b)), p.Sets)
	b = codec.AppendBool(codec.AppendU32(b, uint32(p.For)), p.History)
	return p.Start.append(codec.AppendU64(codec.AppendU64(b, uint64(p.From)), uint64(p.To)))
}

// Decode reads the encoding that Append writes.
func (p *Places) Decode(r *codec.Reader) {
	p.Target.decode(r)
	p.Compared.decode(r)
	p.Sets = decodeCells(r)
	p.For, p.History = foci.Group(r.U32()), r.Bool()
	p.From, p.To = LogPosition(r.U64()), LogPosition(r.U64())
	p.Start.decode(r)
}

// About returns zero, because the request addresses a whole backend.
func (p *Places) About() foci.ID { return foci.ID{} }

// Place is one record of a [PlacesReply].
type Place struct {
	RecordKey
	Base   foci.Version // Base is the base of the record's object.
	Extent Extent
}

// PlacesReply is one page of the response to [Places], in the order of the keys.
type PlacesReply struct {
	Epoch  foci.Epoch
	Places []Place
	Rows   uint32 // Rows is the number of index rows that the backend has read for the page.
	More   bool
	Next   RecordKey // Next is the start of the next page, if More is set.
}

// Append appends the binary encoding to b.
func (p *PlacesReply) Append(b []byte) []byte {
	b = codec.AppendU32(codec.AppendU64(b, uint64(p.Epoch)), uint32(len(p.Places)))
	for i := range p.Places {
		place := &p.Places[i]
		b = place.Extent.append(codec.AppendVersion(place.append(b), place.Base))
	}
	return p.Next.append(codec.AppendBool(codec.AppendU32(b, p.Rows), p.More))
}

// Decode reads the encoding that Append writes.
func (p *PlacesReply) Decode(r *codec.Reader) {
	p.Epoch = foci.Epoch(r.U64())
	p.Places = make([]Place, r.Count(MaxPlaces, len(foci.ID{})+extentSize))
	for i := range p.Places {
		place := &p.Places[i]
		place.decode(r)
		place.Base = r.Version()
		place.Extent.decode(r)
	}
	p.Rows, p.More = r.U32(), r.Bool()
	p.Next.decode(r)
}

// PullAt asks a backend for the records at the extents that it has listed in a [PlacesReply]. The backend reads only its
// log.
type PullAt struct {
	Target
	For     foci.Group // For is the group of the backend that will store the records, like [Pull.For], but is never zero.
	Extents []Extent   // Extents are in the order of the log, and do not overlap.
}

// Append appends the binary encoding to b.
func (p *PullAt) Append(b []byte) []byte {
	b = codec.AppendU32(codec.AppendU32(p.append(b), uint32(p.For)), uint32(len(p.Extents)))
	for i := range p.Extents {
		b = p.Extents[i].append(b)
	}
	return b
}

// Decode reads the encoding that Append writes.
func (p *PullAt) Decode(r *codec.Reader) {
	p.decode(r)
	p.For = foci.Group(r.U32())
	p.Extents = make([]Extent, r.Count(MaxExtents, extentSize))
	var headers, payloads int64
	for i := range p.Extents {
		e := &p.Extents[i]
		e.decode(r)
		headers, payloads = headers+int64(e.Header), payloads+int64(e.Length)
		if i > 0 && e.At < p.Extents[i-1].End() {
			r.Fail()
		}
	}
	if p.For == 0 || headers > MaxExtentHeaderBytes || payloads > MaxExtentBytes {
		r.Fail()
	}
}

// About returns zero, because the request addresses a whole backend.
func (p *PullAt) About() foci.ID { return foci.ID{} }

// PulledAt is the response to [PullAt]. The payloads are concatenated in the body.
type PulledAt struct {
	Epoch foci.Epoch
	// Records has one element per extent, in the order of the request, but may end early. An element is nil if the
	// backend cannot read the record, for example because compaction has moved it.
	Records []*record.Record
}

// Append appends the binary encoding to b.
func (p *PulledAt) Append(b []byte) []byte {
	b = codec.AppendU32(codec.AppendU64(b, uint64(p.Epoch)), uint32(len(p.Records)))
	for _, rec := range p.Records {
		b = codec.AppendBool(b, rec != nil)
		if rec != nil {
			b = rec.Append(b)
		}
	}
	return b
}

// Decode reads the encoding that Append writes.
func (p *PulledAt) Decode(r *codec.Reader) {
	p.Epoch = foci.Epoch(r.U64())
	p.Records = make([]*record.Record, r.Count(MaxExtents, 1))
	for i := range p.Records {
		if r.Bool() {
			p.Records[i] = new(record.Record)
			p.Records[i].Decode(r)
		}
	}
}
