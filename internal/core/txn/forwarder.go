package txn

import (
	"time"

	"github.com/foci-store/foci"
)

// The first backoff of a forwarder, and the longest, in halves of [Config.Stall]. A refusal costs
// one round trip, so the forwarder is soon tried again. Silence costs a whole stall time.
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
	silent      bool                           // silent reports that a payload stalled, and none was acknowledged since.
	rate        float64                        // rate is the speed of the last long payload sent to the peer, in bytes per second.
	rateAt      time.Duration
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
	length := min(max(2*b.length, first*unit), maxForwardBackoff*unit)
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

// chooseForwarder returns the request that leads the upload, or nil if the payload is sent to each
// replica. In order of importance, it prefers a node that is not silent, that can serve the most
// replicas, that has room in its send window, and that is nearest. The caller's order of equally
// near replicas depends on the object, which spreads the work.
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
	able := r.kind == ForwardingPeer || r.kind == LoopbackPeer && m.cfg.Forward.Mode == foci.ForwardAlways
	f := m.peers[m.index[r.path.Peer]]
	if !able || !r.path.Relay.IsZero() || !f.up || f.asForwarder.active(m.now) {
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
	if !f.silent {
		score += 2 * foci.MaxGroups
	}
	return score
}

// canCopy reports whether the lead's node may forward the request r. A replica that this process
// cannot reach is probably down, so its request is parked as usual. A second replica on the
// forwarder's node gets its own body, because its errors would look like the forwarder's.
func (m *Machine) canCopy(lead, r *routed) bool {
	if r.err != nil || r.kind == SelfPeer || r.path.Peer.IsZero() || r.path.Peer == lead.path.Peer || len(m.peers) > maxPeers-foci.MaxGroups {
		return false
	}
	return m.peers[m.index[r.path.first()]].up && !m.peers[m.index[lead.path.Peer]].toTarget[r.path.Peer].active(m.now)
}

// pace is the start of the period over which the speed of an upload is measured.
type pace struct {
	since time.Duration
	own   int64 // own is the number of bytes that the lead had sent.
	total int64 // total is the value of Machine.uploaded.
}

const (
	// slowFactor is how many times faster another replica must have been for a forwarder to count
	// as slow. It exceeds the usual number of replicas, by which a fallback multiplies the bytes.
	slowFactor = 6
	// rateLifetime is how long a peer's measured speed is trusted.
	rateLifetime = time.Minute
)

// Uploaded reports that an attempt has sent more bytes of its long payload, and has sent total
// bytes so far. If the attempt is the body of an upload and its forwarder is slow, the copy
// requests fall back.
func (m *Machine) Uploaded(now time.Duration, id ReplicaRequestID, more, total int64) {
	m.advance(now)
	m.uploaded += max(more, 0)
	p := m.find(id)
	if p == nil || p.upload == nil || p.isCopy() {
		return
	}
	u := p.upload
	if len(u.copies) == 0 || total >= p.size || m.now-u.pace.since < 2*u.patience {
		return
	}
	if m.isSlow(u, total) {
		m.avoidForwarder(u, afterSilence)
		m.releaseCopies(u)
	}
	u.pace = pace{since: m.now, own: total, total: m.uploaded}
}

// isSlow reports whether an upload that is making progress should fall back.
//
// A low speed alone proves nothing: if the client's own link is the limit, a fallback makes the
// write slower still. The forwarder is slow if all payloads of this process together move much more
// slowly than one recent payload to another replica did. An upload that is going to miss its
// deadline also falls back. In the first half of its time, the upload is assumed to get the whole
// bandwidth when the other payloads have ended.
func (m *Machine) isSlow(u *upload, sent int64) bool {
	period, left := (m.now - u.pace.since).Seconds(), u.lead.deadline-m.now
	totalRate := float64(m.uploaded-u.pace.total) / period
	expected := totalRate
	if left < m.now-u.lead.submitted {
		expected = float64(sent-u.pace.own) / period
	}
	if u.pace.own > 0 && expected*left.Seconds() < float64(u.lead.size-sent) {
		return true
	}
	for _, p := range u.copies {
		if q := m.peers[p.peer]; m.now-q.rateAt < rateLifetime && q.rate > slowFactor*totalRate {
			return true
		}
	}
	return false
}

// measure records the acknowledgement of a mutation's attempt for the choice of forwarders.
func (m *Machine) measure(p *pending, attempt uint32) {
	q := m.peers[p.peer]
	q.silent = false
	e := p.log.entry(attempt)
	if p.size <= longPayload || e == nil || e.flags&wasCopy != 0 {
		return
	}
	m.uploaded += p.size // the bytes may be counted twice, which only makes a fallback less likely
	// A resend may be acknowledged before its body is sent, so only a first attempt shows the speed.
	if took := m.now - p.submitted - time.Duration(e.at)*time.Millisecond; attempt == 1 && e.relay == noPeer && took > 0 {
		q.rate, q.rateAt = float64(p.size)/took.Seconds(), m.now
	}
}
