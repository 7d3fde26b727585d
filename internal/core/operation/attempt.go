package operation

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/txn"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Attempt is one transmission of a replica request.
type Attempt struct {
	Op     *Operation
	Number uint32 // counts from 1
	Peer   foci.NodeID
	Relay  foci.NodeID // zero: the path is direct
	Avoid  txn.Channel // the previous attempt's channel, which is avoided if the class has other channels; 0 = none
	Method wire.Method
	Reread bool   // Body is nil, and the shell must read the operation's payload as the body
	Copies uint8  // Copies is the number of copy requests that refer to this attempt's body.
	Ticket uint64 // Ticket is set on a forwarded body and on its copy requests. See [Attempt.IsCopy].
	Msg    codec.Message
	Body   []byte
	Ref    any // for the shell's use

	request   *request
	canceled  bool
	delivered bool

	// The remaining fields track the progress of long attempts: see ToPoll.
	sent       time.Duration // sent is when the attempt was sent.
	last       time.Duration // when the moved field last changed; initially the send time
	moved      int64         // bytes that this attempt had transferred at the last Progress call
	aheadBytes int64         // bytes that the attempts ahead of it had transferred at the last Progress call
	written    int64         // written is the largest value that was passed to Uploaded.
	place      int           // index in watch.all, or -1 if the attempt is not watched
}

// send creates an attempt for an effect of the transaction machine.
func (m *Machine) send(l *request, e *txn.Effect) {
	a := &l.first
	if a.request != nil { // the first attempt was already used, and may still be in flight
		a = new(Attempt)
	}
	a.Op, a.request, a.Number, a.Peer, a.Relay, a.Avoid = l.op, l, e.Attempt, e.Peer, e.Relay, e.Avoid
	a.Method, a.Msg, a.place = l.method, l.msg, -1
	a.Ticket, a.Copies = e.Ticket, e.Copies
	switch s, ok := l.msg.(*wire.Store); {
	case e.Do == txn.Ask:
		a.Method, a.Msg = wire.MethodHave, l.have()
	case a.IsCopy():
	case l.rereads():
		a.Reread = true
	case ok:
		a.Body = s.Record.Payload
	}
	if n := len(l.open); n > 0 && a.Avoid == 0 && m.cfg.Channel != nil {
		a.Avoid = m.cfg.Channel(l.open[n-1])
	}
	m.txns.Sent(l.id, a.Number, 0, 0) // from this point on, the attempt may reach the replica
	m.cancelEarlier(l)
	l.open = append(l.open, a)
	l.op.openAttempts++
	if l.op.answered && l.first.IsCopy() && a.Number <= fallbackAttempts {
		l.op.progress = true
	}
	if l.long {
		if l.op.answered && a.Number == 1 { // the request left the send window after the caller got its result
			l.op.progress = true
		}
		a.sent, a.last = m.now, m.now
		m.long.add(a)
		if a.Copies > 0 {
			m.long.pollWithin(m.patience(l.op))
		}
	}
	m.out = append(m.out, Effect{Do: Send, Attempt: a})
}

// cancelEarlier cancels the earlier attempts of a query that is being resent. Those attempts made no progress for a
// whole stall time, and the peer executes every attempt, so each additional attempt slows a busy peer further. Attempts
// of a mutation are not canceled, because the peer applies a mutation only once.
func (m *Machine) cancelEarlier(l *request) {
	if l.mutation || mutant.On(mutant.ResendsFeed) {
		return
	}
	for _, a := range l.open {
		m.cancel(a)
	}
}

func (m *Machine) cancel(a *Attempt) {
	if !a.canceled {
		a.canceled = true
		m.out = append(m.out, Effect{Do: Cancel, Attempt: a})
	}
}

// Sent records the channel and route table that an attempt used, so that the next attempt can avoid
// that channel. The aheadBytes argument has the same meaning as in Progress. The shell may call Sent
// late or not at all.
func (m *Machine) Sent(a *Attempt, ch txn.Channel, table foci.Table, aheadBytes int64) {
	m.txns.Sent(a.request.id, a.Number, ch, table)
	a.aheadBytes = aheadBytes
}

// Delivered records the outcome of an attempt. The shell calls it exactly once for each Send
// effect, and must not read the attempt's body afterwards.
func (m *Machine) Delivered(out []Effect, now time.Duration, a *Attempt, d *txn.Delivery) []Effect {
	invariant.Check(!a.delivered, "an attempt is delivered once")
	a.delivered = true
	m.enter(out, now)
	l := a.request
	if at := slices.Index(l.open, a); at >= 0 {
		l.open = slices.Delete(l.open, at, at+1)
	}
	l.op.openAttempts--
	m.long.remove(a)
	if !a.canceled || d.AttemptOutcome == txn.Answered || foci.KindOf(d.Err) != foci.Canceled {
		m.work = m.txns.Delivered(m.work, m.now, l.id, a.Number, d)
		if m.closing && l.op.answered {
			m.cancelUnneeded(l.op, false) // the request may have learnt that its node is unreachable
		}
		m.drain()
	}
	m.checkIdle(l.op)
	return m.leave()
}
