package stream

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/latency"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/frame"
)

// backendIntake is how many bytes of long bodies are admitted at once for one backend. It covers two
// commit batches: the batch being written and the next. It is also large enough for the send window of
// a single client.
const backendIntake = 32 << 20

// queueRetry is the delay before a request is sent again after the admission queue has refused it.
const queueRetry = 500 * time.Millisecond

// CollectFor is like [Incoming.Collect], for a body that a backend will store. If the body needs
// flow-control credit, it waits in a queue until [share.Intake] admits it. The done callback gets
// an error of kind Busy if the body cannot be queued.
//
// A relayed body is never queued. Its bytes would wait at the relay and use up the flow-control credit of the relay's
// channel. Bodies that are already admitted need that credit. A copy from a forwarder may be queued, because the
// forwarder has its own memory for the body.
func (in *Incoming) CollectFor(backend foci.BackendID, done func(error)) {
	if in.distribution != nil {
		if err := in.ch.cfg.Shares.forwarder.beginUpload(in); err != nil {
			done(err)
			return
		}
	}
	b := in.stream
	if b == nil || in.rebilled() && !in.Buffered || in.size <= int64(b.ch.cfg.Window) {
		in.Collect(done)
		in.startCopies()
		return
	}
	shares := b.ch.cfg.Shares
	t := &share.Ticket{
		Who: in.From.Who(), Sender: in.ch.serial, Backend: backend,
		Size: b.size, Buffered: int64(b.ch.cfg.Window), Ref: b, Forwards: in.distribution != nil, Copy: in.Buffered,
	}
	in.ticket = t
	b.withhold(true) // before Enter, because another goroutine may admit the body at once
	shares.mu.Lock()
	verdict := shares.intake.Enter(latency.Now(), t)
	shares.mu.Unlock()
	switch verdict {
	case share.Admit:
		b.withhold(false)
	case share.QueueFull, share.Stuck:
		done(b.ch.refusal(verdict))
		return
	}
	in.Collect(func(err error) {
		if err == nil {
			shares.mu.Lock()
			shares.intake.Arrived(latency.Now(), t)
			shares.mu.Unlock()
		}
		done(err)
	})
	if verdict == share.Admit {
		in.startCopies()
	} else if in.distribution != nil { // another goroutine may have started the copies before Collect was called
		shares.forwarder.advance(in.distribution.upload)
	}
}

// LeaveIntake removes a request from the admission queue's accounting, so that queued bodies can use its space. Sending
// the response has the same effect. A handler calls LeaveIntake once the body has arrived if it cannot respond until
// other bodies have been admitted.
func (in *Incoming) LeaveIntake() {
	if in.ticket == nil || in.leftIntake.Swap(true) {
		return
	}
	shares := in.ch.cfg.Shares
	shares.mu.Lock()
	decisions := shares.intake.Leave(nil, latency.Now(), in.ticket)
	shares.mu.Unlock()
	applyDecisions(decisions)
}

// TickIntake runs the periodic work for bodies that are queued for admission, and for forwarded
// copies. It must be called several times within a sender's stall timeout.
func (s *Shares) TickIntake() {
	s.mu.Lock()
	decisions := s.intake.Tick(nil, latency.Now(), func(t *share.Ticket) int64 { return t.Ref.(*Body).received.Load() })
	s.mu.Unlock()
	applyDecisions(decisions)
	s.forwarder.tick(latency.Now())
}

// applyDecisions carries out the decisions of the admission queue. The caller holds no lock.
func applyDecisions(decisions []share.Decision) {
	for _, d := range decisions {
		switch b := d.Ticket.Ref.(*Body); d.Verdict {
		case share.Admit:
			b.withhold(false)
			b.ch.grantRemainder(b)
			b.ch.grantPending(b)
			b.in.startCopies()
		case share.Wait:
			b.ch.grantByte(b)
		default:
			b.fail(b.ch.refusal(d.Verdict))
		}
	}
}

// refusal returns the error for a body that the admission queue has refused.
func (c *conn) refusal(verdict share.Verdict) error {
	err := &foci.Error{Kind: foci.Busy, RetryAfter: queueRetry}
	if verdict == share.Stuck {
		err.Msg, err.Fix = "node "+c.cfg.Node.Short()+" has a disk whose writes are stalled", "run foci doctor"
		return err
	}
	err.Msg, err.Fix = "too many uploads are queued at node "+c.cfg.Node.Short(), "run fewer uploads at a time"
	return frame.Overloaded(wire.QueueFull, err)
}

// withhold stops or resumes granting flow-control credit for the body's stream. Credit for the
// channel is returned in either case, so a body that waits for admission blocks no other
// stream.
func (b *Body) withhold(on bool) {
	b.ch.mu.Lock()
	defer b.ch.mu.Unlock()
	b.withheld = on
}

// grantPending grants the credit that was withheld from a body, unless the sender already has enough
// credit to finish the body.
func (c *conn) grantPending(b *Body) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.streams.get(b.id); s != nil && s.body == b && s.remaining > s.credit && b.pendingCredit > 0 {
		c.grantStream(s, b.pendingCredit)
		b.pendingCredit = 0
	}
}

// grantByte grants one byte to a queued body whose credit is used up. The sender sees this as
// progress, so it neither resends the body nor times out.
func (c *conn) grantByte(b *Body) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.streams.get(b.id); s != nil && s.body == b && b.withheld && s.credit == 0 && s.remaining > 0 {
		c.grantStream(s, 1)
	}
}

// grantStream grants n bytes to a stream; c.mu is held.
func (c *conn) grantStream(s *stream, n int64) {
	c.control(frame.Header{Type: frame.Credit, Stream: s.id, Body: uint32(n)}, nil)
	s.credit += n
}
