package stream

import (
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/frame"
	"github.com/foci-store/foci/internal/transport/handshake"
)

// Incoming is a request received from a peer. The handler must call one of
// Reply, ReplySource, Fail and FailWith, from any goroutine; later calls do
// nothing. Header and Body are valid only until that call. These methods never
// block: a peer that does not read its replies loses its channel.
type Incoming struct {
	From   handshake.Identity
	Class  foci.Class
	Method wire.Method
	Header []byte
	Body   []byte // the complete body, unless Stream returns non-nil

	// Sums holds the CRC32C of each 64 KiB block of a collected body. Each sum was verified or computed by this
	// process. A block has a sum only if it arrived in an uncompressed frame of its own, and otherwise has 0. Sums is
	// nil if no block has a sum.
	Sums []uint32

	// Buffered reports that a relayed request comes from a forwarder, which keeps the whole body in
	// memory. [Incoming.CollectFor] may queue such a request.
	Buffered bool

	// OnResponse, if the handler sets it, is called once when the handler responds. It must not block.
	OnResponse func()

	ch           *Server
	account      *account       // the limits charged: the channel peer's, or the requester's after Rebill
	local        func(response) // receives the reply to a local request; nil on a channel
	localRequest *Request       // the local request; nil on a channel
	id           uint32
	began        time.Duration // arrival time of the request's first frame, on the clock of latency.Now
	counted      bool          // the request is charged to the limits; counted and held are guarded by shares.mu
	size         int64
	held         int64 // bytes charged
	buf          *buffer.Buffer
	collect      atomic.Pointer[buffer.Buffer]
	lent         *buffer.Buffer
	stream       *Body
	ticket       *share.Ticket // set by CollectFor
	leftIntake   atomic.Bool   // leftIntake reports that the ticket has been returned to the admission queue.
	distribution *distribution // set by Distribute
	answered     atomic.Bool
	canceled     atomic.Bool
	cancelRelay  atomic.Pointer[func()] // cancels the forwarded copy of a relayed request
}

// Certificate returns the certificate of the peer on the request's channel, or nil without TLS.
func (in *Incoming) Certificate() *auth.PeerCertificate {
	if in.ch == nil {
		return nil
	}
	return in.ch.Opened.Certificate
}

// BodyLen returns the length of the complete body in bytes, even if the body has not arrived yet.
func (in *Incoming) BodyLen() int64 {
	if in.stream != nil {
		return in.stream.size
	}
	return int64(len(in.Body))
}

// Stream returns the body of a request that spans several frames, or nil if
// Body is complete. Use either Stream or Collect, not both.
func (in *Incoming) Stream() *Body { return in.stream }

// Collect reads the complete body into Body and then calls the done callback. The callback runs on
// the channel's reader goroutine, or on the caller's if the body has already
// arrived. It must return quickly, and should fail the request if it gets an
// error.
func (in *Incoming) Collect(done func(error)) {
	b := in.stream
	if b == nil {
		done(nil)
		return
	}
	b.gather(func(v *buffer.Buffer, err error) {
		if err == nil {
			in.stream, in.Body, in.Sums = nil, v.B, b.sums
			if in.distribution == nil { // otherwise the forwarder frees the buffer
				in.collect.Store(v)
			}
		}
		done(err)
	})
}

// Canceled reports whether the requester has stopped waiting for the reply. The handler may then stop
// its work, but it must still respond to the request.
func (in *Incoming) Canceled() bool {
	return in.canceled.Load() || in.localRequest != nil && in.localRequest.canceled.Load()
}

// Reply responds to the request and takes ownership of header and body. Both slices may alias the
// request's Header and Body.
func (in *Incoming) Reply(header, body []byte) {
	if in.answered.CompareAndSwap(false, true) {
		in.count(done)
		in.sendResponse(response{header: header, body: body, size: int64(len(header) + len(body))})
	}
}

func (in *Incoming) sendResponse(a response) {
	if in.OnResponse != nil {
		in.OnResponse()
	}
	if in.local != nil {
		a.lent = in.lent
		in.local(a)
		return
	}
	in.ch.reply(in, a)
	if in.distribution != nil { // before LeaveIntake, so that the next admission sees the retained body
		in.ch.cfg.Shares.forwarder.endUpload(in, a.flags&frame.FlagError == 0)
	}
	in.LeaveIntake()
}

