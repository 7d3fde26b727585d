package stream

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/transport/frame"
)

// charge charges a request for n bytes in total, and fails above the memory
// limits. Replies are limited by the requesting side instead.
func (b *Body) charge(n int64) error {
	if b.in == nil {
		return nil
	}
	return b.in.grow(n)
}

// growHeader makes room for k more bytes of the header.
func (b *Body) growHeader(k int) error {
	n := len(b.header) + k
	if n <= cap(b.header) {
		return nil
	}
	to := buffer.Stage(int64(n), int64(b.headerLen))
	if err := b.charge(to); err != nil {
		return err
	}
	b.header = append(make([]byte, 0, to), b.header...)
	return nil
}

// refuse skips the payload of a frame that exceeds the memory limits, and fails the body.
func (b *Body) refuse(f *frame.Reader, h *frame.Header, reason error) error {
	if err := f.Skip(int(h.Size)); err != nil {
		return err
	}
	b.ch.consumed(nil, h.Raw())
	b.fail(reason)
	return nil
}

// receive reads one frame's payload. It returns an error only if the connection
// is broken. A checksum mismatch fails just the body.
func (b *Body) receive(f *frame.Reader, h *frame.Header) error {
	if h.Packing() != 0 {
		return b.receivePacked(f, h)
	}
	rest, sum := int(h.Size), uint32(0)
	k := min(rest, b.headerLen-len(b.header))
	rest -= k
	err := b.growHeader(k)
	var p []byte
	var v *buffer.Buffer
	if err == nil && rest > 0 {
		p, v, err = b.space(rest)
	}
	if err != nil {
		return b.refuse(f, h, err)
	}
	if k > 0 {
		at := len(b.header)
		b.header = b.header[:at+k]
		if err := f.Full(b.header[at:]); err != nil {
			return err
		}
		sum = frame.Checksum(0, b.header[at:])
	}
	if rest > 0 {
		if err := f.Full(p); err != nil {
			return err
		}
		sum = frame.Checksum(sum, p)
	}
	if k > 0 {
		b.ch.consumed(b, k)
	}
	if sum != h.Sum {
		if v != nil {
			v.Free()
		}
		b.ch.consumed(b, rest)
		b.fail(errDamaged)
		return nil
	}
	if k == 0 && b.in != nil {
		b.keepSum(int64(rest), sum)
	}
	b.commit(rest, v)
	return nil
}

// keepSum keeps the checksum of the next n bytes of the body, if they are exactly one block.
func (b *Body) keepSum(n int64, sum uint32) {
	at := b.arrived // only this goroutine changes it
	if !isBlock(at, n, b.size) {
		return
	}
	if b.sums == nil {
		b.sums = make([]uint32, (b.size+frame.MaxFragment-1)/frame.MaxFragment)
	}
	b.sums[at/frame.MaxFragment] = sum
}

// receivePacked is like receive, for a compressed payload.
func (b *Body) receivePacked(f *frame.Reader, h *frame.Header) error {
	v := buffer.New(h.Raw())
	damaged, err := f.Contents(h, v.B)
	if err != nil {
		v.Free()
		return err
	}
	rest := len(v.B)
	if damaged {
		v.Free()
		b.ch.consumed(b, rest)
		b.fail(errDamaged)
		return nil
	}
	k := min(rest, b.headerLen-len(b.header))
	err = b.growHeader(k)
	if err == nil {
		err = b.charge(int64(cap(b.header)+rest) + b.buffered())
	}
	if err != nil {
		v.Free()
		b.ch.consumed(nil, rest)
		b.fail(err)
		return nil
	}
	if k > 0 {
		b.header = append(b.header, v.B[:k]...)
		rest = copy(v.B, v.B[k:])
		v.B = v.B[:rest]
		b.ch.consumed(b, k)
	}
	if rest == 0 {
		v.Free()
	}
	b.commit(rest, v)
	return nil
}

var errDamaged = foci.Errorf(foci.Busy, "the message was damaged in transit: its checksum does not match (send it again)")

// buffered returns the number of buffered bytes that have not been read.
func (b *Body) buffered() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.unreadBytes
}

// space returns the memory for the next n bytes, which is either a part of dst or a buffer. It fails
// if holding the bytes would exceed a limit.
func (b *Body) space(n int) ([]byte, *buffer.Buffer, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.onFilled != nil {
		if err := b.growDst(b.read + int64(n)); err != nil {
			return nil, nil, err
		}
		return b.dst[b.read:][:n], nil, nil
	}
	if b.closed || b.err != nil { // the bytes are discarded immediately
		v := buffer.New(n)
		return v.B, v, nil
	}
	if err := b.charge(int64(cap(b.header)+n) + b.unreadBytes); err != nil {
		return nil, nil, err
	}
	v := buffer.New(n)
	return v.B, v, nil
}

