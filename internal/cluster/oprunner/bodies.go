package oprunner

import (
	"sync"

	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/core/invariant"
)

// Bodies owns the response bodies of operations. Large bodies live in pooled
// buffers. Like [Payload], Bodies is reference counted: the caller holds a
// reference while it reads the results, and the operation holds one from
// [Runner.Run] until it is idle. The last release frees the buffers, so the
// bodies must not be used afterwards. If the last release never happens, the
// garbage collector reclaims them. The zero value is ready for use, and a
// released Bodies can be reused.
//
// A nil *Bodies is valid. If the receiver is nil, bodies never use pooled buffers.
type Bodies struct {
	mu sync.Mutex

	// mu guards both fields together, because a reader that repeats its request may
	// take a new reference during the last release.
	refs    int
	buffers []*buffer.Buffer
}

// Hold takes a reference.
func (b *Bodies) Hold() {
	if b == nil {
		return
	}
	b.mu.Lock()
	b.refs++
	b.mu.Unlock()
}

// Release drops a reference.
func (b *Bodies) Release() {
	if b == nil {
		return
	}
	var free []*buffer.Buffer
	b.mu.Lock()
	b.refs--
	invariant.Check(b.refs >= 0, "bodies are released as often as they are held")
	if b.refs == 0 {
		free, b.buffers = b.buffers, nil
	}
	b.mu.Unlock()
	for _, v := range free {
		v.Free()
	}
}

// Keep takes ownership of a buffer, such as that of a response. The caller must hold a reference.
func (b *Bodies) Keep(v *buffer.Buffer) {
	if v == nil {
		return
	}
	b.mu.Lock()
	b.buffers = append(b.buffers, v)
	b.mu.Unlock()
}

// Alloc returns n bytes with arbitrary contents, which are valid until the last release. The caller must hold a reference.
func (b *Bodies) Alloc(n int) []byte {
	if b == nil {
		return make([]byte, n)
	}
	v := buffer.New(n)
	b.Keep(v)
	return v.B
}
