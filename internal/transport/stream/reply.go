package stream

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/frame"
)

// response is the reply to an incoming request.
type response struct {
	flags  uint8
	header []byte
	body   []byte
	source Source
	size   int64
	lent   *buffer.Buffer // lent is the pooled buffer behind the body of a local reply. The requester frees the buffer.
}

// reply queues the response to a request.
func (s *Server) reply(in *Incoming, a response) {
	unused := a.source
	n, over := s.swapCharge(in, &a)
	s.mu.Lock()
	st := s.streams.get(in.id)
	if st == nil || st.in != in { // the channel was lost
		s.mu.Unlock()
		in.releaseReplyMemory(n)
		closeSource(unused)
		in.free()
		return
	}
	body := st.body
	st.body = nil
	switch {
	case len(a.header) > wire.MaxHeader || a.size-int64(len(a.header)) > wire.MaxBody:
		a = failure(foci.Errorf(foci.TooLarge, "the response is too large: %d bytes of header and %d bytes of body", len(a.header), a.size-int64(len(a.header))))
	case in.canceled.Load():
		a = failure(errCanceledByPeer)
	case s.exceedsChannelBytes(&a):
		a = failure(busy("too much reply data is queued on this channel"))
	}
	if a.source != nil {
		unused = nil
	}
	s.enqueueReply(st, in, &a, in.recount(n, &a))
	if over && len(s.out) > maxQueuedReplies {
		s.readPaused.Store(true)
	}
	flood := int64(len(s.out)) > s.cfg.ChannelBytes
	s.mu.Unlock()
	closeSource(unused)
	if body != nil {
		body.discard()
	}
	if flood {
		s.Close(foci.Errorf(foci.Protocol, "the peer does not read its replies: %d bytes are queued", s.cfg.ChannelBytes))
	}
}

// exceedsChannelBytes reports whether queuing a reply would exceed Config.ChannelBytes. The
// caller holds s.mu.
//
// A body from a Source uses no memory while it is queued, so normally it does not count. It
// does count on a slow network path. Replies share such a path round-robin, so admitting too
// many would make all of them finish late.
func (s *Server) exceedsChannelBytes(a *response) bool {
	waiting, n := s.uncopiedBytes.Load(), a.size
	if !s.sendq.slow {
		if waiting -= s.sourceBytes; a.source != nil {
			n = int64(len(a.header))
		}
	}
	return n > copyMax && waiting > 0 && waiting+n > s.cfg.ChannelBytes
}

// enqueueReply passes a reply, for which n bytes are charged, to the writer. If the reply is short,
// enqueueReply also ends the stream. The caller holds s.mu.
func (s *Server) enqueueReply(st *stream, in *Incoming, a *response, n int64) {
	h := frame.Header{
		Type: frame.Reply, Flags: a.flags, Stream: in.id,
		HeaderLen: uint32(len(a.header)), Body: uint32(a.size - int64(len(a.header))),
	}
	s.count.sent.Add(1)
	packs := a.flags == 0 && s.mayCompress(a.size-int64(len(a.header)))
	if a.source == nil && a.size <= copyMax && !packs {
		s.out = frame.Append(s.out, &h, a.header, a.body)
		s.outN++
		s.queuedCharges.add(in, n)
		s.end(in.id)
		in.free()
	} else {
		source := a.source
		st.in = nil
		s.send(st, &outgoing{
			frameHeader: h, header: a.header, body: a.body, source: source, size: a.size, credit: int64(s.Window), compress: packs,
			onRelease: func() {
				closeSource(source)
				in.releaseReplyMemory(n)
				in.free()
			},
		})
	}
	s.wakeWriter()
}

var errCanceledByPeer = foci.Errorf(foci.Canceled, "canceled by the caller")

func failure(err error) response {
	w := frame.EncodeError(err)
	return failureOf(&w)
}

func failureOf(w *wire.Error) response {
	header := w.Append(nil)
	return response{flags: frame.FlagError, header: header, size: int64(len(header))}
}

// abortReply aborts a reply, or replaces it by an error when nothing of it was sent;
// s.mu is held.
func (s *Server) abortReply(o *outgoing, err error) {
	w := frame.EncodeError(err)
	if o.off == 0 {
		s.answerError(o.frameHeader.Stream, &w)
	} else {
		s.abort(o.frameHeader.Stream, &w)
	}
}

// answerError queues an error in place of a reply that has not begun; s.mu is
// held.
func (s *Server) answerError(id uint32, w *wire.Error) {
	a := failureOf(w)
	s.control(frame.Header{Type: frame.Reply, Flags: a.flags, Stream: id, HeaderLen: uint32(a.size)}, a.header)
}

