package stream

import (
	"bytes"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/frame"
)

// CopyTo describes the request that a forwarder sends for a copy request.
type CopyTo struct {
	Ticket uint64 // Ticket identifies the body; see [Incoming.Distribute].
	Target Sender // Target is nil if this process has no channel to Node.
	Node   foci.NodeID
	Method wire.Method
	Header []byte
	// Ended, if set, is called with the outcome, just before the copy request gets its response.
	Ended func(error)
}

// bodyCopy is a copy request, which asks the forwarder to send an uploaded body to one target. It is also the Source of
// the request to the target.
type bodyCopy struct {
	forwarder *forwarder
	in        *Incoming // in is the copy request.
	q         *Request  // q is the request to the target.
	to        Sender
	slot      *share.Part // slot is nil if the requester had no slot left.
	node      foci.NodeID
	onEnd     func(error)
	cause     atomic.Pointer[error] // cause is why the forwarder stopped the copy.

	// forwarder.mu guards these fields. The fields body and size do not change once the copy has started.
	upload  *upload
	body    *Body
	size    int64
	moved   int64         // moved is the sum of the request's progress counters at the last tick.
	movedAt time.Duration // movedAt is when that sum last changed.

	sum uint32 // sum is the checksum of the bytes from the last ReadAt, or 0. Only the channel's writer uses it.
}

// Copy serves a copy request. It sends to.Header to the target, with the body that the same requester
// uploads under to.Ticket, and passes back the target's reply or error. Copy does not block and
// always responds to the request.
//
// The target's errors pass through unchanged, with the target's name. The forwarder's own error is
// Unreachable if any byte may have left this process, in which case the outcome is unknown. After any
// other error of the forwarder, the target has received nothing.
func (in *Incoming) Copy(to *CopyTo) {
	if in.ch == nil || in.BodyLen() > 0 {
		in.Fail(foci.Errorf(foci.Invalid, "a copy request must come from another process and must have no body"))
		return
	}
	f := &in.ch.cfg.Shares.forwarder
	c := &bodyCopy{forwarder: f, in: in, to: to.Target, node: to.Node, onEnd: to.Ended}
	c.q = &Request{Class: in.Class, Method: to.Method, Header: to.Header, Source: c, NoReplay: true, Done: c.done}
	f.copiesNow.Add(1)
	var err error
	f.mu.Lock()
	c.slot, err = f.takeSlot(in)
	f.mu.Unlock()
	switch {
	case err != nil:
		c.stop(err)
	case to.Target == nil:
		c.stop(&foci.Error{Kind: foci.NoRoute, Msg: "the forwarder has no channel to node " + to.Node.Short()})
	default:
		cancel := c.q.Cancel
		if in.cancelRelay.Store(&cancel); in.canceled.Load() {
			cancel()
		}
	}
	f.attach(c, to.Ticket) // a stopped copy is attached too, so that the upload does not wait for it
}

// send passes the request to the target's link.
func (c *bodyCopy) send() {
	if err := c.to.Send(c.q); err != nil {
		c.forwarder.detach(c, false)
		c.done(nil, err)
	}
}

// stop ends the copy, unless it has already ended.
func (c *bodyCopy) stop(cause error) {
	c.cause.CompareAndSwap(nil, &cause)
	c.q.Cancel()
}

// done responds to the copy request.
func (c *bodyCopy) done(reply *Reply, err error) {
	f := c.forwarder
	if cause := c.cause.Load(); cause != nil && foci.KindOf(err) == foci.Canceled {
		err = *cause
	}
	var peerErr *frame.PeerError
	switch kind := foci.KindOf(err); {
	case err == nil:
		f.copiesDone.Add(1)
	case !c.q.Sent():
		f.copiesNotSent.Add(1)
		if kind == foci.Unreachable || kind == foci.Closed {
			err = foci.Errorf(foci.NoRoute, "the forwarder cannot reach node %s: %v", c.node.Short(), err)
		}
	case errors.As(err, &peerErr) && !peerErr.Moved:
		f.copiesFailed.Add(1)
	default:
		f.copiesFailed.Add(1)
		err = foci.Errorf(foci.Unreachable, "the forwarder got no usable response from node %s, so the request may or may not have been applied: %v", c.node.Short(), err)
	}
	f.mu.Lock()
	f.giveSlot(c.slot)
	f.mu.Unlock()
	f.copiesNow.Add(-1)
	if c.onEnd != nil {
		c.onEnd(err)
	}
	if err != nil {
		c.in.Fail(err)
		return
	}
	c.in.Reply(reply.Header, reply.Body)
}

