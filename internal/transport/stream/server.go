package stream

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/base/latency"
	"github.com/foci-store/foci/internal/transport/frame"
	"github.com/foci-store/foci/internal/transport/handshake"
)

// Server is the listening side of a channel: it receives requests, passes them to the
// handler and sends the replies.
type Server struct {
	conn
	account *account // the peer's share of each limit
	serial  uint64   // identifies the channel in the admission queue
	inUse   Budget   // this channel's requests being served

	readPaused  atomic.Bool // reading is paused until queued replies drain; set under mu
	readResumed sync.Cond   // wakes the paused reader
	swept       time.Time   // guarded by mu
	orphans     []*Body     // bodies still arriving when the channel closed; set by Close under mu
}

// NewServer returns the listening side of a channel that a handshake has opened. It fails if the peer
// already has too many channels. The Server is inactive until Run is called.
func NewServer(cfg *Config, o *handshake.Opened) (*Server, error) {
	a, err := cfg.Shares.open(o.Peer.Who(), o.Class)
	if err != nil {
		return nil, err
	}
	s := &Server{account: a, serial: cfg.Shares.channels.Add(1)}
	s.init(cfg, o, s)
	s.readResumed.L = &s.mu
	s.inUse.Limit(int64(o.Streams), cfg.ChannelBytes)
	return s, nil
}

// Run serves the channel until it is closed.
func (s *Server) Run() {
	s.run()
	for _, b := range s.orphans {
		if b.delivered.CompareAndSwap(false, true) { // no handler has received it
			s.release(b.in)
		}
	}
}

// pause blocks while too many short replies wait to be written (backpressure).
func (s *Server) pause() {
	if !s.readPaused.Load() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.readPaused.Load() && s.err == nil {
		s.readResumed.Wait()
	}
}

// serve handles one frame sent by the dialling side.
func (s *Server) serve(f *frame.Reader, h *frame.Header) error {
	switch h.Type {
	case frame.Data:
		_, err := s.onData(f, h)
		return err
	case frame.Request:
		return s.onRequest(f, h)
	}
	contents, err := s.readControl(f, h)
	if err != nil {
		return err
	}
	switch h.Type {
	case frame.Credit:
		return s.onCredit(h)
	case frame.Abort:
		s.onAbort(h, contents)
		return nil
	case frame.Ping:
		return s.onPing(contents)
	case frame.Cancel:
		s.onCancel(h)
		return nil
	}
	return unexpectedFrame(h)
}

// onRequest reads the first frame of a request, and serves the request when it is
// complete.
func (s *Server) onRequest(f *frame.Reader, h *frame.Header) error {
	singleFrame, size := h.Whole(), int64(h.HeaderLen)+int64(h.Body)
	in := &Incoming{From: s.Peer, Class: s.Class, Method: h.Method, ch: s, account: s.account, id: h.Stream, size: size, began: latency.Now()}
	limitErr := s.admit(in, firstBytes(h))
	s.mu.Lock()
	st, err := s.streams.accept(h.Stream)
	if err == nil {
		st.remaining, st.credit = size, int64(s.cfg.Window)
		if !singleFrame {
			err = s.spendCredit(st, int64(h.Raw()))
		}
	}
	if err != nil {
		s.mu.Unlock()
		s.release(in)
		return err
	}
	s.load.Store(int32(s.streams.used))
	s.count.served.Add(1)
	st.in = in
	var b *Body
	if limitErr == nil && !singleFrame {
		b = newBody(&s.conn, h)
		b.in, st.body = in, b
	}
	s.mu.Unlock()
	switch {
	case limitErr != nil:
		in.Fail(limitErr)
		return s.skip(f, h, !singleFrame)
	case !singleFrame:
		return s.onFragment(f, h, b)
	}
	in.buf = buffer.New(h.Raw())
	damaged, err := f.Contents(h, in.buf.B)
	switch {
	case err != nil:
		in.Fail(err)
		return err
	case damaged:
		in.Fail(errDamaged)
		return nil
	}
	in.Header, in.Body = in.buf.B[:h.HeaderLen:h.HeaderLen], in.buf.B[h.HeaderLen:]
	s.cfg.Handler.Serve(in)
	return nil
}

// firstBytes returns how many bytes to charge for a request when its first frame arrives. Only the
// bytes in that frame are charged. The remaining bytes are charged as they arrive.
func firstBytes(h *frame.Header) int64 {
	return int64(h.Raw())
}

