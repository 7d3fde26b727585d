package stream

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/core/link"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/frame"
	"github.com/foci-store/foci/internal/transport/handshake"
)

// Source is a body that is read incrementally while it is sent, so it need not
// be in memory. [io.SectionReader] implements it. Reads run on the channel's
// writer goroutine, so a slow Source slows the channel. If the Source is also
// an [io.Closer], the mesh closes it after use.
type Source interface {
	ReadAt(p []byte, off int64) (int, error)
	Size() int64
}

// Request is one request to one peer. It cannot be reused. From Send until Done is called, the mesh
// owns the Request and all memory that it refers to.
type Request struct {
	Class  foci.Class
	Method wire.Method
	Header []byte // an encoded message; at most wire.MaxHeader
	Body   []byte // at most wire.MaxBody
	Source Source // an alternative to Body

	// Sums holds the checksums of Body, as [frame.ReadSummed] returns them. If Sums is nil, the checksums
	// are computed while the body is sent.
	Sums []uint32

	// Stream makes the mesh deliver a reply body as it arrives, if the body is longer than one frame. Otherwise Done is
	// called once the body is complete.
	Stream bool

	// Reuse allows the body of a long reply to use a pooled buffer, which the receiver frees. See
	// Reply.Memory.
	Reuse bool

	// NoReplay prevents a resend on another channel if the request's channel is
	// lost before the reply. The request then fails with Unreachable.
	NoReplay bool

	// Avoid is the channel of an earlier copy of the request, which may be stalled. The request uses
	// another channel if possible. Zero avoids no channel.
	Avoid link.Conn

	// Done is called exactly once if Send returned nil, and never otherwise. It receives the reply, the
	// peer's error (which wraps a [frame.PeerError]) or a local error. The local error is Unreachable if
	// the channel was lost, and Canceled after Cancel. Done runs on a mesh goroutine or on the goroutine
	// that calls Cancel. It must return quickly, because the channel is not read in the meantime.
	Done func(*Reply, error)

	// Receiver, if set, is called instead of Done. It avoids allocating a closure
	// per request.
	Receiver Receiver

	size      int64
	moves     int           // number of moves to another channel; owned by the link that sends it
	since     time.Duration // when the request began to wait for a channel; owned by the link that sends it
	ended     chan struct{} // Call uses ended instead of Done. The channel is closed when result is set.
	result    callResult
	copied    bool                   // short enough to be copied into the write queue
	finished  atomic.Bool            // the goroutine that sets it calls Done
	canceled  atomic.Bool            // the request was canceled
	sent      atomic.Bool            // a channel has accepted the request
	localRead atomic.Int64           // localRead counts the bytes of a local response that have been read.
	channel   atomic.Pointer[Client] // the current channel, or nil
	quota     atomic.Pointer[Quota]  // the quota charged
	id        uint32                 // id and the fields below are guarded by the channel's mu
	out       *outgoing              // set while the request's body is being sent
}

// Receiver receives the outcome of a request, like [Request.Done]. The reply and its Header are valid
// only until Receive returns, because they may point into the channel's read buffer. The receiver owns
// the Body.
type Receiver interface{ Receive(*Reply, error) }

// Reply is the response to a request. It belongs to its receiver.
type Reply struct {
	Header []byte
	Body   []byte // the complete body, unless Stream is set
	// Stream is the body of a long reply when the request asked for a stream.
	// It must be read to its end or closed.
	Stream *Body
	// Memory is the pooled buffer behind Body, or nil. It is set only with
	// Request.Reuse. The receiver either frees it after the last use of Body or
	// leaves it to the garbage collector.
	Memory *buffer.Buffer
}

// peerError decodes the error that a peer returned for a request.
func (q *Request) peerError(peer handshake.Identity, header []byte) error {
	err := frame.DecodeError(peer.Node, header)
	if e, ok := err.(*frame.PeerError); ok {
		e.Moved = q.moves > 0
	}
	return err
}

