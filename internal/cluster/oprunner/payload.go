package oprunner

import (
	"bytes"
	"io"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/txn"
)

// Payload holds the content of a record for as long as it may be sent. It is
// reference counted: the creator holds a reference until [Payload.Release], and
// the operation holds one from [Runner.Run] until it is idle. The last release
// frees the payload.
//
// The bytes are either stored in the record, or read from an [io.ReaderAt] for
// each attempt. In the second case the record's own payload is empty.
type Payload struct {
	size    int64
	refs    atomic.Int32
	reads   atomic.Int32 // attempts that may still read the payload
	rereads bool         // the payload is reread for each attempt

	limits   *limits        // the limits in which the operation has reserved capacity; may be nil
	admitted int64          // bytes reserved in limits
	memory   *buffer.Buffer // backs the record's bytes; nil if they are garbage collected
	summed   []summedBody   // the bodies whose block checksums are known

	mu        wait.RWMutex // held for reading while r is read
	r         io.ReaderAt  // guarded by mu; nil if detached, released, or stored in the record
	onRelease []func()     // guarded by mu; called by the last release
}

type summedBody struct {
	body []byte
	sums []uint32
}

// NewPayload returns the payload for a record that holds its bytes in memory. The caller holds a
// reference. The last release calls the free function.
func NewPayload(free func()) *Payload {
	p := &Payload{onRelease: []func(){free}}
	p.refs.Store(1)
	return p
}

// RereadPayload returns a payload that consists of the first size bytes of r. Those bytes must not
// change until Detach, because a replica rejects content that does not match the record's hash.
func RereadPayload(r io.ReaderAt, size int64, free func()) *Payload {
	p := NewPayload(free)
	p.Reread(r, size)
	return p
}

// Reread sets up a new payload to be read from r for each attempt. See
// [RereadPayload].
func (p *Payload) Reread(r io.ReaderAt, size int64) { p.r, p.size, p.rereads = r, size, true }

// isSmall reports whether the payload is known to need no space in a send window.
func (p *Payload) isSmall() bool {
	return p.limits != nil && !p.rereads && p.admitted <= txn.LongPayload
}

func (p *Payload) hold() { p.refs.Add(1) }

// expect registers an attempt that has not started yet, so that Detach keeps a copy of the payload for
// that attempt.
func (p *Payload) expect() { p.reads.Add(1) }

// Own makes the last release free the buffer that holds the record's bytes. The
// creator calls Own before the payload is sent.
func (p *Payload) Own(memory *buffer.Buffer) { p.memory = memory }

// Summed attaches the block checksums of b, so that replica requests need not
// recompute them (see [mesh.Request.Sums]). The creator calls Summed before the
// payload is sent, once for each shard if the payload consists of shards.
func (p *Payload) Summed(b []byte, sums []uint32) {
	if len(b) > 0 && sums != nil {
		p.summed = append(p.summed, summedBody{b, sums})
	}
}

// sumsOf returns the block checksums of body, or nil if they are unknown.
func (p *Payload) sumsOf(body []byte) []uint32 {
	if p == nil {
		return nil
	}
	for _, s := range p.summed {
		if len(body) == len(s.body) && &body[0] == &s.body[0] {
			return s.sums
		}
	}
	return nil
}

// Release drops a reference.
func (p *Payload) Release() {
	if p.refs.Add(-1) > 0 {
		return
	}
	p.mu.Lock()
	freed := p.onRelease
	p.r, p.onRelease = nil, nil
	p.mu.Unlock()
	for _, free := range freed {
		free()
	}
	p.memory.Free()
	if p.limits != nil {
		p.limits.release(p.admitted)
	}
}

// Detach stops all reads from the underlying reader, so that the caller may close or reuse the reader. If an attempt
// still needs the payload, Detach calls the reserve function to ask for memory. If it gets the memory, it copies the
// payload. The copy lives until the last release.
func (p *Payload) Detach(reserve func(bytes int64) (free func(), err error)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.r
	p.r = nil
	if r == nil || p.reads.Load() == 0 {
		return
	}
	free, err := reserve(p.size)
	if err != nil {
		return // attempts that are still reading will fail
	}
	v := buffer.New(int(p.size))
	if n, _ := r.ReadAt(v.B, 0); n < len(v.B) {
		v.Free()
		free()
		return
	}
	p.r, p.onRelease = bytes.NewReader(v.B), append(p.onRelease, v.Free, free)
}

// reread returns the number of bytes to read for each attempt, or 0 if the
// bytes are stored in the record.
func (p *Payload) reread() int64 {
	if !p.rereads {
		return 0
	}
	return p.size
}

// payloadReader gives one attempt access to the payload. It implements [mesh.Source].
type payloadReader struct {
	payload  *Payload
	complete atomic.Bool // the payload was read to the end
	readErr  atomic.Pointer[error]
	ended    atomic.Bool
}

func (p *Payload) read() *payloadReader {
	p.reads.Add(1)
	return &payloadReader{payload: p}
}

// Size returns the length of the payload in bytes.
func (g *payloadReader) Size() int64 { return g.payload.size }

// ReadAt reads the payload. It fails after Detach, unless Detach kept a copy.
func (g *payloadReader) ReadAt(b []byte, off int64) (int, error) {
	p := g.payload
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.r == nil {
		return 0, g.fail(foci.Errorf(foci.Closed, "the payload was already released"))
	}
	n, err := p.r.ReadAt(b, off)
	switch {
	case n == len(b):
		err = nil
	case err == nil || err == io.EOF:
		err = g.fail(foci.Errorf(foci.Invalid, "the payload ended at byte %d of %d: %w", off+int64(n), p.size, io.ErrUnexpectedEOF))
	default:
		err = g.fail(err)
	}
	if err == nil && off+int64(n) == p.size && g.complete.CompareAndSwap(false, true) {
		g.end()
	}
	return n, err
}

func (g *payloadReader) fail(err error) error {
	g.readErr.Store(&err)
	return err
}

// end marks the attempt as finished with the payload. Only the first call has an effect.
func (g *payloadReader) end() {
	if g.ended.CompareAndSwap(false, true) {
		g.payload.reads.Add(-1)
	}
}

// correctOutcome corrects the outcome of an attempt whose payload could not be read.
// The payload was never sent completely, so the replica has not stored it.
func (g *payloadReader) correctOutcome(d *txn.Delivery) {
	if d.Err == nil {
		return
	}
	if readErr := g.readErr.Load(); readErr != nil && !g.complete.Load() {
		d.AttemptOutcome, d.Err = txn.NotSent, foci.Errorf(foci.Invalid, "the content cannot be read again: %w", *readErr)
	}
}
