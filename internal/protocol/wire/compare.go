package wire

import (
	"encoding/binary"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
)

// These constants limit a comparison of two replicas.
const (
	MaxCells       = 4096          // in one request
	MaxCellSums    = 16 * MaxCells // in one response
	MaxObjectSums  = 4096          // objects in one response
	MaxTokenRanges = 4096          // in one request
)

// TokenRange holds the IDs whose first 8 bytes are between First and Last
// inclusive. It does not wrap around.
type TokenRange struct{ First, Last uint64 }

// IDs returns the first and the last id in a.
func (a TokenRange) IDs() (first, last foci.ID) {
	for i := range last {
		last[i] = 0xff
	}
	binary.BigEndian.PutUint64(first[:], a.First)
	binary.BigEndian.PutUint64(last[:], a.Last)
	return first, last
}

// Within returns the part of a that lies in o; ok is false if there is none.
func (a TokenRange) Within(o TokenRange) (part TokenRange, ok bool) {
	part = TokenRange{max(a.First, o.First), min(a.Last, o.Last)}
	return part, part.First <= part.Last
}

// Compared selects the IDs that two replicas compare, as ascending token
// ranges.
type Compared struct {
	TokenRanges []TokenRange
	// Removed includes objects that consist only of a tombstone. A range transfer
	// needs them. Anti-entropy excludes them, because replicas destroy tombstones
	// at different times.
	Removed bool
}

func (c *Compared) append(b []byte) []byte {
	b = codec.AppendU32(codec.AppendBool(b, c.Removed), uint32(len(c.TokenRanges)))
	for _, a := range c.TokenRanges {
		b = codec.AppendU64(codec.AppendU64(b, a.First), a.Last)
	}
	return b
}

func (c *Compared) decode(r *codec.Reader) {
	c.Removed = r.Bool()
	c.TokenRanges = make([]TokenRange, r.Count(MaxTokenRanges, 16))
	for i := range c.TokenRanges {
		a := &c.TokenRanges[i]
		a.First, a.Last = r.U64(), r.U64()
		if a.First > a.Last || i > 0 && a.First <= c.TokenRanges[i-1].Last {
			r.Fail()
		}
	}
}

// Sums asks for the digest sums of the smaller cells inside the given cells. The From field is the
// level of the given cells, and the To field is the level of the smaller cells. A cell of level n
// holds the IDs that share an n-bit prefix; see package digest.
type Sums struct {
	Target
	Compared
	From, To uint8
	Cells    []uint32
	Set      uint32 // count only buckets stored on this set of groups; 0 = the default groups
}

// Append appends the binary encoding to b.
func (s *Sums) Append(b []byte) []byte {
	return codec.AppendU32(appendCells(append(s.Compared.append(s.Target.append(b)), s.From, s.To), s.Cells), s.Set)
}

// Decode reads the encoding that Append writes.
func (s *Sums) Decode(r *codec.Reader) {
	s.Target.decode(r)
	s.Compared.decode(r)
	s.From, s.To = r.U8(), r.U8()
	s.Cells = decodeCells(r)
	s.Set = laterU32(r)
}

// About returns zero, because the request addresses a whole backend.
func (s *Sums) About() foci.ID { return foci.ID{} }

// laterU32 reads a trailing field that the encoder omits when it is zero.
func laterU32(r *codec.Reader) uint32 {
	if !r.More() {
		return 0
	}
	return r.U32()
}

func appendCells(b []byte, cells []uint32) []byte {
	b = codec.AppendU32(b, uint32(len(cells)))
	for _, c := range cells {
		b = codec.AppendU32(b, c)
	}
	return b
}

func decodeCells(r *codec.Reader) []uint32 {
	cells := make([]uint32, r.Count(MaxCells, 4))
	for i := range cells {
		cells[i] = r.U32()
	}
	return cells
}