// Cancel abandons the request. If the request has not finished, Done is called
// with a Canceled error, usually before Cancel returns, so the caller must not
// hold a lock that Done takes. The peer may or may not execute the request.
//
// Cancel may be called during Send, or before it, in which case Send does nothing. A local request
// finishes only when its handler responds, because the handler is reading the body.
func (q *Request) Cancel() {
	q.canceled.Store(true)
	if !q.finished.CompareAndSwap(false, true) {
		return
	}
	err := foci.Errorf(foci.Canceled, "the caller canceled the request")
	for {
		ch := q.channel.Load()
		if ch == nil {
			break
		}
		if ch.cancel(q, err) {
			return
		}
	}
	q.done(nil, err)
}

// Sent reports whether a channel has accepted the request, in which case part of the request may have
// reached the peer. If Done is called with an error and Sent is false, the peer has done nothing,
// because the request was waiting for a channel that could not be opened.
func (q *Request) Sent() bool { return q.sent.Load() }

// Channel returns the ID and route table of the channel that carries the request. The ID is 0 while
// the request waits for a channel, and after the request has ended.
func (q *Request) Channel() (link.Conn, foci.Table) {
	if ch := q.channel.Load(); ch != nil {
		return ch.ID, ch.Peer.Table
	}
	return 0, 0
}

// Moved returns two progress counters, which the caller polls to detect a stalled request.
//
// The first counter (own) grows as a long request is written to its channel and as a long
// reply arrives. While it changes, the request is alive, however slow the link. Single-frame
// messages do not count, except that the counter of a copy request grows while the forwarder reports
// that the copy is moving.
//
// The second counter (others) shows that the channel is making progress while this request
// waits for its turn. Until the request is fully sent, it is the total bytes of long messages
// sent on the channel. After that, it is the total received. It is 0 once a long reply has
// begun to arrive.
func (q *Request) Moved() (own, others int64) {
	ch := q.channel.Load()
	if ch == nil {
		return q.localRead.Load(), 0
	}
	ch.mu.Lock()
	defer ch.mu.Unlock()
	if q.channel.Load() != ch { // the channel was lost, and the request is resent from the beginning
		return 0, 0
	}
	o := q.out
	leaving := o != nil && !o.done && o.off < o.size
	if o != nil {
		own = o.off
		if o.busy > 0 { // the writer holds a fragment, so the written bytes may belong to this request
			own += ch.count.bytesOut.Load()
		}
	}
	s := ch.streams.get(q.id)
	switch {
	case s == nil || s.req != q:
	case s.body != nil:
		own += int64(s.body.headerLen) + s.body.size - s.remaining
	case leaving:
		others = ch.count.longOut.Load()
	default:
		own += s.pulses
		others = ch.received
	}
	return own, others
}

// Written returns how many bytes of a long request were passed to its channel's writer. Unlike the
// counters of [Request.Moved], the result never includes the bytes of other requests.
func (q *Request) Written() int64 {
	ch := q.channel.Load()
	if ch == nil {
		return 0
	}
	ch.mu.Lock()
	defer ch.mu.Unlock()
	if q.channel.Load() != ch || q.out == nil {
		return 0
	}
	return q.out.off
}

// complete calls Done unless Done was already called, and reports whether this call did so. The caller
// must hold no lock, and the writer must have finished reading the body.
func (q *Request) complete(r *Reply, err error) bool {
	if !q.finished.CompareAndSwap(false, true) {
		if r != nil { // the request has already finished, so discard the reply
			r.Memory.Free()
			if r.Stream != nil {
				_ = r.Stream.Close() // cannot fail
			}
		}
		return false
	}
	q.done(r, err)
	return true
}

// refused ensures that Done is not called after Send returns err. If a concurrent Cancel has already called Done, the
// method returns nil instead of err.
func (q *Request) refused(err error) error {
	if q.finished.CompareAndSwap(false, true) {
		return err
	}
	return nil
}

func (q *Request) done(r *Reply, err error) {
	q.releaseQuota()
	closeSource(q.Source)
	if q.ended != nil {
		q.result = callResult{r, err}
		close(q.ended)
		return
	}
	if q.Receiver != nil {
		q.Receiver.Receive(r, err)
		return
	}
	q.Done(r, err)
}

