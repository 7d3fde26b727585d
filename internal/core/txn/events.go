package txn

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Sent records that an attempt was handed to a channel and may reach the replica. Resends avoid the
// channel ch, if it is not zero. The route table is used only in status output and in the [History]
// of an error.
func (m *Machine) Sent(id ReplicaRequestID, attempt uint32, ch Channel, table foci.Table) {
	p := m.find(id)
	if p == nil || attempt == 0 || attempt > p.attempt {
		return
	}
	e := p.log.entry(attempt)
	if e != nil {
		e.flags |= wasSent
		e.table = uint16(min(table, foci.MaxTable-1))
	}
	if attempt == p.attempt && ch != 0 {
		p.channel = ch
	}
	if e != nil && e.flags&wasAsk != 0 {
		return
	}
	if e != nil {
		p.bodyAt = e.peer
	}
	if b := bit(attempt); b != 0 {
		p.sent |= b
	} else {
		p.untrackedAttempt = true
	}
}

// Progress records that bytes of an attempt's request or response were transferred. It restarts
// the stall timer, so that a body is not sent twice over a slow link. The deadline does not
// change. Progress on any attempt counts, because a response to any attempt finishes the
// request.
func (m *Machine) Progress(now time.Duration, id ReplicaRequestID, attempt uint32) {
	m.advance(now)
	p := m.find(id)
	if p == nil || attempt == 0 || attempt > p.attempt || !p.waiting() || mutant.On(mutant.NewestMovesOnly) && attempt < p.attempt {
		return
	}
	switch {
	case p.isCopy():
		m.copyAdvanced(p)
	case attempt == 1 && p.log.entry(1).flags&wasCopy != 0: // the request has stopped relying on its forwarder
	default:
		m.schedule(p, m.now+p.stallTimeout())
		if p.upload != nil {
			m.extendCopies(p.upload)
		}
	}
}

// Delivered records the outcome of an attempt. A successful response to any attempt finishes
// the request. Deliveries for finished requests are counted and ignored.
func (m *Machine) Delivered(out []Effect, now time.Duration, id ReplicaRequestID, attempt uint32, d *Delivery) []Effect {
	m.advance(now)
	p := m.find(id)
	if p == nil || attempt == 0 || attempt > p.attempt {
		m.stats.Late++
		return out
	}
	have, asked := d.Msg.(*wire.HaveReply)
	switch {
	case d.AttemptOutcome == Answered && asked && p.mutation: // If the request is not a mutation, the caller itself sent the Have, and gets its response.
		return m.haveAnswered(out, p, attempt, have.State)
	case d.AttemptOutcome == Answered:
		if p.mutation {
			m.measure(p, attempt)
		}
		if p.upload != nil {
			m.uploadAnswered(p)
		}
		m.acknowledged(p)
		return m.finish(out, p, Outcome{Msg: d.Msg, Body: d.Body})
	}
	if e := p.log.entry(attempt); d.Moved && !mutant.On(mutant.FailoverForgets) && (e == nil || e.flags&wasAsk == 0) {
		p.untrackedAttempt = true
	}
	return m.failed(out, p, attempt, d)
}

// haveAnswered handles the replica's response to a Have request.
func (m *Machine) haveAnswered(out []Effect, p *pending, attempt uint32, has wire.HaveState) []Effect {
	if has == wire.HaveStored {
		m.acknowledged(p)
		return m.finish(out, p, Outcome{Stored: true})
	}
	if attempt != p.attempt || p.state != asking {
		m.stats.Late++
		return out
	}
	switch has {
	case wire.HaveConflict:
		p.log.end(attempt, foci.Conflict)
		return m.fail(out, p, foci.Conflict, foci.Errorf(foci.Conflict, "the replica has different content for this version"))
	case wire.HaveInProgress:
		p.state = storing
		if (p.refunds < maxRefunds || mutant.On(mutant.EndlessWork)) && !mutant.On(mutant.WorkIsSilence) {
			p.refunds++
			p.resendsLeft = min(p.resendsLeft+1, maxResends) // the replica is still storing the record, so this resend does not count against the limit
		}
		m.schedule(p, m.now+p.stallTimeout())
		return out
	default:
		return m.send(out, p, false)
	}
}

