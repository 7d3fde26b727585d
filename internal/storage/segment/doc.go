// Package segment is the log of a backend: a chain of append-only files of records
// with checksums.
//
// A record is a head (kind, identity, lengths, checksums) and its payload, with a
// CRC32C for every 64 KiB, so that any range can be read and verified alone. A payload of
// one such block is verified by the content hash instead. Every
// record states up to which position its segment was synced when it was written. This
// distinguishes a torn tail, which is dropped, from damage to acknowledged records,
// which is an error. A segment gets its name only when it is durable, and its header
// seals the length of the one before.
//
// Beside the segments stand the manifest, which lists them, and the length note, which
// says how far the newest one was synced. So what is missing is noticed.
//
// An End syncs its file on a goroutine that ends with the sync; there are no others. A
// Writer, a Batch and an End belong to one goroutine; Files and what it opens, and a
// Manifest, may be used by many. The locks are Manifest.changing, held while files are
// written, and Files.mu; files are opened outside of it. They are never held together.
package segment

import (
	"hash/crc32"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Format is the version of the format that is written. Segments of earlier formats are
// read, those of later ones are refused.
const Format = 3

// Block is how much payload one checksum covers.
const Block = 64 << 10

// MaxSize bounds a segment, so that positions fit in 32 bits.
const MaxSize = 1 << 30

// Kind is the kind of a record.
type Kind uint8

// The kinds of records.
const (
	Object    Kind = 1 // a transaction of an object, or a chunk
	Epoch     Kind = 2 // the backend adopted a layout epoch
	Watermark Kind = 3 // the watermark of a range of ids was raised
	Mark      Kind = 4 // nothing but a claim that everything before it is synced
	Hint      Kind = 5 // a group may lack something of an object
	Unhint    Kind = 6 // the hint was delivered
	numKinds  Kind = 7
)

// Record is what is appended. Of the wire record an Object uses everything; a
// Watermark its Version, and of its ID the two prefixes of the range; an Epoch its
// Size; a Hint and an Unhint their ID, and the group as Size.
type Record struct {
	Kind      Kind
	Epoch     foci.Epoch // under which an Object was admitted; 0: unknown
	Copy      bool       // compaction has copied it: its place counts in place of an earlier one
	Ballot    bool       // reserved for compare-and-set
	Absolute  bool       // a Watermark that is set to its Version and, as Size, its Drops, and not raised
	Extension []byte     // reserved for compare-and-set; at most MaxExtension bytes
	Sums      []uint32   // checksums of the payload's blocks that the writer knows; 0 or missing: it is computed
	record.Record
}

// Loc is where a record is.
type Loc struct {
	Segment uint64
	Offset  uint32 // of the head in its segment
	Head    uint32 // bytes of head; the payload follows
	Length  uint32 // bytes of payload
}

// End is the position after the record and its padding.
func (l Loc) End() Pos { return Pos{Segment: l.Segment, Offset: l.end()} }

// Space is how many bytes the record takes in its segment.
func (l Loc) Space() uint64 { return uint64(l.Head + pad8(l.Length)) }

func (l Loc) end() uint32 { return l.Offset + l.Head + pad8(l.Length) }

// Pos is a place between records.
type Pos struct {
	Segment uint64
	Offset  uint32
}

// Less orders places along the chain.
func (p Pos) Less(q Pos) bool {
	return p.Segment < q.Segment || p.Segment == q.Segment && p.Offset < q.Offset
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

func crcUpdate(crc uint32, b []byte) uint32 { return crc32.Update(crc, castagnoli, b) }

var zero4 [4]byte

func pad8(n uint32) uint32 { return (n + 7) &^ 7 }

func blocks(length uint32) uint32 { return (length + Block - 1) / Block }

func corrupt(format string, args ...any) error { return foci.Errorf(foci.Corrupt, format, args...) }
