package link

import (
	"slices"
	"strconv"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/path"
)

// Pulse holds one channel's counters at a heartbeat.
type Pulse struct {
	Conn  Conn
	Heard int64 // Heard is the number of bytes received since the channel was opened.
	Sent  int64 // Sent is the number of bytes sent since the channel was opened.
	Asked bool  // Asked reports whether a ping on the channel awaits a response.
	Load  int   // Load is the number of requests on the channel.
	Pings path.Pings
}

// Beat checks the liveness of all channels. The caller calls it at a fixed interval. If a pinged peer sends nothing on
// any channel, all channels are closed and the peer becomes suspect. If only one channel is silent, only that channel
// is closed. If it is a ping channel, the other channels in its route table that have been silent for equally long are
// closed too.
func (m *Machine) Beat(out []Effect, now time.Duration, pulses []Pulse) []Effect {
	if m.removed {
		return out
	}
	m.measure(now, pulses)
	alive, asked := false, false
	for _, p := range pulses {
		where, s := m.find(p.Conn)
		if s == nil {
			continue
		}
		if where.Class == foci.Ping {
			m.addrs.Pinged(s.addr.Table, s.pings, p.Pings, p.Heard != s.receivedBytes, now)
			s.pings = p.Pings
		}
		if s.idle++; p.Load > 0 {
			s.idle = 0
		}
		if p.Heard != s.receivedBytes {
			s.receivedBytes, s.unansweredBeats, s.silentBeats = p.Heard, 0, 0
			alive = true
			continue
		}
		s.silentBeats++
		if s.unansweredBeats++; !p.Asked {
			s.unansweredBeats = 0
		}
		asked = asked || p.Asked
	}
	m.silentBeats++
	if asked || m.unansweredBeats > 0 { // a ping counts as unanswered even after its channel is lost
		m.unansweredBeats++
	}
	if alive {
		m.silentBeats, m.unansweredBeats = 0, 0
	}
	if m.silent(m.silentBeats, m.unansweredBeats) {
		m.lastErr = foci.Errorf(foci.Unreachable, "no answer to recent pings on any channel")
		if out = m.closeAll(out, m.lastErr); m.state == Up { // the state is not Up if all channels were draining
			out = m.suspect(out, now)
		}
	} else {
		out = m.closeSilent(out, now)
		out = m.migrate(m.closeRetired(out), now)
	}
	for c := range m.waiting {
		if len(m.waiting[c]) > 0 && m.usable(foci.Class(c)) {
			out = m.flush(out, foci.Class(c)) // retry the requests that Requeue queued because no channel had room
		}
	}
	return m.Tick(out, now)
}

// measure samples each route table's throughput since the last beat. It counts only busy channels of the classes that
// spread their requests over several route tables.
func (m *Machine) measure(now time.Duration, pulses []Pulse) {
	interval := now - m.beatAt
	m.beatAt = now
	if !m.shares {
		return
	}
	carried := make([]int64, m.addrs.Tables())
	for _, p := range pulses {
		where, s := m.find(p.Conn)
		if s == nil || m.cfg.Tables.Widest(where.Class) < 2 {
			continue
		}
		wasBusy, moved := s.busy, p.Heard+p.Sent-s.totalBytes
		s.busy, s.totalBytes = p.Load > 0, p.Heard+p.Sent
		if wasBusy && s.busy {
			carried[m.addrs.Place(s.addr.Table)] += moved
		}
	}
	for i, bytes := range carried {
		if id, _ := m.addrs.Table(i); bytes > 0 {
			m.addrs.Carried(id, bytes, interval, now)
		}
	}
}

// silent reports whether a channel or peer counts as dead. The silentBeats argument is the number of beats
// without a received byte, and the unansweredBeats argument is how many of those beats had a ping outstanding.
// The limit for unansweredBeats is a third lower than the limit for silentBeats, because that much
// time may pass between the last byte and the first ping.
func (m *Machine) silent(silentBeats, unansweredBeats int) bool {
	return silentBeats >= m.t.Quiet && unansweredBeats >= m.t.Quiet-m.t.Quiet/3
}

// closeSilent closes individual silent channels while the peer still responds on other channels.
func (m *Machine) closeSilent(out []Effect, now time.Duration) []Effect {
	var dead []foci.Table
	m.each(func(where Slot, s *slot) {
		if where.Class == foci.Ping && s.conn != 0 && m.silent(s.silentBeats, s.unansweredBeats) {
			dead = append(dead, s.addr.Table)
		}
	})
	why := foci.Errorf(foci.Unreachable, "no answer to recent pings on this channel, although other channels of the link respond")
	close := func(where Slot, s *slot) bool {
		if s.conn == 0 || !m.silent(s.silentBeats, s.unansweredBeats) && (s.silentBeats < m.t.Quiet || !slices.Contains(dead, s.addr.Table)) {
			return false
		}
		out = append(out, Effect{Do: Close, Conn: s.conn, Slot: where, Err: why})
		return true
	}
	m.each(func(where Slot, s *slot) {
		if !close(where, s) {
			return
		}
		if !slices.Contains(dead, s.addr.Table) {
			m.addrs.Stalled(s.addr, s.openedAt, now)
		}
		out = m.drop(out, now, where, s, why)
	})
	m.retired = slices.DeleteFunc(m.retired, func(r retired) bool { return close(r.where, &r.slot) })
	for _, table := range dead {
		if !m.pinging(table) {
			m.addrs.Silent(table, now)
		}
	}
	return out
}

// suspect marks the peer as suspect, so that it is dialled in each of its route tables. Waiting
// requests that came from a lost channel fail, so that they can take another path at once. Other
// requests wait for the result of the dials.
func (m *Machine) suspect(out []Effect, now time.Duration) []Effect {
	m.until = now + m.t.Suspect
	for i := range m.slots[foci.Ping] {
		m.slots[foci.Ping][i].tried = false
	}
	out = m.failMoved(out, now)
	m.release()
	return m.become(out, Suspect, m.lastErr)
}

// down marks the peer as down (unreachable) and fails the waiting requests.
func (m *Machine) down(out []Effect, now time.Duration) []Effect {
	out = m.failAll(out, m.unreachable(now))
	m.release()
	return m.become(out, Down, m.lastErr)
}

// release stops redialling the slots for which no request waits. These slots are dialled again on
// demand. With Config.Linked, all slots stay wanted, because they are dialled together.
func (m *Machine) release() {
	if m.cfg.Linked {
		return
	}
	m.each(func(where Slot, s *slot) {
		s.wanted = where.Index == 0 && len(m.waiting[where.Class]) > 0
	})
}

// become changes the state, and reports the change with an effect.
func (m *Machine) become(out []Effect, s State, why error) []Effect {
	if m.state == s {
		return out
	}
	m.state = s
	return append(out, Effect{Do: Report, State: s, Err: why})
}

// failMoved fails the waiting requests whose channel was lost.
func (m *Machine) failMoved(out []Effect, now time.Duration) []Effect {
	for c := range m.waiting {
		kept := m.waiting[c][:0]
		for _, r := range m.waiting[c] {
			if r.Moves == 0 {
				kept = append(kept, r)
				continue
			}
			out = append(out, Effect{Do: Fail, Request: r, Err: m.unreachable(now)})
		}
		m.numWaiting -= len(m.waiting[c]) - len(kept)
		clear(m.waiting[c][len(kept):])
		m.waiting[c] = kept
	}
	return out
}

func itoa(n int) string { return strconv.Itoa(n) }
