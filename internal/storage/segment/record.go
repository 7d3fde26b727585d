package segment

import (
	"encoding/binary"
	"math/bits"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/protocol/record"
)

const (
	idSize = 64 // of a foci.ID
	crcAt  = 4  // offset of a header's own checksum, after the salt

	// fixedSize is the size of the fields that every header has: salt, checksum, synced offset, kind and
	// operation, flags, bucket length, version and hash.
	fixedSize = 4 + 4 + 4 + 1 + 1 + 1 + 16 + 16

	// MaxExtension is the longest extension of a record.
	MaxExtension = 2 << 10

	// MaxRecordHeader is the maximum length of a header in any format.
	MaxRecordHeader = (oldFixedSize + idSize + foci.MaxBucketLen + foci.MaxKeyLen + foci.MaxMetaLen + MaxExtension + 4*(foci.MaxPayload/Block) + 7) &^ 7
)

var _ = [idSize]byte(foci.ID{})

// These are the flags of a header.
const (
	flagManifest = 1 << iota
	flagCopy
	flagOrigin // the origin follows the other numbers
	flagID     // the id is stored; otherwise it is derived from the name
	flagAbsolute
	flagSize // the content size differs from the payload length and is stored separately
	flagMore // lengths of metadata and extension follow; otherwise there is neither
	flagEncrypted
)

// highObject is stored as the kind of an object record whose operation does not fit into four bits.
// A program that does not know these operations rejects the kind, whereas it would ignore a flag.
const highObject = 9

// shardObject is stored as the kind of a shard or stub, whose header includes a [record.Shard]. All
// operations with content fit into four bits.
const shardObject = 10

// highLossMarker is like shardObject for an operation that does not fit into four bits. Only loss markers need this kind.
const highLossMarker = 11

// compressedObject is stored as the kind of a compressed record in any form. Its header includes a [record.Shard] and
// the compressed length.
const compressedObject = 12

// kindByte encodes the record's kind and operation.
func (r *Record) kindByte() byte {
	switch {
	case r.IsCompressed():
		return compressedObject | byte(r.Op)<<4
	case !r.Shard.IsFull() && r.Op >= 16:
		return highLossMarker | byte(r.Op-16)<<4
	case !r.Shard.IsFull():
		return shardObject | byte(r.Op)<<4
	case r.Kind == Object && r.Op >= 16:
		return highObject | byte(r.Op-16)<<4
	}
	return byte(r.Kind) | byte(r.Op)<<4
}

// parseKindByte decodes the result of kindByte.
func parseKindByte(b byte) (Kind, record.Op) {
	switch b & 15 {
	case highObject, highLossMarker:
		return Object, record.Op(16 + b>>4)
	case shardObject, compressedObject:
		return Object, record.Op(b >> 4)
	}
	return Kind(b & 15), record.Op(b >> 4)
}

// hasForm reports whether a header with the given result of kindByte includes a [record.Shard].
func hasForm(b byte) bool { return b&15 >= shardObject && b&15 <= compressedObject }

// shape holds the lengths of the parts of a header.
type shape struct {
	fixed                  int // bytes before the id and the names
	id                     bool
	bucket, key, meta, ext int
	payload                uint32
	crcs                   uint32 // number of payload checksums
}

// header is the length of the header.
func (s *shape) header() uint32 {
	return uint32(s.names()+s.bucket+s.key+s.meta+s.ext) + 4*s.crcs
}

// names returns the offset of the bucket name, which follows the id if the id is stored.
func (s *shape) names() int {
	if s.id {
		return s.fixed + idSize
	}
	return s.fixed
}

// valid reports whether a header may have such lengths.
func (s *shape) valid() bool {
	return s.bucket <= foci.MaxBucketLen && s.key <= foci.MaxKeyLen && s.meta <= foci.MaxMetaLen &&
		s.ext <= MaxExtension && s.payload <= foci.MaxPayload
}

// crcs returns the number of payload checksums in a header. A payload of a single block has no such checksum, because
// the content hash covers it. The exceptions are encrypted records, shards and stubs.
func (r *Record) crcs(length uint32) uint32 {
	if length <= Block && !r.Encrypted && r.Shard.IsFull() {
		return 0
	}
	return blocks(length)
}

func (r *Record) shape() shape {
	s := shape{
		fixed: fixedSize, id: r.storesID(), payload: uint32(len(r.Payload)), crcs: r.crcs(uint32(len(r.Payload))),
		bucket: len(r.Name.Bucket), key: len(r.Name.Key), meta: len(r.Meta), ext: len(r.Extension),
	}
	s.fixed += varintLen(uint64(s.key)) + varintLen(uint64(s.payload)) + varintLen(uint64(r.Epoch))
	if r.storesSize() {
		s.fixed += varintLen(r.Entry.Size)
	}
	if r.storesMore() {
		s.fixed += varintLen(uint64(s.meta)) + varintLen(uint64(s.ext))
	}
	if r.Origin != (Pos{}) {
		s.fixed += varintLen(r.Origin.Segment) + varintLen(uint64(r.Origin.Offset))
	}
	if hasForm(r.kindByte()) {
		s.fixed += record.ShardSize
	}
	if r.IsCompressed() {
		s.fixed += varintLen(uint64(r.Compressed))
	}
	return s
}

