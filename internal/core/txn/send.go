package txn

import (
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/core/invariant"
)

// send routes a request and dispatches it. If the askFirst argument is true and the request allows it, a
// Have request is sent instead of the body.
func (m *Machine) send(out []Effect, p *pending, askFirst bool) []Effect {
	if m.now >= p.deadline {
		return m.expire(out, p)
	}
	path, err := m.cfg.Route(p.target, p.class)
	if err == nil {
		return m.dispatch(out, p, path, askFirst)
	}
	return m.noPath(out, p, path, err)
}

// reroute reroutes a request whose path has just failed. If the router offers a different path,
// the request is resent at once, up to quickResends times. Otherwise it backs off.
func (m *Machine) reroute(out []Effect, p *pending) []Effect {
	if m.now >= p.deadline {
		return m.expire(out, p)
	}
	path, err := m.cfg.Route(p.target, p.class)
	switch {
	case err != nil:
		return m.noPath(out, p, path, err)
	case m.outageTooLong(p) && path.first() != m.peers[p.first].id:
		// The request may fail only after every relay has refused it, so try the next relay without a backoff.
		return m.dispatch(out, p, path, false)
	case p.losses < quickResends && path.first() != m.peers[p.first].id:
		p.losses++
		return m.dispatch(out, p, path, false)
	}
	return m.retryLater(out, p, 0)
}

// noPath handles an error of the router.
func (m *Machine) noPath(out []Effect, p *pending, path Path, err error) []Effect {
	p.cause = foci.KindOf(err)
	m.leaveUpload(p)
	m.leaveWindow(p)
	switch {
	case p.cause == foci.Unreachable:
		return m.awaitRoute(out, p, path, retryAfter(err))
	case p.cause == foci.NoRoute && p.mayApply():
		// Failing now would leave the outcome unknown, although a path may still appear.
		m.park(p, noPeer)
		return out
	}
	return m.fail(out, p, p.cause, err)
}

// awaitRoute parks a request whose peer is unreachable. If the router reported a time after which
// another path may exist, one of the waiting requests calls the router again at that time.
func (m *Machine) awaitRoute(out []Effect, p *pending, path Path, retryDelay time.Duration) []Effect {
	p.cause = foci.Unreachable
	to, ok := m.intern(path.Peer)
	next, ok2 := to, true
	if !path.Relay.IsZero() {
		next, ok2 = m.intern(path.Relay)
	}
	if ok && ok2 && next != noPeer && !m.peers[next].up {
		p.peer = to
		if m.assign(p, next); retryDelay > 0 && !m.outageTooLong(p) && m.becomesProber(p, next) {
			return m.retryLater(out, p, retryDelay)
		}
		m.park(p, next)
		return out
	}
	// Either the router learned that the peer is down before this machine did, or the router
	// returned no peer.
	return m.retryLater(out, p, 0)
}

// dispatch sends a request along a path, or parks it while the first node of the path is
// unreachable.
func (m *Machine) dispatch(out []Effect, p *pending, path Path, askFirst bool) []Effect {
	to, ok := m.intern(path.Peer)
	relay, ok2 := m.intern(path.Relay)
	if !ok || !ok2 || to == noPeer {
		return m.fail(out, p, foci.Internal, foci.Errorf(foci.Internal, "the router returned no node, or too many nodes"))
	}
	next := to
	if relay != noPeer {
		next = relay
	}
	if p.upload != nil && !m.leads(p, to, relay) {
		m.leaveUpload(p)
	}
	if p.peer != to || !m.keepsWindowSpace(p) {
		m.leaveWindow(p)
	}
	p.peer = to
	if !m.peers[next].up {
		p.cause = foci.Unreachable
		m.park(p, next)
		return out
	}
	invariant.Check(m.now < p.deadline, "nothing is sent after its deadline")
	m.assign(p, next)
	p.asked = askFirst && p.canAsk && p.mutation && p.bodyAt == to && p.mayApply()
	if !p.asked && !m.enterWindow(p) {
		return out
	}
	p.attempt++
	p.shrinks = m.windowOf(p).shrinks
	p.log.begin(m.now-p.submitted, to, relay, p.asked)
	e := Effect{
		Do: Transmit, Class: p.class, Attempt: p.attempt, Leg: p.id, Ref: p.ref,
		Peer: path.Peer, Relay: path.Relay, Avoid: p.channel,
	}
	p.state = inFlight
	if p.asked {
		e.Do, p.state = Ask, asking
		m.stats.Asked++
	} else {
		m.stats.Transmitted++
	}
	if p.attempt > 1 {
		m.stats.Resent++
	}
	if p.attempt == 2 && p.log.entry(1).flags&wasCopy != 0 {
		m.stats.ForwardFallbacks++
	}
	m.schedule(p, m.now+p.stallTimeout())
	if p.upload != nil {
		return m.sendUpload(out, p.upload, e)
	}
	return append(out, e)
}

// park makes a request wait for a peer or a route. Its timer fires when the request must give up.
func (m *Machine) park(p *pending, at uint16) {
	m.leaveWindow(p)
	m.assign(p, at)
	p.state, p.asked = parked, false
	p.backoffs, p.grown = 0, 0 // backoff and stall time start over when the peer returns
	m.stats.Parked++
	switch {
	case m.outageTooLong(p):
		m.schedule(p, m.now)
	case !p.delegated && p.maxOutage > 0 && !p.mayApply():
		m.schedule(p, m.now+p.maxOutage-m.cfg.Outage(m.peers[p.peer].id))
	case !p.delegated:
		m.schedule(p, p.deadline)
	case p.attempt == 0:
		m.schedule(p, m.now+delegatedDialWait)
	default:
		m.schedule(p, m.now)
	}
}

// outageTooLong reports whether the request's node has been unreachable for so long that the request should not wait.
// A mutation that may have been applied keeps waiting, because only a response can settle its outcome.
func (m *Machine) outageTooLong(p *pending) bool {
	return p.maxOutage > 0 && !p.mayApply() && m.cfg.Outage(m.peers[p.peer].id) >= p.maxOutage
}

// retryLater takes a request out of its send window and delays it.
func (m *Machine) retryLater(out []Effect, p *pending, minDelay time.Duration) []Effect {
	m.leaveWindow(p)
	m.backOff(p, minDelay)
	return out
}

// backOff delays a request by an exponential backoff with jitter. The minDelay argument is a minimum
// delay, and is itself capped at maxRetryAfter.
func (m *Machine) backOff(p *pending, minDelay time.Duration) {
	wait := backoff.Policy{First: firstBackoff, Max: maxBackoff}.Delay(int(p.backoffs))
	wait = max(wait, min(minDelay, maxRetryAfter))
	spread := uint64(p.id) * 0x9e3779b97f4a7c15 >> 54 // 0..1023
	wait += wait / 4 * time.Duration(spread) / 1024
	p.backoffs = min(p.backoffs+1, 16)
	p.state = backingOff
	m.stats.Backoffs++
	m.schedule(p, m.now+wait)
}

// retryAfter returns the RetryAfter value of an error.
func retryAfter(err error) time.Duration {
	if e, ok := errors.AsType[*foci.Error](err); ok {
		return e.RetryAfter
	}
	return 0
}
