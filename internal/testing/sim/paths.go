package sim

import (
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/txn"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/sim/engine"
	"github.com/foci-store/foci/internal/testing/sim/simmesh"
)

// originError is an error response together with the node that produced it. The origin is needed
// because a relay forwards an owner's errors unchanged.
type originError struct {
	at  engine.Endpoint
	err error
}

func (s *originError) Error() string { return s.err.Error() }
func (s *originError) Unwrap() error { return s.err }

// receive handles a request that is addressed to this node or is to be relayed through it.
func (n *node) receive(p *envelope, reply func(quorum.Answer)) {
	switch {
	case n.Now < n.pausedUntil:
		n.After(n.pausedUntil-n.Now, n.proc.During(func() { n.receive(p, reply) }))
	case p.ticket.number != 0:
		n.receiveTicket(p, reply)
	case p.to != n:
		n.forward(p, reply)
	default:
		n.handle(p.msg, func(a quorum.Answer) { reply(n.withOrigin(a)) })
	}
}

// withOrigin marks the node as the origin of the response's error.
func (n *node) withOrigin(a quorum.Answer) quorum.Answer {
	if a.Err != nil {
		a.Err = &originError{n.at, a.Err}
	}
	return a
}

// forward relays a request over the node's own channel and relays the response back. Like the
// production relay, it returns NoRoute or Busy if nothing was sent, and Unreachable if the owner or
// its response was lost.
func (n *node) forward(p *envelope, reply func(quorum.Answer)) {
	if !n.up {
		return
	}
	switch {
	case n.mesh.Direct && !p.to.up, !n.mesh.Direct && !n.proc.Link(p.to.at).IsUp():
		n.decline(reply, foci.NoRoute, 0)
		return
	case n.Chance(n.busyRate):
		n.decline(reply, foci.Busy, n.Between(0, 50*time.Millisecond))
		return
	}
	if !p.copied {
		n.Relayed++
	}
	r := &relay{node: n, reply: reply, copied: p.copied}
	r.onward = simmesh.Request{Class: foci.Reg, Payload: p, Done: r.finish}
	n.proc.Send(p.to.at, &r.onward)
	n.After(relayTimeout, r.onward.Cancel)
	if s, ok := p.msg.(*wire.Store); ok && n.mutant == RelayAcks {
		reply(quorum.Answer{Msg: &wire.StoreReply{Epoch: s.Epoch, Clock: n.wall()}})
	}
	if !p.copied && n.Chance(n.relayFailureRate) && !n.cluster.faultsEnded {
		n.After(n.Between(0, 5*time.Millisecond), func() { n.failRelay(p.from) })
	}
}

// relayTimeout is how long a relay waits for a response.
const relayTimeout = time.Second

// decline responds that a request was not relayed.
func (n *node) decline(reply func(quorum.Answer), k foci.Kind, retry time.Duration) {
	n.Declined++
	reply(n.withOrigin(quorum.Answer{Err: &foci.Error{Kind: k, Msg: "the relay did not forward the request", RetryAfter: retry}}))
}

// failRelay breaks a relay in the middle of a request. The relay either crashes or is cut off
// from the client.
func (n *node) failRelay(from *client) {
	if n.Chance(0.5) {
		n.crashFor(n, n.unsyncedKept(), n.Between(10*time.Millisecond, time.Second))
		return
	}
	n.cutOff([]pair{{from, n}}, n.Chance(0.5), true, time.Second)
}

// relay is a request that is being relayed.
type relay struct {
	*node
	onward simmesh.Request
	reply  func(quorum.Answer)
	copied bool // the request is a forwarder's copy
}

// finish answers the request with its outcome.
func (r *relay) finish(answer any, err error) {
	a, answered := answer.(quorum.Answer)
	moved := r.onward.Moved() && r.mutant != MovedIsOnce
	switch {
	case answered && (a.Err == nil || !moved):
		r.reply(a)
	case !r.onward.Sent() && foci.KindOf(err) == foci.Busy:
		r.decline(r.reply, foci.Busy, 0)
	case !r.onward.Sent():
		r.decline(r.reply, foci.NoRoute, 0)
	default:
		k := foci.Unreachable
		if r.mutant == LossIsRefusal || r.copied && r.mutant == CopyLossIsRefusal {
			k = foci.NoRoute
		}
		r.reply(r.withOrigin(quorum.Answer{Err: &foci.Error{Kind: k, Msg: "the relay lost the request or its response"}}))
	}
}

// network implements the interface that the path machine needs.
type network struct{ *shell }

func (n network) Tables(node foci.NodeID) []foci.Table { return n.shell.Tables[nodeOf(node)] }

func (n network) OwnTables() []foci.Table { return n.shell.Tables[n.at] }

func (n network) Load(node foci.NodeID) int64 {
	if l := n.proc.Link(nodeOf(node)); l != nil {
		return l.Load() << 19
	}
	return 0
}

// RTT returns 0, because the simulator orders groups at random.
func (n network) RTT(foci.NodeID) time.Duration { return 0 }

// peerUp handles the opening of the first channel to a node.
func (s *shell) peerUp(n *node) {
	s.paths.Up(n.id())
	// Replica requests that wait for other nodes may use this node as a relay.
	s.do(s.machine.RouteChanged(s.machine.PeerUp(nil, s.Now, n.id()), s.Now))
	if s.host != nil {
		s.host.announcePeer(n)
	}
}

// peerDown handles the loss of the last channel to a node.
func (s *shell) peerDown(n *node) {
	s.paths.Down(n.id(), s.Now)
	s.do(s.machine.PeerDown(nil, s.Now, n.id()))
}

// rerouted retries path selection for replica requests that have no path.
func (s *shell) rerouted() {
	s.do(s.machine.RouteChanged(nil, s.Now))
}

// announcePeer tells most of the clients connected to n that peer is reachable.
func (n *node) announcePeer(peer *node) {
	for _, cl := range n.clients {
		s := cl.shell
		if !s.proc.Link(n.at).IsUp() || n.Chance(0.3) {
			continue
		}
		n.After(n.Between(time.Millisecond, 50*time.Millisecond), func() {
			if !s.closed && s.paths.Reachable(peer.id(), s.Now) {
				s.rerouted()
			}
		})
	}
}

// applyRelay records the result of a request sent through a relay, and translates the
// relay's own errors into the outcome of the request.
func (s *shell) applyRelay(via, to foci.NodeID, d *txn.Delivery) {
	var origin foci.NodeID
	var reply *originError
	if errors.As(d.Err, &reply) {
		origin = idOf(reply.at)
	}
	v := s.paths.Relayed(via, to, origin, d.Err, s.Now)
	if v.ByRelay {
		d.Relayed = true
		switch {
		case v.Lost:
			d.AttemptOutcome = txn.Lost
		case v.NotSent:
			d.AttemptOutcome = txn.NotSent
		}
	}
	if v.Again {
		s.rerouted()
	}
}