// deliver serves a long request whose header has arrived, or fails it.
func (s *Server) deliver(b *Body, failed error) {
	s.mu.Lock()
	st := s.markDelivered(b)
	if st == nil {
		s.mu.Unlock()
		return
	}
	in := st.in
	s.mu.Unlock()
	switch {
	case in == nil:
	case failed != nil:
		in.Fail(failed)
	default:
		in.Header = b.header
		if b.size > 0 {
			in.stream = b
		}
		s.cfg.Handler.Serve(in)
	}
}

// onAbort ends a request that its sender cannot complete.
func (s *Server) onAbort(h *frame.Header, contents []byte) {
	cause := frame.DecodeError(s.Peer.Node, contents)
	s.mu.Lock()
	st := s.streams.get(h.Stream)
	if st == nil || st.remaining == 0 {
		s.mu.Unlock()
		return
	}
	b := st.body
	st.remaining = 0
	s.mu.Unlock()
	if b != nil {
		b.fail(cause)
		b.failUndelivered(cause) // if a handler already has the body, it gets the error from the body
	}
}

// onCancel handles the peer's cancellation of a request. No more of the body
// will arrive. The server must still send or abort a reply, to end the stream.
func (s *Server) onCancel(h *frame.Header) {
	s.mu.Lock()
	st := s.streams.get(h.Stream)
	if st == nil {
		s.mu.Unlock()
		return
	}
	in, b := st.in, st.body
	var after func()
	var cancelRelay *func()
	if in != nil {
		in.canceled.Store(true)
		cancelRelay = in.cancelRelay.Load()
	} else {
		after = s.drop(st.out)
		s.abortReply(st.out, errCanceledByPeer)
		s.end(h.Stream)
	}
	s.mu.Unlock()
	if after != nil {
		after()
	}
	if cancelRelay != nil {
		(*cancelRelay)()
	}
	if b == nil {
		return
	}
	b.fail(errCanceledByPeer)
	b.failUndelivered(errCanceledByPeer)
}

// onPing responds to a ping, and counts the pong as a short reply.
func (s *Server) onPing(contents []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, err := s.answerPing(contents)
	if err != nil || s.err != nil {
		return err
	}
	s.queuedCharges.own += n
	if s.chargeReply(n) && len(s.out) > maxQueuedReplies {
		s.readPaused.Store(true)
	}
	return nil
}

// GoAway asks the peer to send no new requests. The channel closes after the last reply is written.
func (s *Server) GoAway() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.draining = true
	if s.err == nil {
		s.control(frame.Header{Type: frame.GoAway}, nil)
	}
}

// emptied lets a paused reader continue.
func (s *Server) emptied() {
	if s.readPaused.Load() {
		s.readPaused.Store(false)
		s.readResumed.Broadcast()
	}
}

// finished reports whether the last reply after GoAway has been written.
func (s *Server) finished() bool { return s.draining && s.streams.used == 0 }

// lastFragment ends a stream. The peer may reuse the stream's slot once it has received the last fragment of
// the reply.
func (s *Server) lastFragment(id uint32) { s.end(id) }

func (s *Server) discardRest(uint32) {}

// sourceFailed ends a reply whose body cannot be read. It aborts the reply, or sends
// an error instead if nothing was sent yet. The error keeps the cause's kind,
// because a record may turn out to be corrupt partway through.
func (s *Server) sourceFailed(p *fragment, cause error) {
	w := frame.EncodeError(foci.Errorf(foci.KindOf(cause), "reading the body to send, at byte %d: %w", p.off, cause))
	id := p.o.frameHeader.Stream
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drop(p.o)
	if p.off > 0 {
		s.abort(id, &w)
	} else {
		s.answerError(id, &w)
	}
	s.end(id)
}

// Close closes the channel and cancels its requests. Later calls do nothing.
func (s *Server) Close(reason error) {
	s.mu.Lock()
	if s.err != nil {
		s.mu.Unlock()
		return
	}
	var bodies []*Body
	var after []func()
	s.streams.each(func(st *stream) {
		if st.body != nil {
			bodies = append(bodies, st.body)
			if st.in != nil {
				s.orphans = append(s.orphans, st.body)
			}
		}
		if st.in != nil {
			st.in.canceled.Store(true)
			if f := st.in.cancelRelay.Load(); f != nil {
				after = append(after, *f)
			}
		}
		after = append(after, s.drop(st.out)) // a reply ends with its channel
	})
	queued := s.shut(reason)
	s.readResumed.Broadcast()
	s.mu.Unlock()
	s.releaseReplyMemory(queued)

	s.closeConn()
	s.cfg.Host.ServerClosed(s, reason)
	s.cfg.Shares.close(s.account)
	for _, b := range bodies {
		b.fail(s.lostError(reason))
	}
	for _, f := range after {
		if f != nil {
			f()
		}
	}
}
