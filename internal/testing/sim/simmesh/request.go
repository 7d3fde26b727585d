package simmesh

import (
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/link"
	"github.com/foci-store/foci/internal/testing/sim/engine"
)

// maxStreams is the maximum number of requests on a channel. When a channel carries widenAt
// requests, the link opens another channel of the same class.
const (
	maxStreams = 8
	widenAt    = 3
)

var (
	errClosing  = errors.New("the channel is closing")
	errFull     = &foci.Error{Kind: foci.Busy, Msg: "too many requests on one channel"}
	errCanceled = &foci.Error{Kind: foci.Canceled, Msg: "the caller canceled the request"}
	errNoLink   = foci.Errorf(foci.NoRoute, "no link to the node")
)

// Request is one request and its state.
type Request struct {
	Class   foci.Class
	Payload any       // passed to Serve; nil for a probe
	Avoid   link.Conn // a channel that is used only if no other channel is usable
	Fixed   bool      // the link must not send the request twice
	Hold    func(send func())
	// Accepted is called whenever a channel takes the request; it may be nil.
	Accepted func(c link.Conn, t foci.Table)
	// Done is called exactly once, unless the process ends first.
	Done func(answer any, err error)

	// Fields of probes. A probe is lost only with its connection, and arrives in order.
	requestFragments  int  // number of fragments in the request
	responseFragments int  // number of fragments in the response
	stream            bool // the caller gets the response as soon as its first fragment arrives
	poison            bool // the server breaks the connection on receiving the request

	p        *Process
	l        *Link // nil for a request to the process itself
	number   int
	doubled  bool // the network may have duplicated the request
	moves    int
	since    time.Duration
	sent     int
	executed int
	got      int // response fragments received on the current channel
	ended    int
	on       *conn
}

// Sent reports whether a channel accepted the request, which may therefore have arrived.
func (q *Request) Sent() bool { return q.sent > 0 }

// Moved reports whether the request was sent more than once.
func (q *Request) Moved() bool { return q.sent > 1 || q.doubled }

// Send sends a request to another process, or to this one.
func (p *Process) Send(to engine.Endpoint, q *Request) {
	p.number++
	q.p, q.number = p, p.number
	if to == p.At {
		p.local(q)
		return
	}
	if p.Direct {
		p.sendDirect(to, q)
		return
	}
	l := p.Link(to)
	if l == nil {
		q.end(nil, errNoLink)
		return
	}
	q.l = l
	l.dispatch(q)
}

// local serves a process's request to itself.
func (p *Process) local(q *Request) {
	if q.sent++; q.Accepted != nil {
		q.Accepted(0, 0)
	}
	p.After(p.UpTo(time.Millisecond), p.During(func() {
		q.executed++
		p.Serve(q.Payload, func(answer any) {
			if q.ended == 0 {
				q.end(answer, nil)
			}
		})
	}))
}

// dispatch sends a request on a channel, or queues it until a channel opens.
func (l *Link) dispatch(q *Request) {
	for tries := 0; ; tries++ {
		if tries > 20 {
			l.violate("request %d was neither sent, queued nor failed after 20 attempts", q.number)
			return
		}
		if q.ended > 0 && !l.Mutants.MoveHandedOut {
			return
		}
		if c := l.pick(q); c != nil {
			switch err := c.send(q); {
			case err == nil:
				return
			case err == errClosing:
				l.m.Doomed(c.id)
				continue
			case q.moves > 0:
				out, _, err := l.m.Requeue(nil, l.Now, q.linkRequest())
				l.settle(q, out, false, err)
				return
			default:
				q.fail(err)
				return
			}
		}
		out, waits, err := l.m.Submit(nil, l.Now, q.linkRequest())
		if l.settle(q, out, waits, err); waits || err != nil {
			return
		}
	}
}

// settle carries out the state machine's decision about one request.
func (l *Link) settle(q *Request, out []link.Effect, waits bool, err error) {
	if waits {
		l.Waited++
	}
	l.carryOut(out)
	if err != nil {
		q.fail(err)
	}
	l.arm()
}

func (q *Request) linkRequest() link.Request {
	return link.Request{Ref: q, Class: q.Class, Fixed: q.Fixed, Moves: q.moves, Since: q.since}
}

// pick returns a random usable channel. It returns q.Avoid only if no other channel is usable. If the channel is busy,
// pick also asks the state machine to open another.
func (l *Link) pick(q *Request) *conn {
	var open []*conn
	var avoided *conn
	for i := range l.m.Slots(q.Class) {
		id := l.m.Open(link.Slot{Class: q.Class, Index: i})
		if id == 0 {
			continue
		}
		switch c := l.conn(id); {
		case c == nil:
			l.violate("the state machine lists channel %d as open, but the channel does not exist", id)
			return nil
		case id == q.Avoid:
			avoided = c
		default:
			open = append(open, c)
		}
	}
	if len(open) == 0 {
		return avoided
	}
	c := open[l.Rand.IntN(len(open))]
	if len(c.calls) >= widenAt {
		l.step(func(out []link.Effect, now time.Duration) []link.Effect { return l.m.Widen(out, now, q.Class) })
	}
	return c
}

