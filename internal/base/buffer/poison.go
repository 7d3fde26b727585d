//go:build poison

package buffer

import (
	"bytes"
	"sync/atomic"
)

// Poisoned reports whether free buffers are overwritten.
const Poisoned = true

// poison is what free buffers are filled with.
const poison = 0xDB

var pattern = bytes.Repeat([]byte{poison}, sizes[len(sizes)-1])

// mark says whether a buffer is free.
type mark struct{ free atomic.Bool }

// freed overwrites b, the memory of a buffer that is freed.
func (m *mark) freed(b []byte) {
	if m.free.Swap(true) {
		panic("buffer: freed twice")
	}
	for i := 0; i < len(b); i += 1 << 10 {
		b[i] = poison // the race detector sees these
	}
	fill(b)
}

// fill overwrites b unseen by the race detector, which would take long for it.
//
//go:norace
func fill(b []byte) {
	for len(b) > 0 {
		b = b[copy(b, pattern):]
	}
}

// intact reports whether b is as fill has left it, unseen likewise.
//
//go:norace
func intact(b []byte) bool { return string(b) == string(pattern[:len(b)]) }

// taken checks that b, the memory of a free buffer, was not written to.
func (m *mark) taken(b []byte) {
	if !intact(b) {
		panic("buffer: written after it was freed")
	}
	m.free.Store(false)
}
