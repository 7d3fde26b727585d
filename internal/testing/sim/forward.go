package sim

import (
	"bytes"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/txn"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/sim/engine"
)

// Forwards is added to the seed of any workload to run that workload with forwarding. Most clients
// then send each payload once, to a forwarder.
const Forwards = 256 * Swaps

const (
	// ticketTimeout is how long a forwarder keeps a body, or a copy request that lacks its body.
	ticketTimeout = 700 * time.Millisecond
	// forwarderFailureRate is the share of uploads during which the forwarder fails.
	forwarderFailureRate = 0.06
	// refusingRate is the share of node starts after which the node refuses to forward.
	refusingRate = 0.15
)

// ticket identifies an upload at its forwarder. Different processes deliberately use the same
// numbers, to test that the forwarder keeps their tickets apart.
type ticket struct {
	from        engine.Endpoint
	incarnation foci.Incarnation
	number      uint64
}

// upload is a forwarder's state for one ticket.
type upload struct {
	started bool     // started reports that the body has begun to arrive.
	body    []byte   // body is nil until the body is complete.
	failed  bool     // failed reports that the body will not arrive.
	waiting []func() // waiting holds the copy requests that arrived before the body.
	stored  bool     // stored reports that the forwarder's own replica has acknowledged the record.
}

// forwarder is the part of a node that forwards payloads. A crash resets it.
type forwarder struct {
	tickets     map[ticket]*upload
	refuses     bool          // refuses reports that the node does not forward.
	pausedUntil time.Duration // the node handles no request before this time
}

// resetForwarder prepares a node that starts. In runs with forwarding, a restart may change whether
// the node forwards.
func (n *node) resetForwarder() {
	if n.forwards {
		n.forwarder = forwarder{tickets: map[ticket]*upload{}, refuses: n.Chance(refusingRate)}
	}
}

// forwardConfig returns the forwarding settings of a client. One standalone client never forwards.
func (s *shell) forwardConfig() txn.ForwardConfig {
	if !s.forwards || s.host == nil && s.number == callers-1 {
		return txn.ForwardConfig{}
	}
	var tickets uint64
	return txn.ForwardConfig{
		Mode: []foci.Forwarding{foci.ForwardAuto, foci.ForwardAlways}[s.Rand.IntN(2)], MinSize: 1,
		Ticket: func() uint64 { tickets++; return tickets },
		Peer: func(id foci.NodeID) txn.PeerKind {
			switch n := s.nodes[nodeOf(id)]; {
			case n == s.host:
				return txn.SelfPeer
			case n.refuses:
				s.RefusingSkipped++
				return txn.PlainPeer
			}
			return txn.ForwardingPeer
		},
	}
}

// receiveTicket handles the body of an upload, or a copy request.
func (n *node) receiveTicket(p *envelope, reply func(quorum.Answer)) {
	switch {
	case !n.up:
	case n.refuses:
		reply(n.withOrigin(quorum.Answer{Err: foci.Errorf(foci.Protocol, "the node does not forward")}))
	case p.to == n:
		n.receiveBody(n.uploadOf(p.ticket), p, reply)
	default:
		n.receiveCopy(n.uploadOf(p.ticket), p, reply)
	}
}

// uploadOf returns the state of a ticket. The ticket's first request creates the state.
func (n *node) uploadOf(t ticket) *upload {
	u := n.tickets[t]
	if u == nil {
		u = &upload{}
		n.tickets[t] = u
		n.After(ticketTimeout, n.proc.During(func() {
			delete(n.tickets, t)
			u.settle(nil)
		}))
	}
	return u
}

// settle records the complete body, or nil if the body will not arrive. It resumes the copy
// requests that wait.
func (u *upload) settle(body []byte) {
	u.body, u.failed = body, body == nil
	waiting := u.waiting
	u.waiting = nil
	for _, resume := range waiting {
		resume()
	}
}

// receiveBody handles the forwarder's own request. The body takes a while to arrive.
func (n *node) receiveBody(u *upload, p *envelope, reply func(quorum.Answer)) {
	if u.started { // the network has duplicated the request
		return
	}
	u.started = true
	if n.Chance(n.busyRate) {
		n.decline(reply, foci.Busy, 0)
		u.settle(nil)
		return
	}
	n.After(n.UpTo(3*time.Millisecond), n.proc.During(func() {
		n.handle(p.msg, func(a quorum.Answer) {
			u.stored = a.Err == nil
			reply(n.withOrigin(a))
		})
		u.settle(p.msg.(*wire.Store).Record.Payload)
	}))
	if n.Chance(forwarderFailureRate) && !n.faultsEnded {
		n.After(n.UpTo(8*time.Millisecond), func() { n.failForwarder(p.from) })
	}
}

// receiveCopy sends a copy request to its replica as soon as the body is there.
func (n *node) receiveCopy(u *upload, p *envelope, reply func(quorum.Answer)) {
	s := p.msg.(*wire.Store)
	switch {
	case u.failed:
		n.decline(reply, foci.Busy, 0)
		return
	case u.body == nil:
		if !u.started {
			n.CopiesEarly++
		}
		u.waiting = append(u.waiting, func() { n.receiveCopy(u, p, reply) })
		return
	case !bytes.Equal(u.body, s.Record.Payload):
		n.failCompletion("a copy request of client %d has the ticket of another payload", p.from.number)
	}
	if n.mutant == ForwarderAcks {
		n.After(20*time.Millisecond, n.proc.During(func() {
			if u.stored {
				reply(quorum.Answer{Msg: &wire.StoreReply{Epoch: s.Epoch, Clock: n.wall()}})
			}
		}))
	}
	if n.Chance(n.relayFailureRate) && !n.faultsEnded {
		n.ForwardersCut++
		n.After(n.UpTo(4*time.Millisecond), func() {
			n.cutOff([]pair{{n.hints.client, p.to}}, n.Chance(0.5), true, time.Second)
		})
	}
	n.forward(&envelope{from: p.from, msg: p.msg, to: p.to, copied: true}, reply)
}

// failForwarder pauses or crashes a forwarder in the middle of an upload, or cuts it off from the
// client. A paused node still answers pings, so only the stall timer can notice the pause.
func (n *node) failForwarder(from *client) {
	if n.faultsEnded {
		return
	}
	if n.Chance(0.4) {
		n.ForwardersPaused++
		n.pausedUntil = n.Now + n.Between(50*time.Millisecond, time.Second)
		return
	}
	n.ForwardersLost++
	n.failRelay(from)
}