// commit makes n received bytes available.
func (b *Body) commit(n int, v *buffer.Buffer) {
	if n == 0 {
		return
	}
	b.received.Add(int64(n))
	b.mu.Lock()
	if b.err == nil { // bytes that arrive after an error are discarded
		b.arrived += int64(n)
	}
	unwanted, waits := b.closed || b.err != nil, false
	var filled func(error)
	var limitErr error
	piped := b.onData
	switch {
	case unwanted:
	case v == nil:
		b.read += int64(n)
		if b.read == b.size {
			filled, b.onFilled = b.onFilled, nil
		}
	case b.onFilled != nil: // fill or gather was called while this frame was being read
		if limitErr = b.growDst(b.read + int64(n)); limitErr != nil {
			v.Free()
			break
		}
		copy(b.dst[b.read:], v.B)
		b.read += int64(n)
		v.Free()
		if b.read == b.size {
			filled, b.onFilled = b.onFilled, nil
		}
	default:
		b.queue.push(v)
		b.unreadBytes += int64(n)
		b.dataReady.Broadcast()
		waits = true
	}
	b.mu.Unlock()
	if limitErr != nil {
		b.ch.consumed(nil, n)
		b.fail(limitErr)
		return
	}
	if unwanted && v != nil {
		v.Free()
	}
	if !waits {
		b.ch.consumed(b, n)
	}
	if piped != nil && !unwanted { // call piped before filled, which runs a handler that may take a while
		piped()
	}
	if filled != nil {
		filled(nil)
	}
}

// progress tracks the arrival of a long request from one Sweep to the next. The zero value describes a
// request that has just begun.
type progress struct {
	remaining int64         // bytes remaining at the last progress
	mark      int64         // the channel's received bytes at the last progress
	last      int64         // the channel's received bytes at the last Sweep
	idle      time.Duration // time during which the sender could have sent more but did not
}

// update returns how long the sender of an arriving request has been idle. The remaining argument is the number of
// bytes that the request still lacks. The credit and channelCredit arguments are the sender's flow-control credit for
// the stream and the channel. The received argument is the total size of the long messages received on the channel. The
// arriving argument is the number of requests that are arriving on the channel, and the elapsed argument is the time
// since the last call.
//
// A sender without credit is not idle. A sender that is busy with other messages counts as idle
// only after this request has missed its round-robin turn; see [roundRobinEvery].
func (p *progress) update(remaining, credit, channelCredit, received int64, arriving int, elapsed time.Duration) time.Duration {
	channelActive := received > p.last
	p.last = received
	round := 2 * roundRobinEvery * int64(arriving) * frame.MaxFragment
	switch {
	case remaining != p.remaining:
		p.remaining, p.mark, p.idle = remaining, received, 0
	case credit <= 0 || channelCredit <= 0:
	case channelActive && received-p.mark < round:
	default:
		p.idle += elapsed
	}
	return p.idle
}

// Sweep fails incoming requests that have received no data for too long, so that incomplete requests
// do not hold slots and memory forever.
func (s *Server) Sweep(now time.Time) {
	var late []*Body
	s.mu.Lock()
	passed := now.Sub(s.swept)
	if s.swept.IsZero() {
		passed = 0
	}
	s.swept = now
	arriving := 0
	s.streams.each(func(st *stream) {
		if st.arriving() {
			arriving++
		}
	})
	if arriving > 0 {
		s.streams.each(func(st *stream) {
			if st.arriving() && st.pace.update(st.remaining, st.credit, s.credit, s.received, arriving, passed) >= s.cfg.Progress {
				late = append(late, st.body)
			}
		})
	}
	s.mu.Unlock()
	for _, b := range late {
		b.stall(s.cfg.Progress)
	}
}

// arriving reports whether the stream still expects request bytes that will not be discarded.
func (s *stream) arriving() bool { return s.in != nil && s.body != nil && s.remaining > 0 }

// stall fails a request whose sender has stopped sending, unless the rest of the request has just
// arrived.
func (b *Body) stall(timeout time.Duration) {
	err := &foci.Error{
		Kind: foci.Busy, Msg: "the request was abandoned: no more of its data arrived for " + timeout.String(), RetryAfter: time.Second,
		Fix: "send the request again",
	}
	b.mu.Lock()
	if b.delivered.Load() && b.arrived == b.size { // the rest has just arrived
		b.mu.Unlock()
		return
	}
	b.end(err)
	b.failUndelivered(err)
}
