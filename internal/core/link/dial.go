package link

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/core/route"
)

// Backoff returns the delay after a number of consecutive failures. The delay is 0 if there were no
// failures. Otherwise the delay lies between minDelay and a ceiling that doubles with each failure,
// up to maxDelay. The argument r is a random number in 0..1 that selects the delay.
func Backoff(failures int, minDelay, maxDelay time.Duration, r float64) time.Duration {
	if failures <= 0 {
		return 0
	}
	ceiling := backoff.Policy{First: minDelay, Max: maxDelay}.Delay(failures)
	return minDelay + time.Duration(r*float64(ceiling-min(minDelay, ceiling)))
}

// SetAddrs replaces the peer's addresses, in the order in which to dial them: see
// [path.Addresses.Set].
func (m *Machine) SetAddrs(out []Effect, now time.Duration, addrs []route.Address) []Effect {
	if m.addrs.Set(addrs, m.open > 0) {
		m.addrs.Backoffs(func(b *path.Backoff) { b.RetryAt = min(b.RetryAt, now) }) // the earlier failures concerned other addresses
	}
	m.addPings()
	m.each(func(_ Slot, s *slot) {
		if s.dialing != 0 && !m.addrs.Has(s.dialled) {
			s.dialing = 0 // abandon the dial: the address was removed, so the dial may hang
		}
	})
	return m.dial(out, now)
}

// Addrs returns the peer's addresses.
func (m *Machine) Addrs() []route.Address { return m.addrs.List() }

// addPings adds ping slots for route tables that have none yet.
func (m *Machine) addPings() {
	for len(m.slots[foci.Ping]) < m.pings() {
		m.slots[foci.Ping] = append(m.slots[foci.Ping], slot{})
	}
}

// Member marks the peer as a cluster member, whose link is kept up even without requests.
func (m *Machine) Member(out []Effect, now time.Duration) []Effect {
	m.member = true
	return m.dial(out, now)
}

// Inbound records that the peer opened a channel to this process (+1), or that such a channel was
// lost (-1). An incoming channel shows that the peer is alive, so the next dial happens without
// delay.
func (m *Machine) Inbound(out []Effect, now time.Duration, change int) []Effect {
	m.inbound = max(0, m.inbound+change)
	if change > 0 {
		return m.Revive(out, now)
	}
	return out
}

// staleDialAge is the age at which a dial in progress may be abandoned for a new one.
const staleDialAge = 200 * time.Millisecond

// Revive records that the peer is alive, so that the next dial happens without delay. If a dial in progress fails
// afterwards, that failure counts as the first failure.
func (m *Machine) Revive(out []Effect, now time.Duration) []Effect {
	m.addrs.Backoffs(func(b *path.Backoff) { b.RetryAt, b.Failures = min(b.RetryAt, now), min(b.Failures, 1) })
	m.failures = min(m.failures, 1)
	for i := range m.slots[foci.Ping] {
		if s := &m.slots[foci.Ping][i]; s.dialing != 0 && now-s.dialledAt > staleDialAge {
			s.dialing = 0 // the dial may hang; if it succeeds, its channel is still used
		}
	}
	return m.dial(out, now)
}

// candidate reports whether a slot should be dialled. While the link is not up, the ping slots probe the peer in each
// route table. During that time, another slot is dialled only if requests wait for it and no dial has failed yet.
func (m *Machine) candidate(where Slot, s *slot) bool {
	if !s.vacant() || !m.wants(where, s) || mutant.On(mutant.NoRedial) && m.state == Down {
		return false
	}
	if m.open > 0 || where.Class == foci.Ping {
		return true
	}
	return m.failures == 0 && len(m.waiting[where.Class]) > 0
}

// nextDial returns the earliest time at which a slot that needs a channel may be dialled, or false
// if no slot needs a channel.
func (m *Machine) nextDial() (at time.Duration, ok bool) {
	if m.removed {
		return 0, false
	}
	m.each(func(where Slot, s *slot) {
		if !m.candidate(where, s) {
			return
		}
		table, _ := m.addrs.Table(m.tableOf(where))
		if from, may := m.addrs.NextDial(table, where.Class != foci.Ping); may && (!ok || from < at) {
			at, ok = from, true
		}
	})
	return at, ok
}

// dial dials the slots that need a channel, unless the backoff forbids it.
func (m *Machine) dial(out []Effect, now time.Duration) []Effect {
	m.check()
	if m.removed {
		return out
	}
	for i := range m.addrs.Tables() {
		table, _ := m.addrs.Table(i)
		m.addrs.Pinging(table, m.pinging(table), now)
	}
	m.each(func(where Slot, s *slot) {
		if !m.candidate(where, s) {
			return
		}
		if addr, ok := m.choose(where, now); ok {
			out = m.dialAt(out, now, where, s, addr)
		}
	})
	return out
}

// dialAt dials an address to open a channel for a slot.
func (m *Machine) dialAt(out []Effect, now time.Duration, where Slot, s *slot, addr route.Address) []Effect {
	m.attempts++
	s.dialing, s.dialledAt, s.dialled = m.attempts, now, addr
	return append(out, Effect{Do: Dial, Slot: where, Attempt: m.attempts, Addr: addr})
}

// choose picks the address to dial for a slot. A ping slot belongs to one route table.
func (m *Machine) choose(where Slot, now time.Duration) (route.Address, bool) {
	if where.Class == foci.Ping {
		table, _ := m.addrs.Table(m.tableOf(where))
		return m.addrs.ChooseIn(table, now)
	}
	return m.addrs.Choose(where.Class, where.Index, now)
}

// DialFailed records that a dial failed.
func (m *Machine) DialFailed(out []Effect, now time.Duration, where Slot, attempt uint64, err error) []Effect {
	s := m.at(where)
	if s == nil || s.dialing != attempt || m.removed {
		return out
	}
	s.dialing, s.tried = 0, true
	m.addrs.Failed(s.dialled, now)
	m.failed(now, s.dialled.Table, err)
	if mutant.On(mutant.LoseWaiting) && m.open > 0 {
		m.numWaiting -= len(m.waiting[where.Class])
		m.waiting[where.Class] = nil
	}
	if m.open == 0 && m.state != Down && m.allTried() {
		out = m.down(out, now)
	}
	return m.dial(m.expire(out, now), now)
}

// allTried reports whether a dial has failed in every route table.
func (m *Machine) allTried() bool {
	for i := range m.slots[foci.Ping] {
		if s := &m.slots[foci.Ping][i]; !s.tried && m.wants(Slot{foci.Ping, i}, s) {
			return false
		}
	}
	return true
}

// failed counts a failure and schedules the next dial in the given route table. Channels that fail
// together count once. Otherwise a peer restart, which closes them all, would cause a long backoff.
func (m *Machine) failed(now time.Duration, table foci.Table, err error) {
	m.lastErr = err
	b := m.addrs.Backoff(table)
	if b.Failures > 0 && b.RetryAt > now {
		return
	}
	m.failures++
	b.Failures++
	b.RetryAt = now + Backoff(b.Failures, m.t.BackoffMin, m.t.BackoffMax, m.cfg.Rand())
}
