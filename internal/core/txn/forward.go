package txn

import (
	"cmp"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/core/mutant"
)

// Forwarding sends a payload once instead of once for each replica. The steps are:
//
//  1. [Machine.SubmitShared] accepts the requests of one payload, and chooses one replica's node as
//     the forwarder.
//  2. The request to the forwarder's own replica is called the lead. The lead waits for the forwarder's send window as
//     usual. Its first attempt carries the body, a ticket and the number of copy requests.
//  3. At the same moment, the first attempt of each other request goes to the forwarder as a copy
//     request, with the ticket and no body. The forwarder adds the body, sends the request to the
//     target replica and returns that replica's response.
//  4. A copy request that fails or stalls falls back: its later attempts are routed like any other.
//
// The invariants are:
//
//  1. Only a first attempt carries a ticket, so a request is forwarded at most once.
//  2. A request finishes only with its own replica's response. The lead's result finishes no other
//     request.
//  3. Forwarding never fails a request that a direct attempt could complete. A fallback does not
//     count against the resend limit, and the forwarder's errors are never final.
//
// The file forwarder.go has the rules for choosing and avoiding forwarders, and speed.go has the
// rules that recognize a slow forwarder.

// PeerKind describes a node as a candidate for forwarding.
type PeerKind uint8

// The kinds of peers.
const (
	PlainPeer      PeerKind = iota // the node cannot forward, for example because its link is down
	ForwardingPeer                 // the node can forward
	LoopbackPeer                   // the node can forward, but sending to it uses no network link
	SelfPeer                       // the node is this process
)

// DefaultForwardSize is the default of [ForwardConfig.MinSize]. At this size, forwarding lowers the
// latency of a put over a client link of 1 Gbit/s or less, and adds little latency on a faster link. See
// BenchmarkForwardLatency in test/lab.
const DefaultForwardSize = 128 << 10

// ForwardConfig configures forwarding. Nothing is forwarded if Peer is nil.
type ForwardConfig struct {
	// Mode selects the payloads to forward. ForwardAlways forwards every payload that is not empty. ForwardAuto
	// forwards payloads of at least MinSize bytes, unless this process is one of the replicas. ForwardAuto never
	// chooses a LoopbackPeer as the forwarder.
	Mode    foci.Forwarding
	MinSize int // MinSize is in bytes. Zero selects DefaultForwardSize.
	// Peer describes a node. The machine calls Peer under the shell's lock, once for each replica of
	// a payload that may be forwarded.
	Peer func(foci.NodeID) PeerKind
	// Ticket returns a ticket that this process has not used. It is required if Peer is set.
	Ticket func() uint64
}

// upload is a payload that is sent once, through a forwarder.
type upload struct {
	lead      *pending   // lead is the forwarder's own request, or nil once its first attempt has ended.
	copies    []*pending // copies holds the copy requests that still rely on the forwarder.
	forwarder uint16
	patience  time.Duration // patience is how long a copy request waits without a sign of progress.
	sent      bool          // sent reports whether the lead and the copy requests were transmitted.
	sentAt    time.Duration // sentAt is when the lead was transmitted.
	copied    bool          // copied reports that a replica has acknowledged its copy.
	leftAt    time.Duration // leftAt is when the lead's first attempt ended.
	answered  bool          // answered reports that the forwarder has responded to the lead.
	stale     bool          // stale reports that the forwarder refused the lead because of the layout epoch.
	pace      pace
}

// routed is an accepted request with the router's result.
type routed struct {
	*pending
	path Path
	err  error
	kind PeerKind
}

// MayForward reports whether the mode allows a payload of the given size to be forwarded. If not, the
// caller can use Submit instead of SubmitShared.
func (m *Machine) MayForward(size int64) bool {
	switch f := &m.cfg.Forward; {
	case f.Peer == nil || f.Mode == foci.ForwardNever:
		return false
	case f.Mode == foci.ForwardAlways:
		return size > 0
	default:
		return size >= int64(f.MinSize)
	}
}