// SumsReply is the response to Sums. It lists the sums in cell order.
type SumsReply struct {
	Epoch foci.Epoch
	Depth uint8 // Depth is the depth of the replica's tree.
	Sums  []record.Sum
	// Watermark is the newest watermark in the token ranges, if Compared.Removed
	// was set. The new owner of the ranges must keep rejecting older records.
	Watermark    foci.Version
	HandoffState // only if Compared.Removed was set
	// KeepsHistory reports that the replica keeps all history until a history limit is configured.
	// A backend that takes over the token ranges must do the same.
	KeepsHistory bool
}

// Append appends the binary encoding to b.
func (s *SumsReply) Append(b []byte) []byte {
	b = codec.AppendU32(append(codec.AppendU64(b, uint64(s.Epoch)), s.Depth), uint32(len(s.Sums)))
	for _, sum := range s.Sums {
		b = sum.Append(b)
	}
	return codec.AppendBool(s.HandoffState.append(codec.AppendVersion(b, s.Watermark)), s.KeepsHistory)
}

// Decode reads the encoding that Append writes.
func (s *SumsReply) Decode(r *codec.Reader) {
	s.Epoch, s.Depth = foci.Epoch(r.U64()), r.U8()
	s.Sums = make([]record.Sum, r.Count(MaxCellSums, record.SumSize))
	for i := range s.Sums {
		s.Sums[i].Decode(r)
	}
	if s.Watermark = (foci.Version{}); r.More() {
		s.Watermark = r.Version()
	}
	s.HandoffState.decode(r)
	s.KeepsHistory = r.More() && r.Bool()
}

// Objects asks for the objects and chunks with IDs above After in the given
// cells of one level. Cells must be ascending.
type Objects struct {
	Target
	Compared
	Level uint8
	Cells []uint32
	After foci.ID
	// History asks for the objects that have records older than their current content. The digest sums do not cover
	// such records. The response may include other objects. Level and Cells are ignored.
	History bool
	Set     uint32 // as in Sums
	// LogSums applies only if History is set. It asks for a sum of each object's log, and lets the replica omit the
	// objects whose history has expired. The field Hi of such a sum is never zero. LogSums is omitted from the encoding
	// when false.
	LogSums bool
}

// Append appends the binary encoding to b.
func (o *Objects) Append(b []byte) []byte {
	b = appendCells(append(o.Compared.append(o.Target.append(b)), o.Level), o.Cells)
	b = codec.AppendU32(codec.AppendBool(append(b, o.After[:]...), o.History), o.Set)
	if o.LogSums {
		b = codec.AppendBool(b, true)
	}
	return b
}

// Decode reads the encoding that Append writes.
func (o *Objects) Decode(r *codec.Reader) {
	o.Target.decode(r)
	o.Compared.decode(r)
	o.Level = r.U8()
	o.Cells = decodeCells(r)
	r.Fixed(o.After[:])
	o.History = r.More() && r.Bool()
	o.Set = laterU32(r)
	o.LogSums = readOptional(r)
}

// About returns zero, because the request addresses a whole backend.
func (o *Objects) About() foci.ID { return foci.ID{} }

// ObjectSum identifies an object or chunk and gives its contribution to the replica's sums.
type ObjectSum struct {
	ID  foci.ID
	Sum record.Sum
}

// ObjectsReply is the response to Objects. It lists the first matching objects in ID order.
type ObjectsReply struct {
	Epoch   foci.Epoch
	Objects []ObjectSum
	More    bool
}

// Append appends the binary encoding to b.
func (o *ObjectsReply) Append(b []byte) []byte {
	b = codec.AppendU32(codec.AppendBool(codec.AppendU64(b, uint64(o.Epoch)), o.More), uint32(len(o.Objects)))
	for i := range o.Objects {
		b = o.Objects[i].Sum.Append(append(b, o.Objects[i].ID[:]...))
	}
	return b
}

// Decode reads the encoding that Append writes.
func (o *ObjectsReply) Decode(r *codec.Reader) {
	o.Epoch, o.More = foci.Epoch(r.U64()), r.Bool()
	o.Objects = make([]ObjectSum, r.Count(MaxObjectSums, len(foci.ID{})+record.SumSize))
	for i := range o.Objects {
		r.Fixed(o.Objects[i].ID[:])
		o.Objects[i].Sum.Decode(r)
	}
}