const (
	// neverRefused is a size threshold. A reply of at most this size is never refused for lack of memory, because the
	// acknowledgement of a write must not be replaced by a Busy error. The request limit bounds the number of such
	// replies, and the channel stops reading when many are queued.
	neverRefused = 4 << 10

	// sourceCost is the memory charged for a reply from a Source, in addition to
	// its header. It covers the fragment being written and one block that the Source
	// may cache.
	sourceCost = frame.MaxFrame + frame.MaxFragment + 4<<10

	// maxQueuedReplies is how many bytes of short replies may be queued on a channel once
	// the peer has used up its share of reply memory. Above that, the channel reads
	// no requests until the replies are written.
	maxQueuedReplies = 64 << 10
)

// holder is implemented by a Source that keeps more than one block in memory.
type holder interface{ Held() int64 }

// memory returns the number of bytes charged for a reply until the reply is written.
func (a *response) memory() int64 {
	if a.source == nil {
		return a.size + frame.HeaderSize
	}
	n := int64(len(a.header)) + sourceCost
	if h, ok := a.source.(holder); ok {
		n += h.Held()
	}
	return n
}

// swapCharge releases the memory charged for a request, charges for its reply instead, and
// returns the bytes charged. A reply that exceeds the limits is replaced by a Busy error,
// unless it is short. shareUsedUp reports whether the channel's peer has used up its share of
// reply memory.
func (s *Server) swapCharge(in *Incoming, a *response) (n int64, shareUsedUp bool) {
	shares, part := s.cfg.Shares, in.account.replies
	n = a.memory()
	shares.mu.Lock()
	defer shares.mu.Unlock()
	shares.release(s, in)
	if in.rebilled() {
		defer shares.closeAccount(in.account)
	}
	switch {
	case n <= neverRefused || a.flags&frame.FlagError != 0 || in.account.control:
	case shares.replies.Take(part, n):
		return n, false
	default:
		*a = failure(busy("node " + s.cfg.Node.Short() + " has reached its memory limit for unread replies: " + shares.replies.Why(part, n)))
		n = a.memory()
	}
	shares.replies.Force(part, n)
	return n, shares.replies.Over(s.account.replies)
}

// chargeReply charges n bytes of reply memory regardless of the limits, and reports
// whether the peer has used up its share.
func (s *Server) chargeReply(n int64) bool {
	shares := s.cfg.Shares
	shares.mu.Lock()
	defer shares.mu.Unlock()
	shares.replies.Force(s.account.replies, n)
	return shares.replies.Over(s.account.replies)
}

// recount adjusts the memory charge of n bytes to the actual size of the response, which
// differs if an error has replaced the reply. It returns the new charge.
func (in *Incoming) recount(n int64, a *response) int64 {
	to := a.memory()
	if to != n {
		in.releaseReplyMemory(n - to)
	}
	return to
}

// releaseReplyMemory releases n bytes of reply memory after a reply was written or dropped.
func (in *Incoming) releaseReplyMemory(n int64) {
	shares := in.ch.cfg.Shares
	shares.mu.Lock()
	defer shares.mu.Unlock()
	shares.replies.Give(in.account.replies, n)
}

// replyCharges is the memory charged for the short replies in a write queue.
type replyCharges struct {
	own    int64             // charged to the channel's peer
	others []requesterCharge // charged to requesters for which the peer relays
}

// requesterCharge is the reply memory charged to one requester.
type requesterCharge struct {
	part *share.Part
	n    int64
}

// add records a reply for which n bytes are charged.
func (u *replyCharges) add(in *Incoming, n int64) {
	last := len(u.others) - 1
	switch part := in.account.replies; {
	case !in.rebilled():
		u.own += n
	case last >= 0 && u.others[last].part == part:
		u.others[last].n += n
	default:
		u.others = append(u.others, requesterCharge{part, n})
	}
}

// releaseReplyMemory releases the memory charged for replies that were written or dropped.
func (s *Server) releaseReplyMemory(u replyCharges) {
	if u.own == 0 && len(u.others) == 0 {
		return
	}
	shares := s.cfg.Shares
	shares.mu.Lock()
	defer shares.mu.Unlock()
	if u.own > 0 {
		shares.replies.Give(s.account.replies, u.own)
	}
	for _, o := range u.others {
		shares.replies.Give(o.part, o.n)
	}
}

// reserveScratch reserves memory for one more reply fragment in the current write, and
// reports whether it succeeded.
func (s *Server) reserveScratch() bool {
	shares := s.cfg.Shares
	shares.mu.Lock()
	defer shares.mu.Unlock()
	return shares.replies.Take(s.account.replies, frame.MaxFrame)
}
