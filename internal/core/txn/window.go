package txn

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/core/mutant"
)

// window is the send window for one class and peer. It applies backpressure by limiting the
// bytes of large payloads that the peer has not acknowledged. Further payloads queue at the
// sender, where they cost the peer nothing. The window shrinks when the peer reports overload:
// see progress.go.
type window struct {
	used    int64         // bytes of the requests that hold window space
	queue   []*pending    // requests that wait for room, oldest first
	cut     int64         // bytes by which the window is smaller than its full size
	shrinks uint8         // how often it has shrunk, modulo 256
	moved   time.Duration // when a request last made progress
}

// windowState records whether a request holds, or waits for, space in the window of its replica's node.
// The path to the node does not matter. Space is held for one attempt only, so that a stalled or
// refused request does not block requests to the node's other backends.
type windowState uint8

const (
	outsideWindow windowState = iota
	awaitsWindow
	inWindow
)

const (
	// LongPayload is the size in bytes above which a payload needs window space. Smaller
	// payloads never queue behind large ones.
	LongPayload = 64 << 10

	// farBehind is the queue depth, in windows, at which [Machine.Behind] reports true.
	farBehind = 2
)

func (m *Machine) windowOf(p *pending) *window {
	if p.delegated {
		return &m.peers[p.peer].delegated
	}
	return &m.peers[p.peer].windows[p.class]
}

// windowSize returns the size of a request's window while its peer reports no overload.
func (m *Machine) windowSize(p *pending) int64 {
	if m.peers[p.peer].id == m.cfg.Self && m.cfg.ExtraWindow != nil {
		return m.cfg.Window + m.cfg.ExtraWindow()
	}
	return m.cfg.Window
}

// fits reports whether a window has space for a request. An empty window accepts any size.
func (m *Machine) fits(w *window, p *pending) bool {
	return w.used == 0 || w.used+p.size <= m.windowSize(p)-w.cut
}

// keepsWindowSpace reports whether a request may keep the window space that it holds. A queued request may
// always keep it. A request that an overloaded peer refused may keep it only if it still fits the
// shrunken window.
func (m *Machine) keepsWindowSpace(p *pending) bool {
	if p.state != backingOff {
		return p.state == queued
	}
	w := m.windowOf(p)
	return w.used == p.size || w.used <= m.windowSize(p)-w.cut
}

// enterWindow reports whether a request may be sent now. If not, the request is queued, and only
// its deadline timer runs.
func (m *Machine) enterWindow(p *pending) bool {
	invariant.Check(p.window != awaitsWindow, "a request is not routed while it is queued")
	if p.size <= LongPayload || p.window == inWindow || mutant.On(mutant.NoSendWindow) {
		return true
	}
	w := m.windowOf(p)
	at := len(w.queue)
	for at > 0 && w.queue[at-1].seq > p.seq { // a request that is resent keeps its place
		at--
	}
	if at == 0 && m.fits(w, p) {
		w.give(p)
		return true
	}
	w.queue = slices.Insert(w.queue, at, p)
	p.window, p.state, p.cause = awaitsWindow, queued, foci.Busy
	m.schedule(p, p.deadline)
	return false
}

// leaveWindow releases a request's window space or queue position. Queued requests that fit get
// their space, and the next Tick sends them.
func (m *Machine) leaveWindow(p *pending) {
	if p.window == outsideWindow {
		return
	}
	w := m.windowOf(p)
	if p.window == inWindow {
		w.used -= p.size
	} else {
		w.remove(slices.Index(w.queue, p))
	}
	p.window = outsideWindow
	for len(w.queue) > 0 && m.fits(w, w.queue[0]) {
		next := w.queue[0]
		w.remove(0)
		w.give(next)
		next.moved = max(next.moved, w.moved)
		m.schedule(next, m.now)
	}
}

// give reserves room in the window for a request.
func (w *window) give(p *pending) {
	w.used += p.size
	p.window = inWindow
}

// remove deletes a request from the queue. It shifts the older entries, because there are
// usually none.
func (w *window) remove(at int) {
	copy(w.queue[1:], w.queue[:at])
	w.queue[0] = nil
	if w.queue = w.queue[1:]; len(w.queue) == 0 {
		w.queue = nil
	}
}

// Queued reports whether a request waits for its turn in a send window.
func (m *Machine) Queued(id ReplicaRequestID) bool {
	p := m.find(id)
	return p != nil && p.state == queued
}

// Behind reports whether a request is queued behind at least two windows of payload.
func (m *Machine) Behind(id ReplicaRequestID) bool {
	p := m.find(id)
	if p == nil || p.window != awaitsWindow {
		return false
	}
	before := int64(0)
	for _, older := range m.windowOf(p).queue {
		if older == p {
			break
		}
		if before += older.size; before >= farBehind*m.cfg.Window {
			return true
		}
	}
	return false
}
