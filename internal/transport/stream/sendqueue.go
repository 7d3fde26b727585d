package stream

import (
	"io"

	"github.com/foci-store/foci/internal/transport/frame"
)

// outgoing is a message that is sent in fragments directly from its owner's
// memory or from a Source, without being copied into the write queue.
type outgoing struct {
	frameHeader frame.Header // header of the first frame, without Size and Sum
	header      []byte
	body        []byte
	sums        []uint32 // block checksums of body; may be nil
	source      Source

	size      int64  // total length of header and body
	off       int64  // bytes passed to the writer so far
	credit    int64  // remaining credit of the stream
	queued    bool   // the message is in sendQueue.short or sendQueue.long
	busy      int    // number of fragments that the writer is still using
	done      bool   // fully sent, or dropped
	failed    bool   // its source has failed; used by the writer alone
	partial   bool   // relayed: only the bytes that have arrived may be sent
	compress  bool   // compress the body; cleared when compression saves too little
	arrived   int64  // bytes of header and body available; set only for a relayed message
	onRelease func() // called when the writer releases the message; may be nil
}

// fitsOneFrame reports whether the message fits in one frame, which needs no credit.
func (o *outgoing) fitsOneFrame() bool { return o.size <= frame.MaxFrame && !o.partial }

// sourceBytes returns how many bytes of the message are not in memory.
func (o *outgoing) sourceBytes() int64 {
	if o.source == nil {
		return 0
	}
	return o.size - int64(len(o.header))
}

// available returns how many more bytes are ready to be sent.
func (o *outgoing) available() int64 {
	if o.partial {
		return o.arrived - o.off
	}
	return o.size - o.off
}

// nextFrameSize returns the maximum size of the next frame. Frames end at block
// boundaries of the body, so that precomputed block checksums can be reused.
// The first block shares a frame with the header if it fits.
func (o *outgoing) nextFrameSize() int64 {
	at := o.off - int64(len(o.header)) // offset within the body
	if at >= 0 {
		return frame.MaxFragment - at%frame.MaxFragment
	}
	if n := frame.MaxFragment - at; n <= frame.MaxFrame {
		return n
	}
	return frame.MaxFragment
}

// fragment is the part of a message that one frame carries.
type fragment struct {
	o          *outgoing
	off        int64
	n          int
	last       bool
	usedCredit bool // the fragment consumed credit
}

// sendQueue chooses the next fragment to send, subject to credit. Single-frame messages go first, in
// order, followed by the long message with the fewest bytes left. If long messages shared the channel
// equally, all bodies would occupy the peer's memory at once and all would finish late.
type sendQueue struct {
	short     queue[*outgoing]
	long      queue[*outgoing] // long messages that have stream credit
	credit    int64            // remaining credit of the channel
	fragments uint8            // fragments sent since the last round-robin turn
	slow      bool             // the network path is slow, so long messages are sent round-robin
}

// roundRobinEvery is the interval, in fragments, at which the longest-waiting message gets a turn. This keeps every
// message moving, so that none appears stalled.
const roundRobinEvery = 8

// add queues a message. Its credit must be set.
func (s *sendQueue) add(o *outgoing) {
	switch {
	case o.done || o.queued || o.off == o.size:
	case o.fitsOneFrame():
		o.queued = true
		s.short.push(o)
	case o.credit > 0 && o.available() > 0:
		o.queued = true
		s.long.push(o)
	}
}

// grant adds n bytes of stream credit to a message.
func (s *sendQueue) grant(o *outgoing, n int64) {
	o.credit += n
	s.add(o)
}

// ready reports whether [sendQueue.next] may return a fragment.
func (s *sendQueue) ready() bool {
	return s.short.len() > 0 || s.credit > 0 && s.long.len() > 0
}

// next takes the next fragment. It returns false if no fragment can be sent now.
func (s *sendQueue) next() (fragment, bool) {
	for s.short.len() > 0 {
		o := s.short.pop()
		o.queued = false
		if !o.done {
			return s.take(o, int(o.size)), true
		}
	}
	for s.credit > 0 && s.long.len() > 0 {
		o := s.longNext()
		o.queued = false
		if o.done {
			continue
		}
		n := min(o.available(), o.credit, s.credit, o.nextFrameSize())
		if o.compress && o.off == 0 && o.size > frame.MaxFrame {
			n = min(n, int64(len(o.header))+uncompressedPrefix)
		}
		paid := n < o.size // a single-frame message needs no credit
		if paid {
			o.credit -= n
			s.credit -= n
		}
		p := s.take(o, int(n))
		p.usedCredit = paid
		s.add(o)
		return p, true
	}
	return fragment{}, false
}

