package txn

import "time"

// This file has the rules that recognize a slow forwarder. A low speed alone proves nothing, because
// the client's own link may be the limit. The rules therefore compare nodes with each other.

const (
	// slowFactor is how many times faster another replica must have been for a forwarder to count
	// as slow. A fallback sends the payload to each replica, so the factor exceeds the usual number
	// of replicas.
	slowFactor = 6
	// rateLifetime is how long a peer's measured speed is trusted.
	rateLifetime = time.Minute
	// slowPenalty is how long a slow forwarder is avoided, in multiples of the time that its payload took. A node that
	// was slow only once is therefore soon used again.
	slowPenalty = 16
)

// speed is the measurement of one acknowledged payload. The zero value is no measurement.
type speed struct {
	rate         float64 // rate is in bytes per second.
	began, ended time.Duration
}

func speedOf(size int64, began, ended time.Duration) speed {
	if ended <= began {
		return speed{}
	}
	return speed{rate: float64(size) / (ended - began).Seconds(), began: began, ended: ended}
}

func (s speed) recent(now time.Duration) bool { return s.rate > 0 && now-s.ended < rateLifetime }

// slowest returns the slower of the peer's recent measurements, or the zero value if it has none.
func (f *forwarding) slowest(now time.Duration) speed {
	switch {
	case f.copied.recent(now) && (!f.received.recent(now) || f.copied.rate < f.received.rate):
		return f.copied
	case f.received.recent(now):
		return f.received
	}
	return speed{}
}

// outpaced reports whether a payload should go through another replica because the last payload of the node f was slow.
// The other replica must have been much faster. After a very slow payload, a replica without a measurement is tried as
// the forwarder for one payload. Changing the forwarder costs no bytes.
func (m *Machine) outpaced(f *peer, all []routed) bool {
	own := f.slowest(m.now)
	took := own.ended - own.began
	if took < m.cfg.Stall/8 || m.now-own.ended >= slowPenalty*took {
		return false
	}
	for i := range all {
		q := m.candidate(&all[i])
		if q == nil || q.silent {
			continue
		}
		rate := q.slowest(m.now).rate
		if rate > slowFactor*own.rate || rate == 0 && took >= m.cfg.Stall/2 && q.windows[all[i].class].used == 0 {
			return true
		}
	}
	return false
}

// pace is the start of the period over which the speed of an upload is measured.
type pace struct {
	since     time.Duration
	own       int64 // own is the number of bytes that the lead had sent.
	forwarder int64 // forwarder is the number of bytes that all payloads had sent to the forwarder.
	total     int64 // total is the value of Machine.uploaded.
}

// beginPeriod starts a new period for an upload whose lead has sent the given number of bytes.
func (m *Machine) beginPeriod(u *upload, sent int64) {
	u.pace = pace{since: m.now, own: sent, forwarder: m.peers[u.forwarder].uploaded, total: m.uploaded}
}

// countUploaded counts bytes of a request's long payload that were sent.
func (m *Machine) countUploaded(p *pending, bytes int64) {
	m.uploaded += bytes
	m.peers[p.peer].uploaded += bytes
}

// Uploaded reports that an attempt has sent more bytes of its long payload, and has sent total
// bytes so far. If the attempt is the body of an upload and its forwarder is slow, the copy
// requests fall back.
func (m *Machine) Uploaded(now time.Duration, id ReplicaRequestID, more, total int64) {
	m.advance(now)
	p := m.find(id)
	if p == nil {
		return
	}
	m.countUploaded(p, more)
	u := p.upload
	if u == nil || p.isCopy() || len(u.copies) == 0 || total >= p.size {
		return
	}
	period := 2 * u.patience
	if p.deadline-m.now < 3*period { // a decision may take two periods, and must leave time for a fallback
		period = u.patience
	}
	if m.now-u.pace.since < period {
		return
	}
	if m.isSlow(u, total) {
		m.avoidForwarder(u, afterSilence)
		m.releaseCopies(u)
	}
	m.beginPeriod(u, total)
}

// isSlow reports whether an upload that is making progress should fall back. There are three cases:
//
//  1. The upload is going to miss its deadline. While more than half of its time remains, the estimate uses the total
//     upload rate of this process, because the other payloads may finish and free the link.
//  2. The total upload rate of this process is much lower than the rate of a recent payload to another
//     replica.
//  3. A payload to another replica was much faster than the uploads to the forwarder. That payload must have begun
//     after the upload and ended in this period. The margin is twice as large as in case 2, because connections that
//     compete for a link get unequal shares.
func (m *Machine) isSlow(u *upload, sent int64) bool {
	period, left := (m.now - u.pace.since).Seconds(), u.lead.deadline-m.now
	totalRate := float64(m.uploaded-u.pace.total) / period
	forwarderRate := float64(m.peers[u.forwarder].uploaded-u.pace.forwarder) / period
	rest := float64(u.lead.size - sent)
	expected := totalRate
	if left < m.now-u.lead.submitted {
		expected = float64(sent-u.pace.own) / period
	}
	if u.pace.own > 0 && expected*left.Seconds() < rest {
		return true
	}
	for _, p := range u.copies {
		other := m.peers[p.peer].received
		passed := other.began >= u.sentAt && other.ended > u.pace.since
		rate := other.rate * rest / float64(u.lead.size) // a fallback starts again at the first byte
		if other.recent(m.now) && rate > slowFactor*totalRate || passed && rate > 2*slowFactor*forwarderRate {
			return true
		}
	}
	return false
}

// measure records the acknowledgement of a mutation's attempt for the choice of forwarders.
func (m *Machine) measure(p *pending, attempt uint32) {
	q := m.peers[p.peer]
	q.silent = false
	if p.size <= LongPayload {
		return
	}
	if u := p.upload; p.isCopy() && !u.copied { // only the first copy measures the forwarder; later copies measure their targets
		u.copied, m.peers[u.forwarder].copied = true, speedOf(p.size, u.sentAt, m.now)
	}
	e := p.log.entry(attempt)
	if e == nil || e.flags&wasCopy != 0 {
		return
	}
	m.countUploaded(p, p.size) // the bytes may be counted twice, which only makes a fallback less likely
	// A resend may be acknowledged before its body is sent, so only a first attempt shows the speed.
	if attempt == 1 && e.relay == noPeer {
		q.received = speedOf(p.size, p.submitted+time.Duration(e.at)*time.Millisecond, m.now)
	}
}
