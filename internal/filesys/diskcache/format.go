package diskcache

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"slices"

	"github.com/zeebo/xxh3"
)

const (
	// SlotSize is the unit of caching. Every range starts at a multiple of SlotSize.
	SlotSize = 64 << 10
	// MaxEntry is the largest offset within the content of one key.
	MaxEntry = 4 << 20

	headerSize = 4 + 16 // A header has the length of the content and the checksum.
	slotStride = headerSize + SlotSize
	shards     = 256
	nameBytes  = 16 // nameBytes is how much of a key appears in the name of its entry.
)

// Key identifies immutable content of up to [MaxEntry] bytes.
type Key [sha256.Size]byte

// NewKey derives a key from everything that identifies the content.
func NewKey(parts ...string) Key {
	text := append(make([]byte, 0, 256), "foci disk cache 1"...) // A new format of entries needs a new number.
	for _, part := range parts {
		text = append(binary.AppendUvarint(text, uint64(len(part))), part...)
	}
	return sha256.Sum256(text)
}

// path returns the path of the key's entry within the cache's directory.
func (k *Key) path() string { return shardName(k[0]) + "/" + hex.EncodeToString(k[:nameBytes]) }

func shardName(shard byte) string { return hex.EncodeToString([]byte{shard}) }

// isEntryName reports whether the cache may have created a file. The cache deletes no other file.
func isEntryName(name string) bool {
	id, err := hex.DecodeString(name)
	return err == nil && len(id) == nameBytes
}

// Align extends a range to whole slots.
func Align(start, end int) (from, to int) {
	return start / SlotSize * SlotSize, (end + SlotSize - 1) / SlotSize * SlotSize
}

// header precedes the content of a slot. The header of a slot that was never written is zero.
type header [headerSize]byte

// headerOf returns the header for the slot that has the content at an offset.
func headerOf(key *Key, off int, content []byte) (h header) {
	binary.BigEndian.PutUint32(h[:], uint32(len(content)))
	hash := xxh3.Hash128(content).Bytes()
	text := append(make([]byte, 0, 64), key[:]...)
	text = binary.BigEndian.AppendUint64(text, uint64(off))
	sum := sha256.Sum256(append(append(text, h[:4]...), hash[:]...))
	copy(h[4:], sum[:])
	return h
}

// slots is a series of slots in memory. The headers are kept apart, so that the content is contiguous.
type slots struct {
	start   int // start is the offset of data within the key's content.
	data    []byte
	headers []header
}

func newSlots(start int, data []byte) slots {
	return slots{start, data, make([]header, (len(data)+SlotSize-1)/SlotSize)}
}

// fileOffset returns the position in an entry of the slot for a content offset.
func fileOffset(start int) int64 { return int64(start/SlotSize) * slotStride }

// contentIn returns how much content fits in a part of an entry that has the given size and starts at a slot.
func contentIn(bytes int64) int64 {
	return max(bytes/slotStride*SlotSize+max(bytes%slotStride-headerSize, 0), 0)
}

// vectors returns the headers and the content in the order of the file.
func (s *slots) vectors() [][]byte {
	vectors := make([][]byte, 0, 2*len(s.headers))
	for content := range slices.Chunk(s.data, SlotSize) {
		vectors = append(vectors, s.headers[len(vectors)/2][:], content)
	}
	return vectors
}

// seal computes the headers.
func (s *slots) seal(key *Key) {
	for i := range s.headers {
		off := i * SlotSize
		s.headers[i] = headerOf(key, s.start+off, s.data[off:min(off+SlotSize, len(s.data))])
	}
}

// verify returns the length of the intact prefix of the data. It also reports whether a damaged slot ends the prefix.
func (s *slots) verify(key *Key) (n int, damaged bool) {
	for _, h := range s.headers {
		length := int64(binary.BigEndian.Uint32(h[:]))
		if length > int64(min(len(s.data)-n, SlotSize)) || h != headerOf(key, s.start+n, s.data[n:][:length]) {
			return n, h != header{}
		}
		n += int(length)
		if length < SlotSize {
			break
		}
	}
	return n, false
}

// usage is the content of the usage file.
type usage struct {
	bytes [shards]int64 // bytes has the disk space of each shard's entries.
	next  byte          // next is the shard at which the next eviction starts.
}

const usageSize = shards*8 + 1 + 8

func (u *usage) total() (sum int64) {
	for _, n := range u.bytes {
		sum += n
	}
	return sum
}

func (u *usage) encode() []byte {
	b := make([]byte, 0, usageSize)
	for _, n := range u.bytes {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	b = append(b, u.next)
	return binary.BigEndian.AppendUint64(b, xxh3.Hash(b))
}

func decodeUsage(b []byte) (u usage, ok bool) {
	if len(b) != usageSize || binary.BigEndian.Uint64(b[usageSize-8:]) != xxh3.Hash(b[:usageSize-8]) {
		return u, false
	}
	for i := range u.bytes {
		u.bytes[i] = int64(binary.BigEndian.Uint64(b[8*i:]))
	}
	u.next = b[shards*8]
	return u, true
}