// varintLen returns the length of v when encoded as a varint.
func varintLen(v uint64) int { return (bits.Len64(v|1) + 6) / 7 }

// storesID reports whether the header includes the id. An object's id is derived from its name,
// and some control records have no id.
func (r *Record) storesID() bool {
	if r.Kind == Object {
		return r.Op == record.OpChunk
	}
	return r.ID != foci.ID{}
}

func (r *Record) storesSize() bool { return r.Entry.Size != uint64(len(r.Payload)) }

func (r *Record) storesMore() bool { return len(r.Meta)+len(r.Extension) > 0 }

// Space returns the number of bytes that the record takes in a segment.
func (r *Record) Space() int64 {
	s := r.shape()
	return int64(s.header() + pad8(s.payload))
}

// appendRecordHeader encodes the header of r. offset is where the record will be written, and synced is the
// segment's synced length.
func appendRecordHeader(b []byte, r *Record, salt, offset, synced uint32) []byte {
	start := len(b)
	le := binary.LittleEndian
	b = le.AppendUint32(b, salt)
	b = le.AppendUint32(b, 0) // room for the checksum, which is set below
	b = le.AppendUint32(b, synced)
	flags := r.flags()
	b = append(b, r.kindByte(), flags, uint8(len(r.Name.Bucket)))
	b = binary.AppendUvarint(b, uint64(len(r.Name.Key)))
	b = binary.AppendUvarint(b, uint64(len(r.Payload)))
	b = binary.AppendUvarint(b, uint64(r.Epoch))
	if flags&flagSize != 0 {
		b = binary.AppendUvarint(b, r.Entry.Size)
	}
	if flags&flagMore != 0 {
		b = binary.AppendUvarint(b, uint64(len(r.Meta)))
		b = binary.AppendUvarint(b, uint64(len(r.Extension)))
	}
	if flags&flagOrigin != 0 {
		b = binary.AppendUvarint(binary.AppendUvarint(b, r.Origin.Segment), uint64(r.Origin.Offset))
	}
	if hasForm(r.kindByte()) {
		b = r.Shard.Append(b)
	}
	if r.IsCompressed() {
		b = binary.AppendUvarint(b, uint64(r.Compressed))
	}
	b = le.AppendUint64(b, uint64(r.Version.Time))
	b = le.AppendUint64(b, r.Version.Nonce)
	b = append(b, r.Hash[:]...)
	if flags&flagID != 0 {
		b = append(b, r.ID[:]...)
	}
	b = append(b, r.Name.Bucket...)
	b = append(b, r.Name.Key...)
	b = append(b, r.Meta...)
	b = append(b, r.Extension...)
	for i := range int(r.crcs(uint32(len(r.Payload)))) {
		b = le.AppendUint32(b, r.blockSum(i))
	}
	le.PutUint32(b[start+crcAt:], recordHeaderChecksum(b[start:], offset))
	return b
}

// blockSum returns the checksum of the i-th block of the payload.
func (r *Record) blockSum(i int) uint32 {
	block := r.Payload[i*Block : min((i+1)*Block, len(r.Payload))]
	if i >= len(r.Sums) || r.Sums[i] == 0 {
		return checksum(block)
	}
	if invariant.On {
		invariant.Check(r.Sums[i] == checksum(block), "a known checksum is that of its block")
	}
	return r.Sums[i]
}

// recordHeaderChecksum returns the checksum of a header and its offset. The salt is not included, because
// it is compared directly.
func recordHeaderChecksum(header []byte, offset uint32) uint32 {
	crc := ^uint32(0)
	for range 4 { // checksum the offset without allocating a buffer
		crc = castagnoli[uint8(crc^offset)] ^ crc>>8
		offset >>= 8
	}
	return crcUpdate(^crc, header[crcAt+4:])
}

func (r *Record) flags() (f uint8) {
	for _, is := range [...]struct {
		set  bool
		flag uint8
	}{
		{r.Manifest, flagManifest},
		{r.Copy, flagCopy},
		{r.Origin != Pos{}, flagOrigin},
		{r.storesID(), flagID},
		{r.Absolute, flagAbsolute},
		{r.storesSize(), flagSize},
		{r.storesMore(), flagMore},
		{r.Encrypted, flagEncrypted},
	} {
		if is.set {
			f |= is.flag
		}
	}
	return f
}
