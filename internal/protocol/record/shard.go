package record

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// Code is a Reed-Solomon code. It splits a payload into Data shards and adds Parity shards. Decoding needs
// as many shards as there are data shards, and any combination works.
type Code struct{ Data, Parity uint8 }

// ParseCode parses a code such as "4+2", and validates it.
func ParseCode(text string) (Code, error) {
	data, parity, _ := strings.Cut(text, "+")
	k, errData := strconv.ParseUint(strings.TrimSpace(data), 10, 8)
	m, errParity := strconv.ParseUint(strings.TrimSpace(parity), 10, 8)
	if errData != nil || errParity != nil {
		return Code{}, &foci.Error{Kind: foci.Invalid, Msg: fmt.Sprintf("%q is not an erasure code", foci.Clip(text)), Fix: "give the numbers of data and parity shards, such as 4+2"}
	}
	c := Code{uint8(k), uint8(m)}
	return c, c.Check()
}

// Check validates the code.
func (c Code) Check() error {
	var problem string
	switch {
	case c.Data < 2 || c.Parity < 1:
		problem = "needs at least two data shards and one parity shard"
	case c.Shards() > foci.MaxGroups:
		problem = "has more than " + strconv.Itoa(foci.MaxGroups) + " shards, which is the limit of groups"
	default:
		return nil
	}
	return &foci.Error{Kind: foci.Invalid, Msg: "erasure code " + c.String() + " " + problem, Fix: "use a code such as 3+2, 4+2 or 8+4"}
}

// Shards returns the number of data and parity shards.
func (c Code) Shards() int { return int(c.Data) + int(c.Parity) }

// IsWide reports whether decoding needs more shards than a quorum of the bucket's groups holds. It is false for the
// zero code.
func (c Code) IsWide() bool { return int(c.Data) > int(c.Parity)+2 }

// Needed returns how many of a bucket's groups must be available for every read and write to succeed. The zero code
// stands for replication.
func (c Code) Needed(groups int) int { return max(foci.Quorum.Need(groups), int(c.Data)) }

// ShardLen returns the length of each shard of a payload of the given size. The last data shards are padded with zeros.
func (c Code) ShardLen(size uint64) uint32 {
	return uint32((size + uint64(c.Data) - 1) / uint64(c.Data))
}

// String formats the code as ParseCode reads it.
func (c Code) String() string { return fmt.Sprintf("%d+%d", c.Data, c.Parity) }

// MarshalText implements [encoding.TextMarshaler].
func (c Code) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (c *Code) UnmarshalText(text []byte) (err error) {
	*c, err = ParseCode(string(text))
	return err
}

// Form says how much of a record's payload a replica holds. All forms of a record have the same version, size, hash and
// metadata, so replica states and digests do not depend on the form. The constants' values are part of the storage format.
type Form uint8

// The forms of a record. The forms from FormMissing on are stubs, which hold none of the payload.
const (
	// FormFull is the complete payload.
	FormFull Form = iota
	// FormShard is one shard of the payload.
	FormShard
	// FormMissing stands for a shard or copy that the replica's group may have acknowledged and then lost.
	FormMissing
	// FormUnwritten stands for an absent shard or copy. Unlike with FormMissing, no acknowledged write depends on that
	// shard or copy.
	FormUnwritten
	// FormLost is a loss marker for a record whose payload was damaged on every replica; see [Record.LossMarker].
	FormLost
	// FormHeaderless is like FormLost, but the record's metadata is lost too.
	FormHeaderless
)

// IsStub reports whether the form holds none of the payload.
func (f Form) IsStub() bool { return f >= FormMissing }

// Shard describes the form of a record. The zero value is a full copy. In a loss marker, Code and Position together hold the
// length of the lost payload.
type Shard struct {
	Form     Form
	Code     Code  // Code is the code of the shard, or of the shard from which a stub was copied.
	Position uint8 // Position numbers the shards, data shards first. It is 0 in a stub.
}

const (
	// ShardSize is the length of an encoded Shard.
	ShardSize = 4
	// ShardSumSize is the length of the checksum that ends the payload of every shard and stub.
	ShardSumSize = len(Hash{})

	// MinCodedChunk is the size in bytes above which a coded bucket stores a chunk as shards.
	MinCodedChunk = 4 << 10
	// MinCoded is the default minimum size for records other than chunks. Smaller payloads travel in the response to a
	// version query.
	MinCoded = 256 << 10
	// MinCodable is the lowest minimum size that a bucket can set. It is part of the storage format.
	MinCodable = 16 << 10
)

// IsFull reports whether the record is a full copy.
func (s Shard) IsFull() bool { return s.Form == FormFull }

// Valid reports whether the description is well formed.
func (s Shard) Valid() bool {
	if s.IsFull() {
		return s == Shard{}
	}
	if s.Form.IsLossMarker() {
		return s.lostLength() <= foci.MaxPayload
	}
	return s.Form <= FormUnwritten && s.Code.Check() == nil && int(s.Position) < s.Code.Shards() && (s.Form == FormShard || s.Position == 0)
}

// Length returns the length of the stored payload of a record with the given [Entry.StoredSize].
func (s Shard) Length(size uint64) uint32 {
	switch {
	case s.IsFull():
		return uint32(size)
	case s.Form.IsStub():
		return uint32(ShardSumSize)
	}
	return s.Code.ShardLen(size) + uint32(ShardSumSize)
}

// Span returns the range of the full copy's payload that a data shard holds, for the given [Entry.StoredSize]. The range is empty for any other shard or stub.
func (s Shard) Span(size uint64) (from, to uint32) {
	if s.Form != FormShard || s.Position >= s.Code.Data {
		return 0, 0
	}
	n := s.Code.ShardLen(size)
	return min(uint32(s.Position)*n, uint32(size)), min(uint32(s.Position+1)*n, uint32(size))
}

