package txn

import (
	"cmp"
	"slices"
	"time"

	"github.com/foci-store/foci"
)

// noPeer is the index in peers of the list of requests without a path.
const noPeer = 0

const (
	maxPeers  = 1<<16 - 1
	idlePeers = 64 // unreachable peers that may be remembered while the machine is idle
)

// peer is the first hop of the path of some requests: either a replica's node or a relay.
type peer struct {
	id       foci.NodeID
	up       bool
	requests *pending // list of the requests whose path starts at this peer
	// prober is the one waiting request that calls the router again after a delay. The other
	// requests stay parked until the prober finds a path.
	prober *pending

	windows [foci.NumClasses]window // send windows, by class
	// delegated is the send window of the delegated requests.
	delegated window
	// trailing is the size of the payloads whose copy requests to this peer are still running although their callers
	// have their results. See [Machine.Trail].
	trailing int64
	forwarding
}

// intern returns a node's index in peers, adding the node if needed. It returns false if the
// machine already has the maximum number of peers.
func (m *Machine) intern(id foci.NodeID) (uint16, bool) {
	if at, ok := m.index[id]; ok {
		return at, true
	}
	if len(m.peers) > maxPeers {
		return noPeer, false
	}
	at := uint16(len(m.peers))
	m.peers = append(m.peers, &peer{id: id})
	m.index[id] = at
	m.down++
	return at, true
}

// forgetPeers drops the peers that are not up, if there are more than idlePeers of them. No request
// may be pending, because requests refer to peers by index.
func (m *Machine) forgetPeers() {
	if m.down <= idlePeers {
		return
	}
	kept := m.peers[:1]
	for _, q := range m.peers[1:] {
		if q.up {
			kept = append(kept, q)
		}
	}
	clear(m.peers[len(kept):])
	m.peers, m.down = kept, 0
	clear(m.index)
	for at, q := range m.peers {
		m.index[q.id] = uint16(at)
	}
}

// assign moves a request to the list of the first node of its path.
func (m *Machine) assign(p *pending, first uint16) {
	if p.first == first && (p.prev != nil || m.peers[first].requests == p) {
		return
	}
	m.unlink(p)
	p.first = first
	head := m.peers[first].requests
	p.next = head
	if head != nil {
		head.prev = p
	}
	m.peers[first].requests = p
}

func (m *Machine) unlink(p *pending) {
	if p.prev != nil {
		p.prev.next = p.next
	} else if m.peers[p.first].requests == p {
		m.peers[p.first].requests = p.next
	}
	if p.next != nil {
		p.next.prev = p.prev
	}
	p.prev, p.next = nil, nil
	m.replaceProber(p)
}

// becomesProber reports whether a request is, or now becomes, the prober of the peer that it waits
// for. The prober is the one waiting request that periodically looks for another path.
func (m *Machine) becomesProber(p *pending, at uint16) bool {
	q := m.peers[at]
	if s := q.prober; s == nil || s == p || s.state != backingOff {
		q.prober = p
	}
	return q.prober == p
}

// replaceProber makes another waiting request look for a path when the current prober (see
// peer.prober) finishes or finds a path.
func (m *Machine) replaceProber(p *pending) {
	q := m.peers[p.first]
	if q.prober != p {
		return
	}
	q.prober = nil
	if next := q.requests; next != nil && next.state == parked {
		q.prober = next
		m.retryLater(nil, next, 0)
	}
}

// inOrder returns a copy of the requests in a list for which the include function returns true, in
// submission order. The copy is needed because handling a request changes the lists.
func (m *Machine) inOrder(from *pending, include func(*pending) bool) []*pending {
	requests := m.scratch[:0]
	for p := from; p != nil; p = p.next {
		if include(p) {
			requests = append(requests, p)
		}
	}
	sortBySubmission(requests)
	m.scratch = requests
	return requests
}

func sortBySubmission(requests []*pending) {
	slices.SortFunc(requests, func(a, b *pending) int { return cmp.Compare(a.seq, b.seq) })
}

// PeerUp reports that a peer is reachable. All requests that wait for the peer are sent at once, in
// the order of submission.
func (m *Machine) PeerUp(out []Effect, now time.Duration, node foci.NodeID) []Effect {
	m.advance(now)
	at, ok := m.intern(node)
	if !ok || at == noPeer {
		return out
	}
	q := m.peers[at]
	if !q.up {
		q.up, q.forwarding = true, forwarding{} // the peer may have restarted
		m.down--
	}
	for _, p := range m.inOrder(q.requests, (*pending).lacksPath) {
		m.stats.Unparked++
		out = m.send(out, p, false)
	}
	return out
}

// PeerDown reports that no channel to a peer is left. Its requests are routed again: they take another path, or wait
// for the peer. Neither case counts against the resend limit.
func (m *Machine) PeerDown(out []Effect, now time.Duration, node foci.NodeID) []Effect {
	m.advance(now)
	at, ok := m.index[node]
	if !ok || !m.peers[at].up {
		return out
	}
	q := m.peers[at]
	q.up = false
	m.down++
	for _, p := range m.inOrder(q.requests, func(*pending) bool { return true }) {
		if p.waiting() {
			p.log.end(p.attempt, foci.Unreachable)
		}
		p.cause = foci.Unreachable
		m.leaveWindow(p)
		out = m.send(out, p, false)
	}
	return out
}

// RouteChanged reports that the router may return other paths. Requests that wait for a path
// are routed again.
func (m *Machine) RouteChanged(out []Effect, now time.Duration) []Effect {
	m.advance(now)
	requests := m.scratch[:0]
	for _, p := range m.timers {
		if p.lacksPath() {
			requests = append(requests, p)
		}
	}
	sortBySubmission(requests)
	m.scratch = requests
	for _, p := range requests {
		out = m.send(out, p, false)
	}
	return out
}
