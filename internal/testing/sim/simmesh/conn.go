package simmesh

import (
	"errors"
	"fmt"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/link"
	"github.com/foci-store/foci/internal/testing/sim/engine"
)

var (
	errReset   = errors.New("connection reset by peer")
	errRefused = errors.New("connection refused")
	errTimeout = errors.New("the handshake timed out")
)

// conn is a connection from a link of one process to another process.
type conn struct {
	*Mesh
	l        *Link
	to       *Process
	path     engine.Path
	broken   bool          // the connection delivers no more messages
	accepted bool          // the server has accepted the hello
	toServer time.Duration // arrival time of the last message sent
	toClient time.Duration

	// The dialer's view of the connection, valid once it is open.
	id           link.Conn
	slot         link.Slot
	inc          foci.Incarnation
	open         bool
	closed       bool
	draining     bool
	lossReported bool // the state machine has been told of the loss
	calls        []*Request
	received     int64
	lastReceived time.Duration // arrival time of the last message received
	pingPending  bool          // a ping is unanswered
}

// passes reports whether a message that is sent on a path at this moment arrives. If the path is
// cut, the connection breaks, and neither side notices.
func (c *conn) passes(p engine.Path) bool {
	if !c.broken && c.IsCut(p) {
		c.broken = true
		c.Silences++
	}
	return !c.broken
}

// sendToServer sends a message to the server, in order, and runs the callback when the message arrives.
func (c *conn) sendToServer(do func()) {
	inc := c.to.Inc
	c.toServer = max(c.toServer, c.Now+c.delay())
	c.Background(c.toServer-c.Now, func() {
		if c.passes(c.path) && c.to.Inc == inc {
			do()
		}
	})
}

// sendToClient sends a message to the client, in order, and runs the callback when the message arrives.
func (c *conn) sendToClient(do func()) {
	c.toClient = max(c.toClient, c.Now+c.delay())
	c.Background(c.toClient-c.Now, func() {
		if (c.passes(c.path.Back()) || c.Mutants.LateReply && c.closed) && !c.l.dead {
			if c.open {
				c.recordArrival()
			}
			do()
		}
	})
}

// recordArrival records that something has arrived at the client.
func (c *conn) recordArrival() {
	c.received++
	c.lastReceived, c.l.lastReceived = c.Now, c.Now
}

// reset breaks a connection. The server notices shortly after. The client usually does too,
// but sometimes sees only silence.
func (c *conn) reset() {
	if c.broken {
		return
	}
	c.broken = true
	c.Resets++
	c.dropAtServer()
	if c.Chance(0.85) || c.Healed {
		c.Background(c.delay(), func() { c.close(errReset) })
	}
}

// dropAtServer makes the server forget the connection a little later.
func (c *conn) dropAtServer() {
	if !c.accepted {
		return
	}
	c.accepted = false
	c.Background(c.delay(), c.to.During(func() { c.to.inbound(c.l.p, -1) }))
}

// inbound reports that an incoming connection was opened (change is 1) or closed (change is -1). The report goes to p's
// link to the process that dialed, which the argument from identifies.
func (p *Process) inbound(from *Process, change int) {
	l := p.Link(from.At)
	if l == nil {
		return
	}
	p.Crossed += count(change > 0 && l.m.State() == link.Unknown)
	l.step(func(out []link.Effect, now time.Duration) []link.Effect { return l.m.Inbound(out, now, change) })
}

// maybeBreak breaks the connection at this step with probability Rough.
func (c *conn) maybeBreak(count *int) bool {
	if c.broken || c.Healed || !c.Chance(c.Rough) {
		return false
	}
	*count++
	c.reset()
	return true
}

// close closes the channel as package transport/mesh does: the machine learns of the loss first,
// then decides about each request that was on the channel.
func (c *conn) close(cause error) {
	if c.closed || !c.open || c.l.dead {
		return
	}
	c.closed, c.broken = true, true
	c.dropAtServer()
	lost := c.calls
	if !c.Mutants.LateReply {
		c.calls = nil
	}
	finish := func() {
		if c.l.dead {
			return
		}
		news := !c.lossReported && !c.l.m.Retired(c.id)
		c.lossReported = true
		c.l.lastReceived = c.Now // a reset counts as activity from the peer
		c.l.remove(c)
		c.l.step(func(out []link.Effect, now time.Duration) []link.Effect { return c.l.m.Lost(out, now, c.id, cause) })
		if c.Linked && news && !c.draining && c.l.hasOpen(c.inc, foci.NumClasses) {
			c.Mesh.violate("process %d: channel %d to peer %d was lost in linked mode, but other channels are still open", c.l.p.At, c.id, c.l.to.At)
		}
		for _, q := range lost {
			c.l.handleLostRequest(q, c, cause)
		}
	}
	if c.Rand.IntN(4) == 0 { // a request may try to use the closed channel in the meantime
		c.Background(c.UpTo(2*time.Millisecond), finish)
		return
	}
	finish()
}

// usable reports whether the state machine considers the channel able to carry requests.
func (c *conn) usable() bool { return c.open && !c.lossReported && !c.draining && !c.l.m.Retired(c.id) }

// String returns the channel's state, for error messages.
func (c *conn) String() string {
	if c == nil {
		return "none"
	}
	return fmt.Sprintf("%v %d, id %d, incarnation %d (now %d), broken %t, closed %t, told %t, draining %t, there %t, %d calls, heard at %v",
		c.slot.Class, c.slot.Index, c.id, c.inc, c.to.Inc, c.broken, c.closed, c.lossReported, c.draining, c.accepted, len(c.calls), c.lastReceived)
}
