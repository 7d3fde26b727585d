package link

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/core/route"
)

// [Machine.Opened] returns these errors when it rejects a channel.
var (
	ErrTaken = foci.Errorf(foci.Closed, "an equivalent channel is already open")
	ErrStale = foci.Errorf(foci.Unreachable, "the channel leads to an earlier run of the peer, which has restarted since")
)

// Opened records that a channel is open. The attempt argument identifies the Dial effect, and is 0
// for a channel dialled outside the machine. If Opened returns an error, the shell must close the
// channel, which has carried no requests.
func (m *Machine) Opened(out []Effect, now time.Duration, where Slot, attempt uint64, conn Conn, inc foci.Incarnation, addr route.Address) ([]Effect, error) {
	s := m.at(where)
	if m.removed || s == nil {
		return out, m.closedErr()
	}
	if attempt != 0 && s.dialing == attempt {
		s.dialing = 0
	}
	if m.state != Up {
		m.addrs.Renew(now)
	}
	m.addrs.Opened(addr)
	m.addPings()
	s = m.at(where)
	if inc < m.incarnation && m.open > 0 && !mutant.On(mutant.KeepStale) {
		return m.dial(out, now), ErrStale
	}
	if inc != m.incarnation && !mutant.On(mutant.KeepStale) {
		out = m.reset(out, now)
	}
	switch {
	case s.usable() && m.replaces(where, addr, now):
		out = m.retire(out, where, s)
	case s.usable() && !mutant.On(mutant.KeepBoth):
		return m.dial(out, now), ErrTaken
	case s.conn != 0:
		out = append(out, Effect{Do: Close, Conn: s.conn, Slot: where, Err: foci.Errorf(foci.Unreachable, "the channel was replaced by another channel")})
		if s.doomed && !s.draining {
			m.open--
		}
		s.free()
	}
	m.incarnation = inc
	*s = slot{conn: conn, dialing: s.dialing, dialledAt: s.dialledAt, dialled: s.dialled, addr: addr, incarnation: inc, openedAt: now, wanted: s.wanted}
	m.open++
	m.failures = 0
	*m.addrs.Backoff(addr.Table) = path.Backoff{}
	m.silentBeats, m.unansweredBeats = 0, 0
	out = m.become(out, Up, nil)
	out = m.flushShare(out, where.Class)
	return m.dial(out, now), nil
}

// reset closes the channels to an earlier incarnation of the peer.
func (m *Machine) reset(out []Effect, now time.Duration) []Effect {
	why := foci.Errorf(foci.Unreachable, "the peer was restarted")
	if m.incarnation == 0 {
		return out
	}
	out = m.closeAll(out, why)
	if m.state == Up {
		m.lastErr = why
		out = m.suspect(out, now)
	}
	return out
}

// Lost records that a channel has closed. The channel is redialled at once, but a loss right after
// the handshake counts as a failed dial. After calling Lost, the shell passes the channel's
// unanswered requests to Move.
func (m *Machine) Lost(out []Effect, now time.Duration, conn Conn, why error) []Effect {
	where, s := m.find(conn)
	if s == nil || m.removed {
		return out
	}
	if m.Retired(conn) {
		m.forget(conn)
		return m.dial(m.expire(out, now), now)
	}
	out = m.drop(out, now, where, s, why)
	return m.dial(m.expire(out, now), now)
}

// drop removes a channel that is closed, or will be closed by an effect.
func (m *Machine) drop(out []Effect, now time.Duration, where Slot, s *slot, why error) []Effect {
	if !s.draining {
		m.open--
	}
	s.free()
	if s.wanted = true; now-s.openedAt < m.t.Steady {
		m.addrs.Failed(s.addr, now)
		m.failed(now, s.addr.Table, why)
	}
	m.lastErr = why
	if m.cfg.Linked && m.open > 0 {
		out = m.closeAll(out, foci.Errorf(foci.Unreachable, "another channel of the link was lost, and linked channels close together: %w", why))
		out = m.suspect(out, now)
		return m.failAll(out, m.unreachable(now))
	}
	if m.open == 0 && m.state == Up {
		out = m.suspect(out, now)
	}
	return out
}

// Draining records that the peer accepts no new requests on a channel and will
// close it. A peer that shuts down drains all its channels.
func (m *Machine) Draining(out []Effect, now time.Duration, conn Conn) []Effect {
	_, s := m.find(conn)
	if s == nil || s.draining || m.removed {
		return out
	}
	s.draining = true
	if m.open--; m.open == 0 && m.state == Up {
		m.lastErr = foci.Errorf(foci.Unreachable, "the peer is shutting down")
		m.failed(now, s.addr.Table, m.lastErr)
		out = m.down(out, now)
	}
	return m.dial(out, now)
}

// Doomed records that a channel accepts no requests because it has closed. The shell calls Lost
// later.
func (m *Machine) Doomed(conn Conn) {
	if _, s := m.find(conn); s != nil {
		s.doomed = true
	}
}

// closeAll closes every channel. It marks their slots as needing a channel, so new channels are dialled.
func (m *Machine) closeAll(out []Effect, why error) []Effect {
	m.each(func(where Slot, s *slot) {
		if s.conn != 0 {
			out = append(out, Effect{Do: Close, Conn: s.conn, Slot: where, Err: why})
			s.free()
			s.wanted = true
		}
	})
	for _, r := range m.retired {
		out = append(out, Effect{Do: Close, Conn: r.conn, Slot: r.where, Err: why})
	}
	m.open, m.retired = 0, nil
	return out
}
