package sim

import (
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/link"
	"github.com/foci-store/foci/internal/core/operation"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/txn"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/sim/simmesh"
)

// envelope is a message in a request.
type envelope struct {
	from *client
	msg  codec.Message
	to   *node // the owner; any other node that receives the request relays it
	// ticket is set on the request that carries a forwarded payload, and on its copy requests. copied marks a copy on
	// its way from the forwarder to the owner.
	ticket ticket
	copied bool
}

// send sends an attempt on the first link of its path.
func (s *shell) send(a *operation.Attempt) {
	first, to := nodeOf(a.Peer), s.nodes[nodeOf(a.Peer)]
	if !a.Relay.IsZero() {
		first = nodeOf(a.Relay)
	}
	p := &envelope{from: s.client, msg: a.Msg, to: to, ticket: ticket{s.at, s.proc.Inc, a.Ticket}}
	q := &simmesh.Request{
		Class: a.Op.Class, Avoid: link.Conn(a.Avoid), Payload: p, Fixed: a.Ticket != 0, Hold: s.hold(a, to),
		Accepted: func(c link.Conn, t foci.Table) { s.machine.Sent(a, txn.Channel(c), t, 0) },
	}
	q.Done = func(answer any, err error) {
		d := s.delivery(q, answer, err)
		if !a.Relay.IsZero() {
			s.applyRelay(a.Relay, a.Peer, &d)
		}
		s.delivered(a, &d)
	}
	a.Ref = q
	if s.isDeniedRepair(a.Msg) {
		s.deny(a)
		return
	}
	s.proc.Send(first, q)
}

// deny simulates a replica's response to a caller without write permission.
func (s *shell) deny(a *operation.Attempt) {
	s.After(s.Between(time.Millisecond, 20*time.Millisecond), func() {
		if !s.closed {
			s.Denied++
			s.delivered(a, &txn.Delivery{AttemptOutcome: txn.Refused, Err: foci.Errorf(foci.Denied, "the client has no write permission")})
		}
	})
}

// delivery describes the outcome of an attempt.
func (s *shell) delivery(q *simmesh.Request, answer any, err error) txn.Delivery {
	a, answered := answer.(quorum.Answer)
	d := txn.Delivery{AttemptOutcome: txn.Answered, Msg: a.Msg, Body: a.Body, Err: a.Err}
	var stale staleEpoch
	switch {
	case answered && a.Err == nil:
	case answered:
		d.AttemptOutcome = txn.Refused
		if errors.As(a.Err, &stale) {
			d.Epoch = foci.Epoch(stale)
		}
	case q.Sent():
		d.AttemptOutcome, d.Err = txn.Lost, err
	default:
		d.AttemptOutcome, d.Err = txn.NotSent, err
	}
	d.Moved = d.Err != nil && q.Moved() && s.mutant != MovedIsOnce
	return d
}

// delivered passes the outcome of an attempt to the machine.
func (s *shell) delivered(a *operation.Attempt, d *txn.Delivery) {
	if a.IsCopy() && d.Err == nil {
		s.CopiesAcked++
	}
	if m, ok := d.Msg.(*wire.HaveReply); ok {
		s.Asked++
		if m.State == wire.HaveStored {
			s.Found++
		}
	}
	s.do(s.machine.Delivered(nil, s.Now, a, d))
}

// hold returns a function that delays a message, or nil if the message is not delayed. Some queries
// wait until the target destroys a tombstone. Some Store requests are delayed for so long that
// their object may be removed before they arrive.
func (s *shell) hold(a *operation.Attempt, to *node) func(send func()) {
	if s.faultsEnded {
		return nil
	}
	if ambush := s.regrouping.ambush; ambush != nil {
		return ambush.hold(s.client, a.Msg.(wire.Aimed))
	}
	switch m := a.Msg.(type) {
	case *wire.Query:
		if r := a.Op.Ref.(*call); r.fastGroup != 0 && r.fastGroup != m.Group {
			return to.hold
		}
	case *wire.Store:
		if held := s.ambush.hold(m); held != nil {
			return held
		}
		if m.Repair && s.Chance(0.4) || s.Chance(0.04) {
			return func(send func()) { s.After(s.Between(0, time.Second), send) }
		}
	}
	return nil
}

// staleEpoch is the cause of a StaleLayout error. Its value is the replica's epoch.
type staleEpoch foci.Epoch

func (staleEpoch) Error() string { return "the replica has a newer layout" }
