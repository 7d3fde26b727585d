package buffer

import (
	"slices"
	"sync"

	"github.com/foci-store/foci"
)

// sizes are those of the classes of buffers: one for each usual kind of contents, up to
// the record with the longest payload. Some have room for a head, too.
var sizes = [...]int{1 << 10, 4 << 10, 8 << 10, 16 << 10, 64 << 10, 80 << 10, 272 << 10, 1 << 20, foci.MaxPayload + 64<<10}

// firstLong is the first class with a free list.
const firstLong = 4

// pools are those of the short classes.
var pools [firstLong]sync.Pool

// Buffer is memory that is used again; B is the part in use.
type Buffer struct {
	B     []byte
	class int // -1: it is not used again
	mark
}

// Stage returns how much memory to take for a message of size bytes of which n have
// arrived: hardly ever more than four times n.
func Stage(n, size int64) int64 {
	for _, class := range sizes {
		if n <= int64(class) {
			return min(size, int64(class))
		}
	}
	return min(size, 2*n)
}

// New returns a buffer of n bytes, whose contents are arbitrary.
func New(n int) *Buffer {
	for class, size := range sizes {
		if n > size {
			continue
		}
		v := take(class)
		if v == nil {
			return &Buffer{B: make([]byte, n, size), class: class}
		}
		v.taken(v.B[:cap(v.B)])
		v.B = v.B[:n]
		return v
	}
	return Of(make([]byte, n))
}

// Tight is [New] for memory that a limit counts by its length: the buffer takes at most a
// quarter more than n bytes. If no long class is that near it is not used again.
func Tight(n int) *Buffer {
	if class, _ := slices.BinarySearch(sizes[:], n); class >= firstLong && class < len(sizes) && sizes[class] <= n+n/4 {
		return New(n)
	}
	return Of(make([]byte, n))
}

// Of makes a buffer of memory that belongs to the collector, and is not used again.
func Of(b []byte) *Buffer { return &Buffer{B: b, class: -1} }

// take returns a free buffer of a class; nil if there is none.
func take(class int) *Buffer {
	if class >= firstLong {
		return long.take(class)
	}
	v, _ := pools[class].Get().(*Buffer)
	return v
}

// Free ends the use of the buffer by its owner. A nil Buffer is fine.
func (v *Buffer) Free() {
	if v == nil {
		return
	}
	v.freed(v.B[:cap(v.B)])
	switch {
	case v.class < 0:
	case v.class >= firstLong:
		long.give(v)
	default:
		pools[v.class].Put(v)
	}
}
