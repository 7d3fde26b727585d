package fsformat

import (
	"encoding/binary"
	"hash/crc32"
	"math"

	"github.com/foci-store/foci"
)

// The format versions. An object has format 2 only if it needs a field of that format.
const (
	Format1 = 1
	Format2 = 2
)

// objectType is the first byte of an encoded object.
type objectType byte

const (
	typeSuper   objectType = 'F'
	typeCounter objectType = 'C'
	typeFreeze  objectType = 'Z'
	typePage    objectType = 'P'
	typeSession objectType = 'S'
	typeSlot    objectType = 'J'
	typeRecalls objectType = 'R'
	typeTrash   objectType = 'T'
	typeCatalog objectType = 'G'
	typeTree    objectType = 'D'
	typeTally   objectType = 'N'
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// writer builds an encoding.
type writer []byte

func newObject(t objectType, size int) writer {
	return append(make(writer, 0, size+64), byte(t), Format1)
}

// beginFormat2 marks the object as format 2. The fields of that format follow those of format 1.
func (w writer) beginFormat2() { w[1] = Format2 }

// generation begins the fields of format 2 with a generation. It writes nothing and returns false for generation 0.
func (w *writer) generation(g Generation) bool {
	if g != 0 {
		w.beginFormat2()
		w.uints(uint64(g))
	}
	return g != 0
}

// finish appends the checksum of an object.
func (w writer) finish() []byte {
	return binary.LittleEndian.AppendUint32(w, crc32.Checksum(w, castagnoli))
}

func (w *writer) uints(values ...uint64) {
	for _, v := range values {
		*w = binary.AppendUvarint(*w, v)
	}
}

func (w *writer) int(v int64) { *w = binary.AppendVarint(*w, v) }

func (w *writer) count(n int) { w.uints(uint64(n)) }

func (w *writer) bool(v bool) {
	if v {
		w.uints(1)
	} else {
		w.uints(0)
	}
}

func (w *writer) string(s string) {
	w.count(len(s))
	*w = append(*w, s...)
}

func (w *writer) pageID(p PageID) { w.uints(uint64(p.Kind), p.Num, uint64(p.Depth), p.Prefix) }

func (w *writer) blockID(b BlockID) { w.uints(uint64(b.Session), b.Seq) }

// reader decodes values from a string, so that rows can share the memory of their page. After the
// first invalid value it returns only zeros.
type reader struct {
	rest    string
	bad     bool
	format2 bool // format2 reports that the object has the fields of format 2.
}

// decodeObject verifies the envelope of an object and calls body to read the content.
func decodeObject(b []byte, t objectType, name string, body func(*reader)) error {
	end := len(b) - crc32.Size
	if end < 2 || objectType(b[0]) != t || binary.LittleEndian.Uint32(b[end:]) != crc32.Checksum(b[:end], castagnoli) {
		return foci.Errorf(foci.Corrupt, "the file system's %s has a wrong type or checksum", name)
	}
	if b[1] != Format1 && b[1] != Format2 {
		return foci.Errorf(foci.Protocol, "the file system's %s has format %d, but this program reads formats up to %d; upgrade foci", name, b[1], Format2)
	}
	r := reader{rest: string(b[2:end]), format2: b[1] == Format2}
	if body(&r); !r.done() {
		return foci.Errorf(foci.Corrupt, "the file system's %s is malformed", name)
	}
	return nil
}

// done reports whether the input was valid and has been read completely.
func (r *reader) done() bool { return !r.bad && r.rest == "" }

func (r *reader) require(ok bool) {
	if !ok {
		r.rest, r.bad = "", true
	}
}

// upTo reads an unsigned integer that must not exceed limit.
func (r *reader) upTo(limit uint64) uint64 {
	v, n := binary.Uvarint([]byte(r.rest[:min(len(r.rest), binary.MaxVarintLen64)]))
	if r.require(n > 0 && v <= limit); r.bad {
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *reader) uint64() uint64 { return r.upTo(math.MaxUint64) }

func (r *reader) uint32() uint32 { return uint32(r.upTo(math.MaxUint32)) }

func (r *reader) size() int64 { return int64(r.upTo(math.MaxInt64)) }

func (r *reader) int() int64 {
	v := r.uint64()
	return int64(v>>1) ^ -int64(v&1)
}

func (r *reader) bool() bool { return r.upTo(1) == 1 }

// count reads the length of a list or string. Each element takes at least one byte, so a short input
// cannot cause a large allocation.
func (r *reader) count() int {
	n := r.uint64()
	if r.require(n <= uint64(len(r.rest))); r.bad {
		return 0
	}
	return int(n)
}

func (r *reader) string() string {
	n := r.count()
	s := r.rest[:n]
	r.rest = r.rest[n:]
	return s
}

// generation reads the first field of format 2, or returns 0 for an object of format 1.
func (r *reader) generation() Generation {
	if !r.format2 {
		return 0
	}
	g := Generation(r.uint32())
	r.require(g != 0)
	return g
}

func (r *reader) session() SessionID { return SessionID(r.upTo(uint64(MaxSession))) }

func (r *reader) ino() Ino { return Ino(r.size()) }

func (r *reader) pageID() PageID {
	p := PageID{Kind: PageKind(r.upTo(math.MaxUint8)), Num: r.uint64(), Depth: uint8(r.upTo(MaxDepth)), Prefix: r.uint64()}
	if r.require(p.valid()); r.bad {
		return PageID{}
	}
	return p
}

func (r *reader) blockID() BlockID { return BlockID{r.session(), r.uint64()} }

// readList reads a count and that many elements.
func readList[T any](r *reader, element func() T) []T {
	n := r.count()
	if n == 0 {
		return nil
	}
	list := make([]T, 0, min(n, 4096))
	for ; n > 0 && !r.bad; n-- {
		list = append(list, element())
	}
	return list
}
