package stream

import (
	"crypto/tls"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/frame"
	"github.com/foci-store/foci/internal/transport/handshake"
)

// copyMax is the longest message that is copied into the queue; longer ones are
// written from their own memory.
const copyMax = 16 << 10

// conn holds the state that is common to [Client] and [Server]: the queue of frames to be written,
// the table of streams, and the credit in both directions. Two goroutines serve it, one reading and
// one writing.
type conn struct {
	handshake.Opened
	cfg      *Config
	side     side
	local    string
	openedAt time.Time

	load          atomic.Int32 // streams in use
	uncopiedBytes atomic.Int64 // bytes of the messages that are sent from their own memory or a Source
	count         counters

	closed chan struct{}

	mu            sync.Mutex // guards the fields below; never held during callbacks or I/O
	wake          sync.Cond  // wakes the writer
	idle          bool       // the writer is waiting for work
	retire        bool       // the writer should exit, because it has been idle for a long time
	parked        bool       // the writer has exited; wakeWriter starts a new one
	out           []byte     // whole frames to be written
	outN          int        // number of frames in c.out
	spare         []byte     // buffer that replaces c.out when the writer takes the queued frames
	bytesAtTrim   int64      // bytes in and out at the last trim
	sendq         sendQueue
	sourceBytes   int64 // the part of c.uncopiedBytes that is read from a Source and so is not in memory
	streams       table
	credit        int64        // bytes that the peer may still send
	pendingCredit int64        // bytes consumed whose credit has not been returned yet
	advanceCredit int64        // credit granted before the bytes were consumed; see grantRemainder
	queuedCharges replyCharges // memory charged for the replies in c.out
	received      int64        // total bytes of long messages received
	draining      bool         // the channel accepts no new requests
	err           error        // why the channel was closed; nil while it is open
}

// side is the behavior that differs between the dialling side of a channel,
// [Client], and the listening side, [Server].
type side interface {
	// serve handles a frame whose header has been read.
	serve(f *frame.Reader, h *frame.Header) error
	// deliver passes on a long message whose header has arrived. If the failed argument is not nil, the
	// header will never arrive.
	deliver(b *Body, failed error)
	// discardRest is called when the rest of a message is thrown away; mu is held.
	discardRest(id uint32)
	// sourceFailed ends a message whose source has failed.
	sourceFailed(p *fragment, cause error)
	Close(why error)
	replier
}

// replier is the part of the side interface that handles outgoing replies.
type replier interface {
	// pause is called before each frame is read, and blocks while too many replies
	// are queued.
	pause()
	// emptied is called when the writer has taken all queued frames; mu is held.
	emptied()
	// lastFragment is called when the writer takes a message's last fragment; mu is held.
	lastFragment(id uint32)
	// finished reports whether the channel has nothing more to write and can close. The caller holds mu.
	finished() bool
	// reserveScratch reserves memory for one more fragment in the current write, and
	// reports whether it succeeded.
	reserveScratch() bool
	// releaseReplyMemory releases the memory charged for replies that were written or dropped.
	releaseReplyMemory(u replyCharges)
}

// noReplies is the replier of the dialling side, which sends no replies.
type noReplies struct{}

func (noReplies) pause()                          {}
func (noReplies) emptied()                        {}
func (noReplies) lastFragment(uint32)             {}
func (noReplies) finished() bool                  { return false }
func (noReplies) reserveScratch() bool            { return true }
func (noReplies) releaseReplyMemory(replyCharges) {}

func (c *conn) init(cfg *Config, o *handshake.Opened, s side) {
	c.Opened, c.cfg, c.side = *o, cfg, s
	c.local, c.openedAt, c.closed = o.Conn.LocalAddr().String(), time.Now(), make(chan struct{})
	c.wake.L = &c.mu
	c.streams.limit = int(o.Streams)
	c.sendq.credit = int64(o.Window) * frame.WindowsPer
	c.credit = int64(cfg.Window) * frame.WindowsPer
	frame.BoundUnsent(o.Conn, maxUnsent)
}

// Load returns the number of open streams and the bytes of the uncopied
// messages being sent.
func (c *conn) Load() (streams int32, bytes int64) { return c.load.Load(), c.uncopiedBytes.Load() }

// Received returns the number of bytes read from the connection.
func (c *conn) Received() int64 { return c.count.bytesIn.Load() }

// Written returns the number of bytes written to the connection.
func (c *conn) Written() int64 { return c.count.bytesOut.Load() }

// Done returns a Go channel that is closed when the connection closes.
func (c *conn) Done() <-chan struct{} { return c.closed }

// wakeWriter wakes the writer; c.mu is held.
func (c *conn) wakeWriter() {
	switch {
	case c.parked && c.err == nil: // the reader is still running, so it is safe to add a task
		c.parked = false
		c.cfg.Host.Go(c.write)
	case c.idle:
		c.idle = false
		c.wake.Signal()
	}
}

// control queues a frame with little or no payload; c.mu is held.
func (c *conn) control(h frame.Header, contents []byte) {
	c.out = frame.Append(c.out, &h, contents, nil)
	c.outN++
	c.wakeWriter()
}

// abort queues an abort frame for a message that was partly sent. The caller holds c.mu.
func (c *conn) abort(id uint32, w *wire.Error) {
	c.control(frame.Header{Type: frame.Abort, Stream: id}, w.Append(nil))
}

// end releases a stream; c.mu is held.
func (c *conn) end(id uint32) {
	c.streams.release(id)
	c.load.Store(int32(c.streams.used))
}

