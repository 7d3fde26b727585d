package repo

import (
	"bytes"
	"context"
	"encoding/binary"
	"hash/crc32"
	"math"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Key is the beginning of the ID of an object or a chunk.
type Key [16]byte

// KeyOf returns the key of an ID.
func KeyOf(id foci.ID) Key { return Key(id[:len(Key{})]) }

// Prefix returns the key's position on the ring.
func (k Key) Prefix() uint64 { return binary.BigEndian.Uint64(k[:]) }

// Compare orders keys like their IDs.
func (k Key) Compare(o Key) int { return bytes.Compare(k[:], o[:]) }

// BucketTag returns the value of [Entry.Bucket] for a bucket. Two buckets may have the same tag.
func BucketTag(bucket string) uint32 { return crc32.ChecksumIEEE([]byte(bucket)) }

// Kind says what a backup holds of an object.
type Kind uint8

// The kinds of entries.
const (
	deleted Kind = iota // The entry hides the key's entries in the layers below.
	Skipped             // The object is not part of the backup, or is a chunk. Its entry is needed only for the digest sums.
	Removed             // The object has no current content.
	Live                // The object has content.
	Lock                // The object is the lock record of a version.
)

// Entry describes one object.
type Entry struct {
	Key Key
	// Sum is the digest sum of a state of the object. The saved records are at least as new as that state.
	Sum    record.Sum
	Kind   Kind
	layer  uint8
	Bucket uint32 // Bucket is the [BucketTag] of the object's bucket.
	// Recheck is the Unix time in hours at which to read the object again even if it is unchanged, or 0.
	Recheck uint32
	// Pieces lists the records in version order. Each chunk precedes the first record that refers to it.
	Pieces []Piece
}

// Flags describe a [Piece].
type Flags uint8

// The flags of pieces.
const (
	Chunk  Flags = 1 << iota // The record is a chunk.
	Shared                   // The chunk was uploaded for another key.
	Plain                    // The record has content or metadata, and is not encrypted.
	tagged                   // The encoding has the piece's tag.
)

// Piece locates one record.
type Piece struct {
	// Tag identifies the record among the records of its object, or is zero. For a chunk, Tag is the chunk's key.
	Tag                  Key
	pack, offset, length uint32
	checksum             uint32 // checksum is that of the frame.
	Flags                Flags
}

// Size returns the size of the record's frame.
func (p *Piece) Size() int64 { return int64(p.length) }

// pack describes a file of records.
type pack struct {
	number uint32 // number identifies the pack in the pieces of one catalog.
	name   string
	size   uint32
	keys   []archive.WrappedKey
}

// layer is the content of a catalog's file. It lists all packs that the whole catalog needs. Its entries are sorted by
// key.
type layer struct {
	packs   []pack
	entries []Entry
	crc     uint32 // crc is the CRC-32C of the file from which the layer was read.
}

const (
	layerMagic  = "FOCI CAT"
	maxFileName = 255
)

func appendNumbers(b []byte, numbers ...uint32) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return b
}

func readNumber(r *codec.Reader) uint32 {
	n := r.Uvarint()
	if n > math.MaxUint32 {
		r.Fail()
	}
	return uint32(n)
}

func (l *layer) encode() []byte {
	b := codec.AppendU32(append(make([]byte, 0, 1024+56*len(l.entries)), layerMagic...), uint32(len(l.packs)))
	for _, p := range l.packs {
		b = appendNumbers(codec.AppendString(b, p.name), p.number, p.size, uint32(len(p.keys)))
		for i := range p.keys {
			b = p.keys[i].Append(b)
		}
	}
	b = codec.AppendU32(b, uint32(len(l.entries)))
	for i := range l.entries {
		b = l.entries[i].append(b)
	}
	return b
}

