package txn

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/backoff"
)

// These constants are the initial and maximum backoffs of a forwarder, in units of half of
// [Config.Stall]. A refusal costs only one round trip, so its backoff is short. A forwarder that does
// not respond costs a whole stall time, so its backoff is longer.
const (
	afterRefusal      = 1
	afterSilence      = 8
	maxForwardBackoff = 128
)

// forwardBackoff is a period in which a forwarder is not used. Each period is twice as long as the
// previous one, until a copy succeeds.
type forwardBackoff struct {
	until  time.Duration
	length time.Duration
}

func (b forwardBackoff) active(now time.Duration) bool { return now < b.until }

// forwarding is the part of a peer's state that decides whether the peer is chosen as a forwarder.
type forwarding struct {
	asForwarder forwardBackoff
	toTarget    map[foci.NodeID]forwardBackoff // toTarget holds the nodes to which the peer failed to copy.
	silent      bool                           // silent reports that a payload to the peer has stalled, and that the peer has acknowledged no payload since.
	lagsUntil   time.Duration                  // lagsUntil is the time until which the peer counts as slow, because a copy to it lagged.
	uploaded    int64                          // uploaded is the peer's part of Machine.uploaded.
	received    speed                          // received describes the last long payload that this process sent to the peer.
	copied      speed                          // copied describes the first copy of the last long payload that the peer forwarded.
}

// forwarded records that the peer has copied a payload to the target.
func (f *forwarding) forwarded(target foci.NodeID, now time.Duration) {
	delete(f.toTarget, target)
	if !f.asForwarder.active(now) {
		f.asForwarder = forwardBackoff{}
	}
}

// nextBackoff returns the backoff that follows b. The failures of requests that were in flight
// together count once.
func (m *Machine) nextBackoff(b forwardBackoff, first time.Duration) forwardBackoff {
	unit := m.cfg.Stall / 2
	if b.active(m.now) && b.length >= first*unit {
		return b
	}
	length := backoff.Policy{First: first * unit, Max: maxForwardBackoff * unit}.Next(b.length)
	return forwardBackoff{until: m.now + length, length: length}
}

// avoidForwarder starts a backoff in which the upload's forwarder gets no uploads.
func (m *Machine) avoidForwarder(u *upload, first time.Duration) {
	f := m.peers[u.forwarder]
	f.asForwarder = m.nextBackoff(f.asForwarder, first)
}

// avoidPair starts a backoff in which the upload's forwarder gets no copy requests for the node of p.
func (m *Machine) avoidPair(u *upload, p *pending, first time.Duration) {
	f, target := m.peers[u.forwarder], m.peers[p.peer].id
	if f.toTarget == nil || len(f.toTarget) >= foci.MaxNodes {
		f.toTarget = map[foci.NodeID]forwardBackoff{}
	}
	f.toTarget[target] = m.nextBackoff(f.toTarget[target], first)
}

// avoidStraggler is like avoidPair for a target that has fallen behind the forwarder, and also marks the target as
// slow. During the backoff, the forwarder is not allowed to copy to the target, but the target is still allowed to copy
// to all replicas. Unless it is marked as slow, the target would therefore become the preferred forwarder.
func (m *Machine) avoidStraggler(u *upload, p *pending, first time.Duration) {
	m.avoidPair(u, p, first)
	q := m.peers[p.peer]
	q.lagsUntil = max(q.lagsUntil, m.peers[u.forwarder].toTarget[q.id].until)
}

// chooseForwarder returns the request that leads the upload, or nil if the payload is sent to each replica. It ranks
// the nodes by these criteria, in order of importance: not silent, not slow, able to serve the most replicas, room in
// the send window, and nearest. The caller's order of equally near replicas depends on the object, which spreads the
// work.
func (m *Machine) chooseForwarder(all []routed) (lead *routed) {
	if len(all) < 2 || len(all) > foci.MaxGroups || !m.MayForward(all[0].size) {
		return nil
	}
	for i := range all {
		if r := &all[i]; r.err == nil {
			r.kind = m.cfg.Forward.Peer(r.path.Peer)
			if r.kind == SelfPeer && m.cfg.Forward.Mode == foci.ForwardAuto {
				return nil
			}
		}
	}
	best := 0
	for i := range all {
		if score := m.forwarderScore(&all[i], all); score > best {
			lead, best = &all[i], score
		}
	}
	return lead
}

// forwarderScore ranks a request's node as the forwarder. Zero means that the node is unsuitable.
func (m *Machine) forwarderScore(r *routed, all []routed) (score int) {
	f := m.candidate(r)
	if f == nil {
		return 0
	}
	for i := range all {
		if m.canCopy(r, &all[i]) {
			score += 2
		}
	}
	if score == 0 {
		return 0
	}
	if w := &f.windows[r.class]; len(w.queue) == 0 && m.fits(w, r.pending) {
		score++
	}
	if m.now >= f.lagsUntil && !m.outpaced(f, all) {
		score += 2 * foci.MaxGroups
	}
	if !f.silent {
		score += 4 * foci.MaxGroups
	}
	return score
}

// candidate returns a request's node if the node can be the forwarder now, and nil otherwise.
func (m *Machine) candidate(r *routed) *peer {
	able := r.kind == ForwardingPeer || r.kind == LoopbackPeer && m.cfg.Forward.Mode == foci.ForwardAlways
	f := m.peers[m.index[r.path.Peer]]
	if !able || !r.path.Relay.IsZero() || !f.up || f.asForwarder.active(m.now) {
		return nil
	}
	return f
}

// canCopy reports whether the lead's node may forward the request r. A replica that this process cannot reach is
// probably down, so its request is parked as usual. A second replica on the forwarder's node gets its own body, because
// its errors could not be told apart from the forwarder's errors.
func (m *Machine) canCopy(lead, r *routed) bool {
	if r.err != nil || r.kind == SelfPeer || r.path.Peer.IsZero() || r.path.Peer == lead.path.Peer || len(m.peers) > maxPeers-foci.MaxGroups {
		return false
	}
	return m.peers[m.index[r.path.first()]].up && !m.peers[m.index[lead.path.Peer]].toTarget[r.path.Peer].active(m.now)
}
