//go:build poison

package buffer

import (
	"bytes"
	"sync/atomic"
)

// Poisoned reports whether free buffers are overwritten.
const Poisoned = true

// poison is the byte value that overwrites freed buffers.
const poison = 0xDB

// block is the unit in which the functions fill and intact work. They assign and compare arrays, because the race
// detector checks calls of copy and conversions to string even in a norace function.
type block [256]byte

var pattern = block(bytes.Repeat([]byte{poison}, len(block{})))

// mark records whether a buffer is free.
type mark struct{ free atomic.Bool }

// freed overwrites b, the memory of a buffer that is being freed.
func (m *mark) freed(b []byte) {
	if m.free.Swap(true) {
		panic("buffer: freed twice")
	}
	for i := 0; i < len(b); i += 1 << 10 {
		b[i] = poison // unlike the writes in fill, these writes are visible to the race detector
	}
	fill(b)
}

// fill overwrites b with the poison pattern. It bypasses the race detector, which would be slow.
//
//go:norace
func fill(b []byte) {
	for ; len(b) >= len(pattern); b = b[len(pattern):] {
		*(*block)(b) = pattern
	}
	copy(b, pattern[:])
}

// intact reports whether b still holds the poison pattern. It also bypasses the race detector.
//
//go:norace
func intact(b []byte) bool {
	for ; len(b) >= len(pattern); b = b[len(pattern):] {
		if *(*block)(b) != pattern {
			return false
		}
	}
	return bytes.Equal(b, pattern[:len(b)])
}

// taken checks that b, the memory of a buffer being reused, was not modified while it was free.
func (m *mark) taken(b []byte) {
	if !intact(b) {
		panic("buffer: written after it was freed")
	}
	m.free.Store(false)
}