// releaseQuota releases the quota that Begin charged. Later calls do nothing.
func (q *Request) releaseQuota() {
	if u := q.quota.Swap(nil); u != nil {
		u.release(q.Class, q.charge(q.size))
	}
}

// charge returns how many bytes of a request of the given size count against the limits of its link.
// The body of a forwarder's copy does not count, because it is charged to the client that uploads it.
// Otherwise slow clients could use up the limits, which this process needs for its own requests.
func (q *Request) charge(size int64) int64 {
	if c, is := q.Source.(*bodyCopy); is {
		return size - c.size
	}
	return size
}

// The methods from Begin to Move are for the link that sends the request.

// Begin validates a request and charges it to a quota. It returns false if the request must
// not be sent; err is nil in that case only if the request was canceled. compressed reports
// whether the request's class compresses bodies.
func (q *Request) Begin(u *Quota, compressed bool) (ok bool, err error) {
	size := int64(len(q.Header)) + int64(len(q.Body))
	if q.Source != nil {
		size += q.Source.Size()
	}
	switch body := size - int64(len(q.Header)); {
	case q.Class >= foci.NumClasses || q.Done == nil && q.Receiver == nil && q.ended == nil || q.Source != nil && len(q.Body) > 0:
		return false, foci.Errorf(foci.Invalid, "invalid request: the class is invalid, Done is missing, or both Body and Source are set")
	case len(q.Header) > wire.MaxHeader || body > wire.MaxBody || body < 0:
		return false, foci.Errorf(foci.TooLarge, "the request has %d bytes of header and %d of body, the limits are %d and %d", len(q.Header), body, wire.MaxHeader, wire.MaxBody)
	}
	if q.finished.Load() {
		return false, nil
	}
	if err := u.reserve(q.Class, q.charge(size)); err != nil {
		return false, q.refused(err)
	}
	q.size, q.copied = size, q.Source == nil && size <= copyMax
	if compressed && size-int64(len(q.Header)) > minCompress {
		q.copied = false // the writer will compress the body
	}
	q.quota.Store(u)
	return true, nil
}

// Begun must be called after each successful call of Begin. Pass it the result of the attempt to queue the request. It
// releases the quota if the request failed or was canceled, and returns the error that Send should return. If that
// error is not nil, Done is not called.
func (q *Request) Begun(err error) error {
	if err != nil {
		err = q.refused(err)
	}
	if err != nil || q.finished.Load() {
		q.releaseQuota()
	}
	return err
}

// Fail ends the request with a local error, unless the request has already ended.
func (q *Request) Fail(err error) { q.complete(nil, err) }

// Finished reports whether Done has been called, or is being called.
func (q *Request) Finished() bool { return q.finished.Load() }

// Waiting returns when the request began to wait for a channel, by the clock of its
// link, and how often it has moved to another channel.
func (q *Request) Waiting() (since time.Duration, moves int) { return q.since, q.moves }

// Wait records when the request began to wait for a channel.
func (q *Request) Wait(since time.Duration) { q.since = since }

// Move records that the request has moved off a lost channel, and resets its waiting time.
func (q *Request) Move() { q.since, q.moves = 0, q.moves+1 }

// callResult is the outcome of a call.
type callResult struct {
	reply *Reply
	err   error
}

// Call sends a request and waits for the complete reply, including the body. If ctx ends first, Call
// returns the context's cause as an error of kind Canceled.
func Call(ctx context.Context, to Sender, class foci.Class, method wire.Method, header, body []byte) (*Reply, error) {
	// The channel only signals the end, because a channel that carried the result would cost a second allocation.
	q := &Request{Class: class, Method: method, Header: header, Body: body, ended: make(chan struct{})}
	if err := to.Send(q); err != nil {
		return nil, err
	}
	select {
	case <-q.ended:
		return q.result.reply, q.result.err
	case <-ctx.Done():
	}
	q.Cancel()
	<-q.ended
	a := q.result
	if a.err != nil && foci.KindOf(a.err) == foci.Canceled {
		a.err = foci.Errorf(foci.Canceled, "%v request to node %s: %w", class, to.Node().Short(), context.Cause(ctx))
	}
	return a.reply, a.err
}