// ReplySource responds with a body that is read while it is sent.
func (in *Incoming) ReplySource(header []byte, src Source) {
	if in.answered.CompareAndSwap(false, true) {
		in.count(done)
		in.sendResponse(response{header: header, source: src, size: int64(len(header)) + src.Size()})
	} else {
		closeSource(src)
	}
}

// Fail responds to the request with an error. The peer receives the error's kind, text and RetryAfter.
func (in *Incoming) Fail(err error) {
	w := frame.EncodeError(err)
	in.FailWith(&w)
}

// FailWith responds with a wire error. Use it for errors that carry an epoch.
func (in *Incoming) FailWith(w *wire.Error) {
	if in.answered.CompareAndSwap(false, true) {
		in.count(failedWith(w.Kind))
		if w.Kind == foci.Denied {
			in.auditDenial(w.Text)
		}
		if d := in.distribution; d != nil && d.upload == nil {
			d.denied = w.Kind == foci.Denied || w.Kind == foci.Protocol
		}
		in.sendResponse(failureOf(w))
	}
}

// Lend returns an n-byte buffer for the reply's body, valid until the reply is
// written. A local requester takes the buffer over. Another call invalidates the previous buffer.
func (in *Incoming) Lend(n int) []byte {
	if in.local != nil && !isPooledReply(n, in.localRequest.Reuse) {
		return make([]byte, n)
	}
	in.lent.Free()
	in.lent = buffer.New(n)
	return in.lent.B
}

// free releases the request's buffers and the buffer from Lend.
func (in *Incoming) free() {
	in.buf.Free()
	in.collect.Swap(nil).Free()
	in.lent.Free()
	in.buf, in.lent = nil, nil
}

// Local passes a request to this process's own handler, as if the request had come over a channel
// from a peer with the given identity. Errors and Done work as for Send, except that Done may be
// called before Local returns.
func Local(cfg *Config, self handshake.Identity, q *Request) error {
	body := q.Body
	if q.Source != nil {
		body = make([]byte, q.Source.Size())
		if _, err := io.ReadFull(io.NewSectionReader(q.Source, 0, q.Source.Size()), body); err != nil {
			return foci.Errorf(foci.Internal, "reading the body to send: %w", err)
		}
	}
	size := int64(len(q.Header) + len(body))
	if cfg.Handler == nil {
		return foci.Errorf(foci.Invalid, "this process does not serve requests")
	}
	give, err := cfg.Shares.local(size)
	if err != nil {
		return err
	}
	if !q.finished.CompareAndSwap(false, true) { // the request was already canceled
		give()
		return nil
	}
	q.sent.Store(true)
	cfg.Handler.Serve(&Incoming{
		From: self, Class: q.Class, Method: q.Method, Header: q.Header, Body: body, Sums: q.Sums,
		localRequest: q,
		local: func(a response) {
			give()
			q.done(a.toReply(self, q))
		},
	})
	return nil
}

// toReply converts a response into the Reply to a local request. It reads a source in fragments, as a channel does, so that
// the requester sees the progress and can cancel the rest.
func (a *response) toReply(from handshake.Identity, q *Request) (*Reply, error) {
	defer closeSource(a.source)
	if a.flags&frame.FlagError != 0 {
		return nil, frame.DecodeError(from.Node, a.header)
	}
	if a.source == nil {
		return &Reply{Header: a.header, Body: a.body, Memory: a.lent}, nil
	}
	r, body := newReply(int(a.source.Size()), q.Reuse)
	r.Header, r.Body = a.header, body
	source := io.NewSectionReader(a.source, 0, a.source.Size())
	for fragment := range slices.Chunk(body, frame.MaxFragment) {
		if q.canceled.Load() {
			r.Memory.Free()
			return nil, errCanceledByPeer
		}
		if _, err := io.ReadFull(source, fragment); err != nil {
			r.Memory.Free()
			return nil, foci.Errorf(foci.Internal, "reading the response body: %w", err)
		}
		q.localRead.Add(int64(len(fragment)))
	}
	return r, nil
}