// AnyForm is an argument of [Shard.Satisfies] that every form satisfies.
var AnyForm = Shard{Form: FormMissing}

// Satisfies reports whether form s is as good as the form that a writer has sent. If so, a replica that holds the
// record in form s may acknowledge the write without storing anything.
func (s Shard) Satisfies(sent Shard) bool { return s.IsFull() || s == sent || sent.Form.IsStub() }

// Append appends the binary encoding to b.
func (s *Shard) Append(b []byte) []byte {
	return append(b, byte(s.Form), s.Code.Data, s.Code.Parity, s.Position)
}

// Decode reads the encoding that Append writes.
func (s *Shard) Decode(r *codec.Reader) {
	if *s = (Shard{Form(r.U8()), Code{r.U8(), r.U8()}, r.U8()}); !s.Valid() {
		r.Fail()
	}
}

// IsCodable reports whether any bucket may store the record as shards. Validation and replay use this fixed rule, because
// a bucket's own minimum size can change.
func (e *Entry) IsCodable() bool { return e.IsCodedAbove(MinCodable) }

// IsCodedAbove reports whether a coded bucket with the given minimum size stores the record as shards. The limit
// applies to the uncompressed size. Otherwise a record that compresses to below the limit would be stored in full in
// every group, which could take more space than the shards of the uncompressed content.
func (e *Entry) IsCodedAbove(minSize uint32) bool {
	return !e.Manifest && (e.Size > uint64(minSize) || e.Op == OpChunk && e.Size > MinCodedChunk)
}

// Full returns the entry of the record's full copy.
func (e Entry) Full() Entry {
	switch {
	case e.Shard.Form.IsLossMarker():
		e.Shard, e.Length = Shard{}, e.Shard.lostLength()
	case !e.Shard.IsFull():
		e.Shard, e.Length = Shard{}, uint32(e.StoredSize())
	}
	return e
}

// shardSum returns the checksum of a shard or stub. The record's hash covers only the complete payload.
func (e *Entry) shardSum(meta, data []byte) Hash {
	h := e.shardHasher(meta)
	_, _ = h.Write(data)
	return hash128(h.Sum128())
}

func (e *Entry) shardHasher(meta []byte) *xxh3.Hasher {
	h := xxh3.New()
	_, _ = h.Write(codec.AppendBytes(append(e.Shard.Append(nil), e.Hash[:]...), meta))
	return h
}

// matchesShard is [Entry.Matches] for a shard or stub.
func (e *Entry) matchesShard(meta, payload []byte) bool {
	n := len(payload) - ShardSumSize
	return n >= 0 && Hash(payload[n:]) == e.shardSum(meta, payload[:n])
}

// InForm returns the record as a shard or stub. The payload must have the length that [Shard.Length] returns, and must
// start with the shard's bytes. InForm writes the checksum to its end.
func (c Record) InForm(s Shard, payload []byte) Record {
	b := c.BeginForm(s, payload)
	return b.Finish()
}

// FormBuilder computes the checksum of a shard while the shard's bytes are produced, and so are still in the CPU's cache.
type FormBuilder struct {
	shard  Record
	hasher *xxh3.Hasher
	done   int // done counts the bytes that the hasher has seen.
}

// BeginForm is like [Record.InForm] for a payload whose bytes are not there yet.
func (c Record) BeginForm(s Shard, payload []byte) FormBuilder {
	c.Shard, c.Length, c.Payload = s, uint32(len(payload)), payload
	return FormBuilder{shard: c, hasher: c.shardHasher(c.Meta)}
}

// Advance reports that the first n bytes of the shard are final.
func (b *FormBuilder) Advance(n int) {
	_, _ = b.hasher.Write(b.shard.Payload[b.done:n])
	b.done = n
}

// Finish writes the checksum to the end of the payload, and returns the shard. All of the shard's bytes must be final.
func (b *FormBuilder) Finish() Record {
	b.Advance(len(b.shard.ShardData()))
	sum := hash128(b.hasher.Sum128())
	copy(b.shard.Payload[b.done:], sum[:])
	return b.shard
}

// Stub returns a stub of the given form for a shard or stub. It does not read the record's payload.
func (c Record) Stub(f Form) Record {
	return c.InForm(Shard{Form: f, Code: c.Shard.Code}, make([]byte, ShardSumSize))
}

// ShardData returns the payload of a shard without its checksum.
func (c *Record) ShardData() []byte { return c.Payload[:len(c.Payload)-ShardSumSize] }

// ShardSum returns the checksum of a shard.
func (c *Record) ShardSum() Hash { return Hash(c.Payload[len(c.Payload)-ShardSumSize:]) }

// HasValidLength reports whether the length of the payload fits the size of the content.
func (e *Entry) HasValidLength() bool {
	if e.IsCompressed() && !e.mayBeCompressed() {
		return false
	}
	if e.Shard.IsFull() {
		return e.Manifest || e.StoredSize() == uint64(e.Length)
	}
	if e.Shard.Form.IsLossMarker() {
		return e.Shard.Valid() && int(e.Length) == ShardSumSize && (e.Manifest || e.StoredSize() == uint64(e.Shard.lostLength()))
	}
	return e.Shard.Valid() && !e.Manifest && !e.Op.IsTombstone() && !e.Op.IsAnnotation() &&
		e.Size > 0 && e.Size <= foci.MaxPayload && e.Length == e.Shard.Length(e.StoredSize())
}