// SubmitShared is like Submit for mutations that carry the same payload to different replicas,
// nearest replica first. It sends the payload through a forwarder if there is a suitable one. A
// copy request falls back if it makes no progress for as long as the patience argument.
//
// SubmitShared stores the ID of each request in ids. A request that is not accepted gets the ID
// zero, and a Finish effect with the error that Submit would return.
func (m *Machine) SubmitShared(out []Effect, now time.Duration, requests []ReplicaRequest, ids []ReplicaRequestID, patience time.Duration) []Effect {
	m.advance(now)
	var buf [foci.MaxGroups]routed
	all := buf[:0]
	for i := range requests {
		r, err := m.receive(&requests[i])
		if ids[i] = 0; err != nil {
			out = append(out, Effect{Do: Finish, Class: requests[i].Class, Ref: requests[i].Ref, Outcome: Outcome{Err: err}})
			continue
		}
		ids[i] = r.id
		all = append(all, r)
	}
	if lead := m.chooseForwarder(all); lead != nil {
		m.beginUpload(lead, all, max(patience, minStall))
	}
	for _, r := range all {
		if !r.isCopy() {
			out = m.start(out, r)
		}
	}
	return out
}

// beginUpload turns the requests that the lead's node can forward into copy requests, which wait until
// the lead is sent.
func (m *Machine) beginUpload(lead *routed, all []routed, patience time.Duration) {
	u := &upload{lead: lead.pending, forwarder: m.index[lead.path.Peer], patience: patience}
	lead.upload = u
	for i := range all {
		if r := &all[i]; m.canCopy(lead, r) {
			to, _ := m.intern(r.path.Peer)
			r.upload, r.peer, r.state, r.cause = u, to, following, foci.Busy
			u.copies = append(u.copies, r.pending)
			m.assign(r.pending, u.forwarder)
			m.schedule(r.pending, m.now+patience)
		}
	}
}

// isCopy reports whether the request relies on a forwarder.
func (p *pending) isCopy() bool { return p.upload != nil && p.upload.lead != p }

// leads reports whether the request's next attempt, sent along the given path, carries an upload's body to the
// forwarder. The forwarder may have failed while the request was queued.
func (m *Machine) leads(p *pending, to, relay uint16) bool {
	u, f := p.upload, m.peers[p.upload.forwarder]
	return u.lead == p && p.attempt == 0 && to == u.forwarder && relay == noPeer && len(u.copies) > 0 && f.up && !f.asForwarder.active(m.now)
}

// sendUpload emits the lead's first attempt, followed by the copy requests.
func (m *Machine) sendUpload(out []Effect, u *upload, lead Effect) []Effect {
	lead.Ticket, lead.Copies = cmp.Or(m.cfg.Forward.Ticket(), 1), uint8(len(u.copies))
	out = append(out, lead)
	u.sent, u.sentAt = true, m.now
	m.beginPeriod(u, 0)
	for _, p := range u.copies {
		invariant.Check(p.attempt == 0 && p.state == following, "a copy request is a first attempt")
		p.attempt, p.state = 1, inFlight
		p.log.begin(m.now-p.submitted, p.peer, u.forwarder, false)
		p.log.entry(1).flags |= wasCopy
		m.stats.Transmitted++
		m.stats.Forwarded++
		m.schedule(p, m.now+u.patience)
		out = append(out, Effect{
			Do: Transmit, Class: p.class, Attempt: 1, Leg: p.id, Ref: p.ref,
			Peer: m.peers[p.peer].id, Relay: lead.Peer, Ticket: lead.Ticket,
		})
	}
	return out
}

// leaveUpload ends a request's part in its upload, if it has one. If a lead leaves before it was
// sent, its copy requests fall back.
func (m *Machine) leaveUpload(p *pending) {
	u := p.upload
	if u == nil {
		return
	}
	p.upload = nil
	if u.lead != p {
		u.copies = slices.DeleteFunc(u.copies, func(c *pending) bool { return c == p })
		p.moved = m.now // the wait for the forwarder does not count against the operation's timeout
		return
	}
	if u.lead, u.leftAt = nil, m.now; !u.sent {
		m.releaseCopies(u)
	}
}

// releaseCopies makes every copy request of an upload fall back. The next Tick sends the requests.
func (m *Machine) releaseCopies(u *upload) {
	for len(u.copies) > 0 {
		p := u.copies[0]
		m.leaveUpload(p)
		p.state, p.cause = queued, foci.Busy
		m.schedule(p, m.now)
	}
}

// extendCopies restarts the stall timers of an upload's copy requests.
func (m *Machine) extendCopies(u *upload) {
	for _, p := range u.copies {
		m.schedule(p, m.now+u.patience)
	}
}

// maxCopyWait limits, in multiples of the patience, how long a copy request relies on the forwarder after the lead's
// first attempt has ended. The limit is needed because a copy counts as making progress even while it only waits for a
// replica.
const maxCopyWait = 8