// send queues a message to be sent in fragments; c.mu is held.
func (c *conn) send(s *stream, o *outgoing) {
	s.out = o
	o.update()
	c.uncopiedBytes.Add(o.size)
	c.sourceBytes += o.sourceBytes()
	c.sendq.add(o)
}

// drop stops sending a message and returns a function that releases the message's memory. Call that
// function without c.mu. If the writer is still using the memory, drop returns nil and the writer
// calls the function later. The caller holds c.mu.
func (c *conn) drop(o *outgoing) func() {
	if o == nil {
		return nil
	}
	c.written(o)
	if o.busy > 0 {
		return nil
	}
	after := o.onRelease
	o.onRelease = nil
	return after
}

// written subtracts a message from the channel's load (see Load) after the message was sent or dropped. The caller
// holds c.mu.
func (c *conn) written(o *outgoing) {
	if !o.done {
		o.done = true
		c.uncopiedBytes.Add(-o.size)
		c.sourceBytes -= o.sourceBytes()
	}
}

// abandon stops the stream of a body that is no longer read.
func (c *conn) abandon(b *Body) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.streams.get(b.id)
	if s == nil || s.body != b {
		return
	}
	s.body = nil
	if c.err == nil {
		c.side.discardRest(b.id)
	}
}

// maxAdvanceCredit limits the credit that a channel grants in advance. It allows 640
// MB/s on a link with a 50 ms round trip.
const maxAdvanceCredit = 32 << 20

// grantRemainder grants the sender flow-control credit for the entire rest of a body, so that
// the sender does not wait one round trip per window. It is used for bodies that are received
// directly into their destination.
//
// The channel's part of this credit is recorded in advanceCredit, and the consumed method deducts that amount from
// later grants. The channel's total credit therefore stays correct even if the rest of the body never arrives.
func (c *conn) grantRemainder(b *Body) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.streams.get(b.id)
	if c.err != nil || s == nil || s.body != b || b.withheld {
		return
	}
	n := s.remaining - s.credit
	if n <= 0 || c.advanceCredit+n > maxAdvanceCredit {
		return
	}
	c.control(frame.Header{Type: frame.Credit, Body: uint32(n)}, nil)
	c.grantStream(s, n)
	c.credit += n
	c.advanceCredit += n
}

// consumed returns credit for n received bytes to the channel and, if b is not
// nil, to b's stream. Credit is sent once half a window has accumulated.
func (c *conn) consumed(b *Body, n int) {
	if n == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return
	}
	enough := int64(c.cfg.Window) / 2
	granted := min(c.advanceCredit, int64(n))
	c.advanceCredit -= granted
	if c.pendingCredit += int64(n) - granted; c.pendingCredit >= enough {
		c.control(frame.Header{Type: frame.Credit, Body: uint32(c.pendingCredit)}, nil)
		c.credit += c.pendingCredit
		c.pendingCredit = 0
	}
	if b == nil {
		return
	}
	b.pendingCredit += int64(n)
	s := c.streams.get(b.id)
	if s == nil || s.body != b || s.remaining <= s.credit || b.pendingCredit < enough || b.withheld {
		return
	}
	c.grantStream(s, b.pendingCredit)
	b.pendingCredit = 0
}

// shut marks the channel as closed and drops its streams. It returns the memory charged for
// queued replies, which a Server must pass to releaseReplyMemory. The caller holds c.mu, and
// must call closeConn afterwards.
func (c *conn) shut(reason error) (queued replyCharges) {
	c.err = reason
	c.streams = table{}
	c.load.Store(0)
	queued, c.queuedCharges = c.queuedCharges, replyCharges{}
	c.wakeWriter()
	close(c.closed)
	return queued
}

// closeConn closes the connection without the TLS close alert, which would block the
// caller for seconds when the peer reads nothing.
func (c *conn) closeConn() {
	if t, ok := c.Conn.(*tls.Conn); ok {
		_ = t.NetConn().Close() // the caller already knows why the channel ended
	}
	_ = c.Conn.Close() // the caller already knows why the channel ended
}

func (c *conn) isClosed() bool {
	select {
	case <-c.closed:
		return true
	default:
		return false
	}
}

// quietBytes is the traffic between two calls of Trim below which a channel is
// idle. It allows for pings.
const quietBytes = 4 << 10

// keepQueue is the memory that the queue of an idle channel keeps, in bytes.
const keepQueue = 1 << 10

// Trim shrinks a channel that has been idle since the last call. It frees the memory left over from
// bursts and ends the writer goroutine. This matters in large clusters, where most channels are idle.
func (c *conn) Trim() {
	seen := c.count.bytesIn.Load() + c.count.bytesOut.Load()
	c.mu.Lock()
	defer c.mu.Unlock()
	quiet := seen-c.bytesAtTrim < quietBytes
	c.bytesAtTrim = seen
	if !quiet || !c.idle && !c.parked || c.streams.used > 0 {
		return
	}
	if c.idle && c.Class != foci.Ping { // keep the writer of a ping channel, because pings would restart it every second
		c.idle, c.retire = false, true
		c.wake.Signal()
	}
	if cap(c.out)+cap(c.spare) > keepQueue {
		c.out, c.spare = nil, nil
	}
	c.sendq.trim()
	c.streams.trim()
}

// maxUnsent limits the unsent bytes that the kernel queues for a connection.
// By default the kernel queues megabytes, which on a slow path delays pings by
// seconds and makes the path look broken.
const maxUnsent = 256 << 10