// failed handles an attempt that was lost, refused or not sent. The error kind decides:
//
//	Busy                  resent after RetryAfter, or after a growing delay; costs no resend
//	Closed                the channel was lost: resent at once on another channel; costs no resend
//	Unreachable, NoRoute  no channel to the peer, or from the relay: waits; costs no resend
//	any other             the replica's response, which finishes the request
//
// Only the newest attempt decides; failures of older ones are only recorded.
func (m *Machine) failed(out []Effect, p *pending, attempt uint32, d *Delivery) []Effect {
	kind := d.kind()
	p.log.end(attempt, kind)
	if d.notApplied() {
		p.notApplied |= bit(attempt)
	}
	p.setBack(d.Overload)
	if attempt != p.attempt || !p.waiting() {
		return out
	}
	p.cause = kind
	if p.isCopy() && m.copyFailed(p, d) || p.upload != nil && m.leadFailed(p, d) {
		return m.send(out, p, false)
	}
	switch kind {
	case foci.Busy:
		if d.Overload != 0 && p.window == inWindow {
			m.overloaded(p, d.Overload)
			m.backOff(p, retryAfter(d.Err)) // keep the request's space in the send window, because another request sent in its place would be refused too
			return out
		}
		return m.retryLater(out, p, retryAfter(d.Err))
	case foci.Closed:
		if p.losses < quickResends {
			p.losses++
			return m.send(out, p, p.asked)
		}
		return m.retryLater(out, p, 0)
	case foci.Unreachable, foci.NoRoute:
		if !m.peers[p.first].up {
			return m.send(out, p, false)
		}
		// A relay has lost the peer, or PeerDown has not been reported yet.
		return m.reroute(out, p)
	}
	return m.refused(out, p, d)
}

// Cancel ends a request whose caller gave up.
func (m *Machine) Cancel(out []Effect, now time.Duration, id ReplicaRequestID) []Effect {
	m.advance(now)
	if p := m.find(id); p != nil {
		return m.abandon(out, p, foci.Canceled, "the caller canceled the request")
	}
	return out
}

// Withdraw ends a request if it waits for its peer, or for a path. The error is NoRoute, unless the request may have been applied.
func (m *Machine) Withdraw(out []Effect, now time.Duration, id ReplicaRequestID) []Effect {
	m.advance(now)
	if p := m.find(id); p != nil && p.lacksPath() {
		return m.abandon(out, p, foci.NoRoute, "the node became unreachable")
	}
	return out
}

// Expire ends a request as if its deadline had passed.
func (m *Machine) Expire(out []Effect, now time.Duration, id ReplicaRequestID) []Effect {
	m.advance(now)
	if p := m.find(id); p != nil {
		return m.expire(out, p)
	}
	return out
}

// GiveUp ends a request with the same error as Expire, but does not count the request as expired.
func (m *Machine) GiveUp(out []Effect, now time.Duration, id ReplicaRequestID) []Effect {
	m.advance(now)
	if p := m.find(id); p != nil {
		return m.giveUp(out, p)
	}
	return out
}

// Close ends every request, in the order of submission. Later calls of Submit fail.
func (m *Machine) Close(out []Effect, now time.Duration) []Effect {
	m.advance(now)
	m.closed = true
	requests := append(m.scratch[:0], m.timers...)
	sortBySubmission(requests)
	for _, p := range requests {
		out = m.abandon(out, p, foci.Closed, "this process is shutting down")
	}
	return out
}

// Tick runs the timers that are due. They cover stalls, delays after Busy and deadlines. Tick also sends the queued
// requests that have got space in a send window.
func (m *Machine) Tick(out []Effect, now time.Duration) []Effect {
	m.advance(now)
	for len(m.timers) > 0 && m.timers[0].due <= m.now {
		p := m.timers[0]
		switch {
		case m.now >= p.deadline:
			out = m.expire(out, p)
		case p.state == parked && m.outageTooLong(p):
			out = m.fail(out, p, foci.NoRoute, foci.Errorf(foci.NoRoute, "the node has been unreachable for more than %v", p.maxOutage))
		case p.delegated && (p.state == parked || p.state == backingOff && p.backoffs >= maxDelegatedBackoffs):
			out = m.giveUp(out, p)
		case p.isCopy():
			out = m.copyTimedOut(out, p)
		case p.state == backingOff, p.state == queued, p.state == parked: // A parked request is due if its outage has just ended.
			out = m.send(out, p, p.asked)
		default:
			out = m.stalled(out, p)
		}
	}
	return out
}

// stalled resends a request that timed out, and decrements its resend counter.
func (m *Machine) stalled(out []Effect, p *pending) []Effect {
	m.stats.Stalls++
	p.cause = foci.Stalled
	if p.size > 0 {
		m.peers[p.peer].silent = true
	}
	if p.resendsLeft == 0 {
		return m.fail(out, p, foci.Stalled, nil)
	}
	p.resendsLeft--
	p.backoffs, p.losses = 0, 0
	if int(p.grown) < m.cfg.Growth && !mutant.On(mutant.StallIsFixed) {
		p.grown++
	}
	return m.send(out, p, true)
}