// watch reports progress to the requester, and stops a copy that has made no progress for too long. A
// target that has queued the copy grants single bytes of credit, which count as progress.
func (c *bodyCopy) watch(now time.Duration) {
	own, others := c.q.Moved()
	if c.available() < c.size { // the copy may be waiting for the body, so other traffic on the channel is not progress
		others = 0
	}
	f, ch := c.forwarder, c.in.ch
	f.mu.Lock()
	moved := own+others != c.moved
	if moved {
		c.moved, c.movedAt = own+others, now
	}
	idle := now - c.movedAt
	f.mu.Unlock()
	switch {
	case moved:
		ch.pulse(c.in)
	case idle >= ch.cfg.Progress:
		c.stop(busy("the copy made no progress for " + ch.cfg.Progress.String()))
	}
}

// pulse notifies the sender of a copy request that the request is making progress. The request has
// no body, so the credit has no other effect.
func (s *Server) pulse(in *Incoming) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if st := s.streams.get(in.id); st != nil && st.in == in {
		s.control(frame.Header{Type: frame.Credit, Stream: in.id, Body: 1}, nil)
	}
}

// Size returns the length of the complete body.
func (c *bodyCopy) Size() int64 { return c.size }

// available returns how many bytes of the body can be read.
func (c *bodyCopy) available() int64 { return c.body.collected() }

// ReadAt copies bytes that have arrived; it never waits. After the last byte, the copy does not need the
// body any longer, because the request is never resent.
func (c *bodyCopy) ReadAt(p []byte, off int64) (int, error) {
	b, n := c.body, int64(len(p))
	b.mu.Lock()
	if off+n > min(b.read, int64(len(b.dst))) {
		b.mu.Unlock()
		return 0, io.ErrUnexpectedEOF
	}
	copy(p, b.dst[off:])
	if c.sum = 0; b.sums != nil && isBlock(off, n, b.size) {
		c.sum = b.sums[off/frame.MaxFragment]
	}
	b.mu.Unlock()
	c.forwarder.forwardedBytes.Add(n)
	if off+n == c.size {
		c.forwarder.detach(c, true)
	}
	return len(p), nil
}

// Sum returns the checksum of the bytes from the last ReadAt. The checksum is known only if those bytes
// arrived as one block.
func (c *bodyCopy) Sum() (sum uint32, known bool) { return c.sum, c.sum != 0 }

// Close is called when the request to the target has ended.
func (c *bodyCopy) Close() error {
	c.forwarder.detach(c, false)
	return nil
}

// collected returns how many bytes of a body are in its collecting buffer.
func (b *Body) collected() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.read
}

// shrinkCollected copies a retained body into a buffer of exactly its length, if the present buffer is more than a
// quarter larger than the body. A pooled buffer can be four times as large as the body, and the limits count only the
// body. The body's request must already have its response.
func (b *Body) shrinkCollected() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.dstBuf != nil && b.read == b.size && int64(cap(b.dst)) > b.size+b.size/4 {
		b.dst = bytes.Clone(b.dst)
		b.dstBuf.Free()
		b.dstBuf = nil
	}
}

// freeCollected releases the collecting buffer of a body whose request has its response. If the body is
// incomplete, the channel's reader may still write to the buffer, so it is left to the garbage collector.
func (b *Body) freeCollected() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.read == b.size {
		b.dstBuf.Free()
		b.dstBuf, b.dst = nil, nil
	}
}