// longNext takes a long message out of its queue.
func (s *sendQueue) longNext() *outgoing {
	if s.fragments++; s.slow || s.fragments >= roundRobinEvery {
		s.fragments = 0
		return s.long.pop()
	}
	waiting := s.long.items[s.long.at:]
	nearest := 0
	for i, o := range waiting {
		if o.size-o.off < waiting[nearest].size-waiting[nearest].off {
			nearest = i
		}
	}
	return s.long.remove(nearest)
}

// trim frees the queues' memory if they are empty.
func (s *sendQueue) trim() {
	if s.short.len() == 0 && s.long.len() == 0 {
		s.short, s.long = queue[*outgoing]{}, queue[*outgoing]{}
	}
}

func (s *sendQueue) take(o *outgoing, n int) fragment {
	p := fragment{o: o, off: o.off, n: n}
	o.off += int64(n)
	o.busy++
	p.last = o.off == o.size
	return p
}

// parts returns the fragment's bytes of the header and of the body. A body from a Source is read
// into the scratch buffer, which must be large enough for the fragment.
func (p *fragment) parts(scratch []byte) (header, body []byte, err error) {
	o, off, n := p.o, p.off, int64(p.n)
	if hl := int64(len(o.header)); off < hl {
		k := min(n, hl-off)
		header = o.header[off : off+k]
		off, n = off+k, n-k
	}
	off -= int64(len(o.header))
	switch {
	case n == 0:
	case o.source == nil:
		body = o.body[off : off+n]
	default:
		body = scratch[:n]
		var got int
		if got, err = o.source.ReadAt(body, off); got == len(body) {
			err = nil
		} else if err == nil {
			err = io.ErrUnexpectedEOF
		}
	}
	return header, body, err
}

// summer is a Source that may already know the CRC32C of the bytes from its last ReadAt.
type summer interface {
	Sum() (sum uint32, known bool)
}

// sum returns the checksum of a fragment that consists of header and body.
func (p *fragment) sum(header, body []byte) uint32 {
	if s, is := p.o.source.(summer); is && len(header) == 0 {
		if sum, known := s.Sum(); known {
			return sum
		}
	}
	if at := p.off - int64(len(p.o.header)); p.o.sums != nil && at >= 0 && isBlock(at, int64(len(body)), int64(len(p.o.body))) {
		return p.o.sums[at/frame.MaxFragment]
	}
	return frame.Checksum(frame.Checksum(0, header), body)
}

// isBlock reports whether n bytes at an offset are exactly one block of a body of size bytes.
func isBlock(at, n, size int64) bool {
	return n > 0 && at%frame.MaxFragment == 0 && n == min(frame.MaxFragment, size-at)
}

// frame returns the header of the frame that carries the fragment, without Size and Sum.
func (p *fragment) frame() frame.Header {
	h := frame.Header{Type: frame.Data, Stream: p.o.frameHeader.Stream}
	if p.off == 0 {
		h = p.o.frameHeader
	}
	return h
}

func closeSource(s Source) {
	if c, ok := s.(io.Closer); ok {
		_ = c.Close() // it was only read
	}
}

// queue is a FIFO queue.
type queue[T any] struct {
	items []T
	at    int
}

func (q *queue[T]) len() int { return len(q.items) - q.at }

func (q *queue[T]) push(v T) {
	if q.at > 32 && q.at > len(q.items)/2 {
		n := copy(q.items, q.items[q.at:])
		clear(q.items[n:])
		q.items, q.at = q.items[:n], 0
	}
	q.items = append(q.items, v)
}

// remove removes and returns the element at position i of the queue.
func (q *queue[T]) remove(i int) T {
	v := q.items[q.at+i]
	copy(q.items[q.at+1:], q.items[q.at:q.at+i])
	q.items[q.at] = v
	return q.pop()
}

func (q *queue[T]) pop() T {
	var zero T
	v := q.items[q.at]
	q.items[q.at] = zero
	if q.at++; q.at == len(q.items) {
		q.items, q.at = q.items[:0], 0
	}
	return v
}
