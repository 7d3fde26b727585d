package simmesh

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/link"
)

// check checks the invariants of a link after each event.
func (l *Link) check() {
	if l.dead {
		return
	}
	usable := 0
	inc := foci.Incarnation(0)
	for i, c := range l.conns {
		if c.lossReported || !c.open || l.m.Retired(c.id) {
			continue
		}
		for _, o := range l.conns[:i] {
			if o.slot == c.slot && !o.lossReported && o.open && !l.m.Retired(o.id) {
				l.violate("process %d: channels %d and %d occupy the same slot", l.p.At, o.id, c.id)
			}
		}
		if !c.closed {
			if inc != 0 && inc != c.inc {
				l.violate("process %d has open channels to both incarnations %d and %d of peer %d", l.p.At, inc, c.inc, l.to.At)
			}
			inc = c.inc
		}
		usable += count(c.usable())
	}
	if up := l.m.State() == link.Up; up != (usable > 0) || l.state != l.m.State() {
		l.violate("process %d: peer %d is %v (last reported as %v), but has %d usable channels", l.p.At, l.to.At, l.m.State(), l.state, usable)
	}
	if l.state == link.Suspect && l.Now-l.since > suspectTimeout {
		l.violate("process %d: peer %d has been suspect for %v, longer than the timeout", l.p.At, l.to.At, l.Now-l.since)
	}
}

// checkSilence checks that a silent peer is suspected in time.
func (l *Link) checkSilence() {
	if l.state != link.Up || l.Now-l.lastReceived <= maxSilence {
		return
	}
	for _, c := range l.conns {
		if c.pingPending && !c.lossReported {
			l.violate("process %d: peer %d has been silent since %v, but is still considered up", l.p.At, l.to.At, l.lastReceived)
		}
	}
}

// Verify checks all links. Call it at least [Settle] after the last fault. It also stops the
// pings, because nothing else will break, and closes broken idle connections as TCP keepalive
// would.
func (m *Mesh) Verify() *Broken {
	for _, q := range m.probes {
		if q.ended == 0 && !q.l.dead {
			m.violate("request %d (class %v, sent %d times, executed %d times, got %d of %d) has not ended; its channel: %v", q.number, q.Class, q.sent, q.executed, q.got, q.responseFragments, q.on)
		}
	}
	for _, p := range m.procs {
		for _, l := range p.links {
			if l.state != link.Up {
				m.violate("process %d: peer %d is %v: %v", p.At, l.to.At, l.state, l.m.LastErr())
			}
			l.verifySlots()
			for _, c := range slices.Clone(l.conns) {
				if c.broken {
					c.close(errReset)
				}
			}
		}
	}
	m.pingsStopped = true
	return m.Err
}

// VerifyIdle checks that no request is still pending after all callers have finished.
func (m *Mesh) VerifyIdle() *Broken {
	for _, p := range m.procs {
		for _, l := range p.links {
			if n := l.m.Waiting(); n > 0 {
				m.violate("process %d: %d requests wait for peer %d", p.At, n, l.to.At)
			}
		}
	}
	return m.Err
}

// verifySlots checks that all channels that a link keeps open are open.
func (l *Link) verifySlots() {
	for c := range foci.NumClasses {
		if c > foci.State && !l.Eager {
			continue
		}
		n := channelsPerClass[c]
		if c == foci.Ping {
			n = len(l.tables)
		}
		for i := range n {
			if s := (link.Slot{Class: c, Index: i}); l.m.Open(s) == 0 {
				l.violate("process %d: channel %v %d to peer %d is %s", l.p.At, c, i, l.to.At, l.m.SlotState(s))
			}
		}
		if t, _ := l.m.Table(c, l.Now); c != foci.Ping && l.prefers[c].Rank(t) > 0 {
			l.violate("process %d: class %v has not returned to the preferred route tables %v for peer %d, and uses table %d", l.p.At, c, l.prefers[c][0], l.to.At, t)
		}
	}
}
