package txn

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	// maxSetbacks is how many attempts of a request may fail before its progress stops counting.
	// Without this bound a body that is sent and refused over and over would never time out.
	maxSetbacks = 4

	// regrowth sets how fast a shrunken window recovers. Each acknowledged payload adds its size divided by regrowth.
	regrowth = 8
)

// Advanced reports that the replica has received more bytes of a request's long payload. This also
// counts as progress for the requests that are queued behind that request.
func (m *Machine) Advanced(now time.Duration, id ReplicaRequestID) {
	m.advance(now)
	if p := m.find(id); p != nil && p.setbacks <= maxSetbacks {
		p.moved, p.advanced = m.now, true
		m.windowOf(p).moved = m.now
	}
}

// LastProgress returns when a request with a long payload last made progress, or 0 if it has made
// none. A request makes progress when the replica receives its bytes. While the request waits for
// its turn at a reachable peer, the progress of other requests in its window counts too.
func (m *Machine) LastProgress(id ReplicaRequestID) time.Duration {
	p := m.find(id)
	if p == nil {
		return 0
	}
	if p.isCopy() {
		return m.now // a copy request has its own timer, and needs the full timeout if it falls back
	}
	waits := p.state == queued || p.state == backingOff && p.cause == foci.Busy
	if waits && p.setbacks <= maxSetbacks {
		return max(p.moved, m.windowOf(p).moved)
	}
	return p.moved
}

// acknowledged records that the replica has stored the payload of a request.
func (m *Machine) acknowledged(p *pending) {
	if p.size > LongPayload {
		w := m.windowOf(p)
		w.moved, w.cut = m.now, max(0, w.cut-p.size/regrowth)
	}
}

// setBack records a failed attempt. An attempt does not count as failed if an overloaded peer
// refused it before receiving any bytes. A refusal because of a full queue never counts as a
// failure. The peer refuses such a request based on its header, although the first bytes of the
// body may have been transferred by the time the refusal arrives.
func (p *pending) setBack(overload wire.Overload) {
	if overload == 0 || overload != wire.QueueFull && p.advanced {
		p.setbacks = min(p.setbacks+1, maxSetbacks+1)
	}
	p.advanced = false
}

// overloaded halves the send window after an overloaded peer has refused a request. If several
// requests that were in flight together are refused, the window is halved only once.
func (m *Machine) overloaded(p *pending, overload wire.Overload) {
	w := m.windowOf(p)
	if p.shrinks == w.shrinks {
		w.shrinks++
		w.cut = m.windowSize(p) - min(m.windowSize(p)-w.cut, w.used)/2
	}
	if overload == wire.QueueFull { // the peer is storing the bodies of other senders
		p.moved, w.moved = m.now, m.now
	}
}