func (e *Entry) append(b []byte) []byte {
	if b = append(append(b, e.Key[:]...), byte(e.Kind)); e.Kind == deleted {
		return b
	}
	if b = e.Sum.Append(b); e.Kind == Skipped {
		return b
	}
	b = appendNumbers(codec.AppendU32(b, e.Bucket), e.Recheck, uint32(len(e.Pieces)))
	for i := range e.Pieces {
		p := &e.Pieces[i]
		if p.Tag == (Key{}) {
			b = append(b, byte(p.Flags))
		} else {
			b = append(append(b, byte(p.Flags|tagged)), p.Tag[:]...)
		}
		b = codec.AppendU32(appendNumbers(b, p.pack, p.offset, p.length), p.checksum)
	}
	return b
}

func parseLayer(b []byte) (l layer, err error) {
	b, ok := bytes.CutPrefix(b, []byte(layerMagic))
	r := codec.NewReader(b)
	l.packs = make([]pack, r.Count(math.MaxInt32, 7))
	for i := range l.packs {
		p := &l.packs[i]
		p.name, p.number, p.size = r.String(maxFileName), readNumber(r), readNumber(r)
		for n := readNumber(r); n > 0 && !r.Bad(); n-- {
			p.keys = append(p.keys, archive.WrappedKey{})
			p.keys[len(p.keys)-1].Decode(r)
		}
		ok = ok && dataName.MatchString(p.name) && (i == 0 || l.packs[i-1].number < p.number)
	}
	l.entries = make([]Entry, r.Count(math.MaxInt32, len(Key{})+1))
	pieces := make([]Piece, 0, len(l.entries)) // The entries share this memory.
	for i := range l.entries {
		pieces = l.entries[i].decode(r, pieces)
		ok = ok && (i == 0 || l.entries[i-1].Key.Compare(l.entries[i].Key) < 0)
	}
	if !ok || r.Bad() || r.More() {
		return layer{}, corrupt("the catalog is malformed")
	}
	return l, nil
}

// decode reads an entry, and appends the entry's pieces to the memory argument.
func (e *Entry) decode(r *codec.Reader, memory []Piece) []Piece {
	r.Fixed(e.Key[:])
	if e.Kind = Kind(r.U8()); e.Kind == deleted {
		return memory
	}
	if e.Sum.Decode(r); e.Kind == Skipped {
		return memory
	}
	e.Bucket, e.Recheck = r.U32(), readNumber(r)
	start := len(memory)
	for n := readNumber(r); n > 0 && !r.Bad(); n-- {
		p := Piece{Flags: Flags(r.U8())}
		if p.Flags&tagged != 0 {
			r.Fixed(p.Tag[:])
		}
		p.Flags &^= tagged
		p.pack, p.offset, p.length, p.checksum = readNumber(r), readNumber(r), readNumber(r), r.U32()
		if p.Flags > tagged || p.length < archive.MinFrame || p.length > archive.MaxFrame {
			r.Fail()
		}
		memory = append(memory, p)
	}
	e.Pieces = memory[start:len(memory):len(memory)]
	if e.Kind > Lock || len(e.Pieces) == 0 || e.Pieces[len(e.Pieces)-1].Flags&Chunk != 0 {
		r.Fail()
	}
	return memory
}

func readLayer(ctx context.Context, s Store, p *Part, file Layer) (layer, error) {
	b, err := s.Get(ctx, p.path(file.Name), 0, file.Size)
	if err != nil {
		return layer{}, damaged(s, p.path(file.Name), err)
	}
	return verifyLayer(s, p, file, b)
}

// verifyLayer verifies and parses the content of a layer's file.
func verifyLayer(s Store, p *Part, file Layer, b []byte) (layer, error) {
	if checksum(b) != file.SHA256 {
		return layer{}, damaged(s, p.path(file.Name), corrupt("the file does not match its checksum in the manifest"))
	}
	l, err := parseLayer(b)
	l.crc = crc32.Checksum(b, castagnoli)
	return l, damaged(s, p.path(file.Name), err)
}
