// Package segment implements the log of a backend: a chain of append-only files of checksummed
// records. [Load] opens the log and [Chain.Replay] reads it at startup. [Writer] appends a
// [Batch], and [Files] serves reads. A sealed segment changes only through [Files.Shorten].
//
// A record consists of a header (kind, identity, lengths, checksums) and a payload. The payload
// has a CRC32C for every 64 KiB block, so any range can be verified on its own. A payload of
// one block is verified by its content hash instead, unless the record is encrypted or is a shard
// or stub. The package therefore verifies and copies encrypted records without a key.
//
// # Detecting damage
//
// Every record stores the offset up to which its segment was synced when the record was written. Recovery uses this
// offset to distinguish a torn tail from damage to acknowledged records. A torn tail is dropped, whereas damage is an
// error.
//
// A segment gets its final name only when it is durable. Its header stores the final (sealed)
// length of the previous segment. Two more kinds of file detect missing data: the [Manifest]
// lists the segments, and the length note ([End]) stores how far the newest segment was synced.
//
// A sealed segment may have a summary, which is a copy of its record headers; see [File.WalkSealed].
//
// # Goroutines and locks
//
// The package's only goroutine is short-lived: an End may start it to sync its file. Writer, Batch and End are not safe
// for concurrent use. Manifest, Drafts, Files and the files that Files opens are safe for concurrent use.
//
// Manifest.changing is held while the manifest is written. Files.mu is not held while a file is
// opened. These two locks and Drafts.mu are never held together.
package segment

import (
	"hash/crc32"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Format is the segment format that this package writes. It reads earlier formats and rejects
// later ones.
const Format = 3

// Block is how much payload one checksum covers.
const Block = 64 << 10

// MaxSize is the maximum size of a segment. It ensures that offsets fit in 32 bits.
const MaxSize = 1 << 30

// Kind is the kind of a record.
type Kind uint8

// These are the kinds of records.
const (
	Object    Kind = 1 // a transaction of an object, or a chunk
	Epoch     Kind = 2 // the backend adopted a layout epoch
	Watermark Kind = 3 // the watermark of a range of ids was raised
	Noop      Kind = 4 // has no content; proves that all earlier records are synced
	Hint      Kind = 5 // a group may be missing transactions of an object
	Unhint    Kind = 6 // the hint was delivered
	numKinds  Kind = 7
)

// Record is one entry of the log. Each kind uses different fields of the embedded record:
//
//   - Object uses all fields.
//   - Watermark uses Version, and stores the two prefixes of its range in ID.
//   - Epoch stores the epoch in Size.
//   - Hint and Unhint use ID, and store the group in Size.
type Record struct {
	Kind      Kind
	Epoch     foci.Epoch // layout epoch under which an Object was admitted; 0: unknown
	Copy      bool       // a compaction copy, whose location replaces that of the original
	Origin    Pos        // where a copied Object first arrived, or the latest such position of the tombstones below a Watermark; zero: unknown
	Absolute  bool       // a Watermark that is set, not raised; Size holds its Drops
	Encrypted bool       // Extension is an encryption envelope, and the content hash may not describe the stored bytes
	Extension []byte     // at most MaxExtension bytes
	Sums      []uint32   // precomputed checksums of the payload blocks; zero or missing ones are computed
	record.Record
}

// Loc is the location of a record in the log.
type Loc struct {
	Segment   uint64
	Offset    uint32 // offset of the header in its segment
	HeaderLen uint32 // bytes of header; the payload follows
	Length    uint32 // bytes of payload
}

// Start is the position before the record.
func (l Loc) Start() Pos { return Pos{Segment: l.Segment, Offset: l.Offset} }

// End is the position after the record and its padding.
func (l Loc) End() Pos { return Pos{Segment: l.Segment, Offset: l.end()} }

// Space is how many bytes the record takes in its segment.
func (l Loc) Space() uint64 { return uint64(l.HeaderLen + pad8(l.Length)) }

func (l Loc) end() uint32 { return l.Offset + l.HeaderLen + pad8(l.Length) }

// Pos is a log position between two records.
type Pos struct {
	Segment uint64
	Offset  uint32
}

// Less reports whether p comes before q in the log.
func (p Pos) Less(q Pos) bool {
	return p.Segment < q.Segment || p.Segment == q.Segment && p.Offset < q.Offset
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

// Checksum returns the checksum of a payload block, for [Record.Sums].
func Checksum(block []byte) uint32 { return checksum(block) }

func crcUpdate(crc uint32, b []byte) uint32 { return crc32.Update(crc, castagnoli, b) }

var zero4 [4]byte

func pad8(n uint32) uint32 { return (n + 7) &^ 7 }

func blocks(length uint32) uint32 { return (length + Block - 1) / Block }

func corrupt(format string, args ...any) error { return foci.Errorf(foci.Corrupt, format, args...) }

// Later returns the later of two positions.
func Later(p, q Pos) Pos {
	if p.Less(q) {
		return q
	}
	return p
}