// copyAdvanced handles the forwarder's report that a copy is making progress.
func (m *Machine) copyAdvanced(p *pending) {
	u := p.upload
	due := m.now + u.patience
	if u.lead == nil { // leave at least half of the time for a fallback
		due = min(due, u.leftAt+min(maxCopyWait*u.patience, (p.deadline-u.leftAt)/2))
	}
	m.schedule(p, max(due, p.due))
}

// uploadAnswered handles a successful response to the first attempt of a lead or a copy request.
func (m *Machine) uploadAnswered(p *pending) {
	u := p.upload
	if p.isCopy() {
		m.peers[u.forwarder].forwarded(m.peers[p.peer].id, m.now)
		return
	}
	u.answered = true
	m.extendCopies(u)
}

// leadFailed handles the failure of a lead's first attempt. It reports whether the request must be resent without a
// ticket. That is the case if the node may have refused only to forward the record, and might still store it.
func (m *Machine) leadFailed(p *pending, d *Delivery) (resend bool) {
	u, kind := p.upload, d.kind()
	m.leaveUpload(p)
	resend = d.AttemptOutcome == Refused && mayBeForwarders(kind)
	if d.AttemptOutcome == Refused && kind != foci.Busy && !resend {
		// The replica has refused the record. Its node still serves the copy requests.
		u.answered, u.stale = true, kind == foci.StaleLayout
		m.extendCopies(u)
		return false
	}
	if d.AttemptOutcome == NotSent && !d.Moved || mutant.On(mutant.LostUploadUnsent) {
		for _, c := range u.copies {
			c.notApplied |= bit(1) // the forwarder has no body to copy
		}
	}
	m.avoidForwarder(u, afterRefusal)
	m.releaseCopies(u)
	return resend
}

// copyFailed handles the failure of a copy request. It reports whether the request must fall back
// at once. Otherwise the failure is the replica's own response, and has its usual meaning.
func (m *Machine) copyFailed(p *pending, d *Delivery) (resend bool) {
	u, kind := p.upload, d.kind()
	m.leaveUpload(p)
	switch {
	case d.AttemptOutcome == Refused && !d.Relayed && !mayBeForwarders(kind):
		return false
	case u.stale:
	case d.Relayed && kind == foci.Busy && !u.answered, !d.Relayed && d.AttemptOutcome != Refused:
		m.avoidForwarder(u, afterRefusal)
	case d.Relayed && u.answered && kind != foci.NoRoute: // for example, the forwarder had no memory left for the replica
		m.avoidStraggler(u, p, afterRefusal)
	default:
		m.avoidPair(u, p, afterRefusal)
	}
	return true
}

// mayBeForwarders reports whether the forwarder may have caused a refusal. For example, the
// forwarder may have damaged the body, or the replica may not trust the forwarder.
func mayBeForwarders(k foci.Kind) bool {
	switch k {
	case foci.Protocol, foci.Invalid, foci.Denied, foci.Corrupt, foci.Internal, foci.Canceled:
		return true
	}
	return false
}

// copyTimedOut handles the timer of a copy request. A request whose lead is queued keeps waiting while the forwarder's
// send window makes progress. Any other request falls back.
func (m *Machine) copyTimedOut(out []Effect, p *pending) []Effect {
	u := p.upload
	switch {
	case !u.sent:
		if m.now-m.windowOf(u.lead).moved < u.patience && !m.peers[u.forwarder].asForwarder.active(m.now) {
			m.schedule(p, m.now+u.patience)
			return out
		}
	case !u.answered:
		m.stats.Stalls++
		m.peers[u.forwarder].silent = true
		m.avoidForwarder(u, afterSilence)
	default:
		m.stats.Stalls++
		m.peers[p.peer].silent = true
		m.avoidStraggler(u, p, afterSilence)
	}
	m.leaveUpload(p)
	return m.send(out, p, true)
}

// AwaitsForwarder reports whether a request relies on a forwarder, and may therefore fall back.
func (m *Machine) AwaitsForwarder(id ReplicaRequestID) bool {
	p := m.find(id)
	return p != nil && p.isCopy()
}

// Trail reports whether a request is allowed to continue after its caller has the result. If so, the request's payload
// counts as trailing until the request finishes. Trail refuses only a copy request whose replica already has two send
// windows of trailing payload. Copy requests use no send window, so without this limit one slow replica could hold all
// of the client's payload memory.
func (m *Machine) Trail(id ReplicaRequestID) bool {
	p := m.find(id)
	if p == nil || !p.isCopy() || p.trailsAt != noPeer {
		return true
	}
	target := m.peers[p.peer]
	if target.trailing >= farBehind*m.cfg.Window {
		return false
	}
	target.trailing += p.size
	p.trailsAt = p.peer
	return true
}