// send puts a request on a channel.
func (c *conn) send(q *Request) error {
	switch {
	case c.closed || c.draining:
		return errClosing
	case len(c.calls) >= maxStreams, q.Payload != nil && !c.Healed && c.Chance(c.Full):
		return errFull
	}
	c.calls = append(c.calls, q)
	q.on, q.got = c, 0
	if q.sent++; q.sent > 1 && q.Fixed {
		c.Mesh.violate("request %d was sent twice, although it must not be resent", q.number)
	}
	if q.sent > maxMoves+1 {
		c.Mesh.violate("request %d was sent %d times", q.number, q.sent)
	}
	c.Moved += count(q.sent > 1)
	if q.Accepted != nil {
		q.Accepted(c.id, c.path.Table)
	}
	switch {
	case q.Payload == nil:
		c.sendProbe(q)
	case q.Hold != nil:
		q.Hold(func() { c.transmit(q) })
	default:
		c.transmit(q)
	}
	return nil
}

// transmit sends a request that is not a probe. Each such request may be lost, duplicated or
// reordered independently of its connection. If the connection breaks, a request in flight may
// still arrive, but a response in flight is lost.
func (c *conn) transmit(q *Request) {
	arrive := func() {
		if c.broken && c.Chance(0.5) {
			c.Dropped++
			return
		}
		q.executed++
		c.to.Serve(q.Payload, func(answer any) {
			c.Network.Send(c.path.Back(), func() {
				if c.broken && !c.Mutants.LateReply || c.l.dead {
					c.Dropped++
					return
				}
				c.recordArrival()
				c.receiveFragment(q, q.number, answer)
			})
		})
	}
	if c.Network.Send(c.path, arrive) {
		q.doubled = true
	}
}

// receiveFragment receives one fragment of a response at the client.
func (c *conn) receiveFragment(q *Request, number int, answer any) {
	if !slices.Contains(c.calls, q) {
		return // the reply is no longer wanted
	}
	if number != q.number {
		c.Mesh.violate("request %d got the response to request %d", q.number, number)
	}
	q.got++
	handed := q.stream && q.got == 1
	c.HandedOut += count(handed)
	if handed && !c.Mutants.MoveHandedOut || q.got >= q.responseFragments {
		c.forget(q)
	}
	if handed || q.got >= q.responseFragments && !q.stream {
		q.end(answer, nil)
	}
}

func (c *conn) forget(q *Request) {
	c.calls = slices.DeleteFunc(slices.Clone(c.calls), func(o *Request) bool { return o == q })
}

// handleLostRequest lets the machine decide about a request whose channel was lost.
func (l *Link) handleLostRequest(q *Request, c *conn, cause error) {
	if q.ended > 0 && !l.Mutants.MoveHandedOut || l.dead {
		return
	}
	spared := l.hasOpen(c.inc, q.Class)
	any := l.hasOpen(c.inc, foci.NumClasses)
	out, waits, err := l.m.Move(nil, l.Now, q.linkRequest(), c.inc, cause)
	switch {
	case err == nil:
		q.moves++
		l.Spared++
	case !l.Linked && !q.Fixed && any && q.moves < maxMoves:
		l.violate("request %d failed although channels were open: %v", q.number, err)
	}
	if waits && spared {
		l.violate("request %d was queued although another channel of its class was open", q.number)
	}
	if l.settle(q, out, waits, err); err == nil && !waits {
		l.dispatch(q)
	}
}

// Cancel abandons the request.
func (q *Request) Cancel() {
	if q.ended > 0 || q.p == nil {
		return
	}
	if q.on != nil {
		q.on.forget(q)
	}
	q.p.Canceled++
	q.end(nil, errCanceled)
}

func (q *Request) fail(err error) {
	if q.ended == 0 || foci.KindOf(err) != foci.Unreachable { // a request that was canceled while queued may still fail later
		q.end(nil, err)
	}
}

// end ends a request, exactly once.
func (q *Request) end(answer any, err error) {
	p := q.p
	if q.l != nil && q.l.dead {
		return
	}
	if q.ended++; q.ended > 1 {
		p.violate("request %d ended twice, the second time with %v", q.number, err)
		return
	}
	if k := foci.KindOf(err); err != nil && k != foci.Unreachable && k != foci.Busy && k != foci.Canceled && k != foci.NoRoute {
		p.violate("request %d failed with an unexpected kind of error: %v", q.number, err)
	} else if err != nil && len(err.Error()) < 10 {
		p.violate("request %d failed with %q, which is too short to explain the failure", q.number, err)
	}
	if err == nil && q.executed == 0 {
		p.violate("request %d got a response but was never executed", q.number)
	}
	if q.Done != nil {
		p.After(0, p.During(func() { q.Done(answer, err) }))
	}
}
