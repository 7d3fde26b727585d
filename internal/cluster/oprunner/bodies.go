package oprunner

import (
	"sync"

	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/core/invariant"
)

// Bodies owns the bodies of the replies to operations, long ones of which are in reused
// buffers. As a [Payload] it has a reference count: a caller holds a reference while it
// reads what an operation has brought, the operation from [Runner.Run] until it is idle.
// The last release frees the buffers, so nothing may refer to the bodies then. Without it
// they are garbage. The zero value is ready for use, and so is one that was released.
//
// A nil Bodies is fine: then bodies are never in reused buffers.
type Bodies struct {
	mu sync.Mutex

	// Guarded by mu, together: a reader that repeats its question may hold them again
	// while the last release is under way.
	holders int
	buffers []*buffer.Buffer
}

// Hold takes a reference.
func (b *Bodies) Hold() {
	if b == nil {
		return
	}
	b.mu.Lock()
	b.holders++
	b.mu.Unlock()
}

// Release drops a reference.
func (b *Bodies) Release() {
	if b == nil {
		return
	}
	var free []*buffer.Buffer
	b.mu.Lock()
	b.holders--
	invariant.Check(b.holders >= 0, "bodies are released as often as they are held")
	if b.holders == 0 {
		free, b.buffers = b.buffers, nil
	}
	b.mu.Unlock()
	for _, v := range free {
		v.Free()
	}
}

// keep takes over the buffer of a reply; the caller holds a reference.
func (b *Bodies) keep(v *buffer.Buffer) {
	if v == nil {
		return
	}
	b.mu.Lock()
	b.buffers = append(b.buffers, v)
	b.mu.Unlock()
}
