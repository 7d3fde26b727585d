package link

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
)

// Submit reports whether a request must wait for a channel. If the request need not wait, the shell
// sends it on an open channel of its class. Otherwise a Send or Fail effect follows later. The
// possible errors are Busy, Unreachable or Closed.
func (m *Machine) Submit(out []Effect, now time.Duration, r Request) (_ []Effect, waits bool, err error) {
	switch {
	case m.removed:
		return out, false, m.closedErr()
	case m.usable(r.Class):
		return out, false, nil
	case m.state == Down:
		return out, false, m.unreachable(now)
	}
	return m.wait(out, now, r)
}

// Move finds a new channel for a request whose channel was lost before the response arrived. The
// incarnation argument is the peer's incarnation on the lost channel. Call Move after Lost. The
// results mean the same as for Submit. The caller increments r.Moves when it sends the request.
func (m *Machine) Move(out []Effect, now time.Duration, r Request, incarnation foci.Incarnation, why error) (_ []Effect, waits bool, err error) {
	lost := &foci.Error{
		Kind: foci.Unreachable, Where: "node " + m.cfg.Node.Short(), Msg: "the channel was lost", Err: why,
	}
	switch {
	case m.removed:
		return out, false, lost
	case incarnation != m.incarnation && !mutant.On(mutant.KeepStale): // the peer restarted and lost its work on the request
		return out, false, lost
	case r.Fixed && !mutant.On(mutant.MoveFixed), m.cfg.Linked, m.open == 0, mutant.On(mutant.FailAtOnce):
		return out, false, lost
	case r.Moves >= m.cfg.MaxMoves && !mutant.On(mutant.MoveForEver):
		lost.Msg = "the request was sent " + itoa(r.Moves+1) + " times, and each time the channel was lost"
		lost.Fix = "check whether the request's content or a device on the network path breaks connections"
		return out, false, lost
	}
	r.Moves++
	if m.usable(r.Class) {
		return out, false, nil
	}
	return m.wait(out, now, r)
}

// Requeue queues a moved request when no open channel had room for it.
func (m *Machine) Requeue(out []Effect, now time.Duration, r Request) (_ []Effect, waits bool, err error) {
	switch {
	case m.removed:
		return out, false, m.closedErr()
	case m.state == Down:
		return out, false, m.unreachable(now)
	}
	return m.wait(out, now, r)
}

// wait queues a request for a channel of its class.
func (m *Machine) wait(out []Effect, now time.Duration, r Request) ([]Effect, bool, error) {
	if len(m.waiting[r.Class]) >= m.cfg.Waiting { // the limit is per class, so bulk requests cannot crowd out ping and state requests
		return out, false, &foci.Error{
			Kind: foci.Busy, Where: "node " + m.cfg.Node.Short(), Msg: "too many requests are waiting for a channel",
			Fix: "send fewer requests at a time, or try again later", RetryAfter: 10 * time.Millisecond,
		}
	}
	if r.Since == 0 {
		r.Since = max(now, 1)
	}
	m.numWaiting++
	m.waiting[r.Class] = append(m.waiting[r.Class], r)
	for i := len(m.waiting[r.Class]) - 1; i > 0 && m.waiting[r.Class][i-1].Since > r.Since; i-- {
		w := m.waiting[r.Class]
		w[i], w[i-1] = w[i-1], w[i]
	}
	if s := &m.slots[r.Class][0]; !m.usable(r.Class) {
		s.wanted = true
	}
	return m.dial(out, now), true, nil
}

// Forget drops the waiting requests for which the callback returns true.
func (m *Machine) Forget(unwanted func(ref any) bool) {
	for c := range m.waiting {
		kept := m.waiting[c][:0]
		for _, r := range m.waiting[c] {
			if !unwanted(r.Ref) {
				kept = append(kept, r)
			}
		}
		clear(m.waiting[c][len(kept):])
		m.numWaiting -= len(m.waiting[c]) - len(kept)
		m.waiting[c] = kept
	}
}

// flush sends the requests that wait for a class, now that a channel is open.
func (m *Machine) flush(out []Effect, class foci.Class) []Effect {
	return m.flushSome(out, class, len(m.waiting[class]))
}

// flushShare is like flush, but is called for a channel that has just opened. A class may spread its requests over
// several route tables. If channels in the other tables are still being dialled, flushShare leaves their share of the
// requests queued, until the next beat at the latest.
func (m *Machine) flushShare(out []Effect, class foci.Class) []Effect {
	missing, spread := 0, m.addrs.Spread(class)
	if spread < 2 {
		return m.flush(out, class)
	}
	for i := range min(spread, len(m.slots[class])) {
		if s := &m.slots[class][i]; !s.usable() && s.dialing != 0 {
			missing++
		}
	}
	n := len(m.waiting[class])
	return m.flushSome(out, class, (n+missing)/(missing+1))
}

// flushSome sends the first n requests that wait for a class.
func (m *Machine) flushSome(out []Effect, class foci.Class, n int) []Effect {
	list := m.waiting[class]
	if m.waiting[class] = nil; n < len(list) {
		m.waiting[class] = slices.Clone(list[n:])
	}
	m.numWaiting -= n
	for _, r := range list[:n] {
		out = append(out, Effect{Do: Send, Request: r})
	}
	return out
}

// waitsExpire reports whether waiting requests expire after Patience. If the peer has an address but no open channel,
// they do not expire. The link's state then decides when they fail.
func (m *Machine) waitsExpire() bool { return m.open > 0 || m.addrs.Len() == 0 }

// expire fails the requests that have waited too long for a channel of their class
// while others were open.
func (m *Machine) expire(out []Effect, now time.Duration) []Effect {
	if !m.waitsExpire() {
		return out
	}
	for c := range m.waiting {
		n := 0
		for n < len(m.waiting[c]) && now >= m.waiting[c][n].Since+m.t.Patience {
			out = append(out, Effect{Do: Fail, Request: m.waiting[c][n], Err: &foci.Error{
				Kind: foci.Unreachable, Where: "node " + m.cfg.Node.Short(), Err: m.lastErr,
				Msg: "no channel of class " + foci.Class(c).String() + " was opened within " + m.t.Patience.String(),
			}})
			n++
		}
		m.waiting[c] = append(m.waiting[c][:0], m.waiting[c][n:]...)
		m.numWaiting -= n
	}
	return out
}

// failAll fails all waiting requests.
func (m *Machine) failAll(out []Effect, why error) []Effect {
	for c := range m.waiting {
		for _, r := range m.waiting[c] {
			out = append(out, Effect{Do: Fail, Request: r, Err: why})
		}
		m.waiting[c] = nil
	}
	m.numWaiting = 0
	return out
}
