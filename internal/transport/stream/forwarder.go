package stream

import (
	"bytes"
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/latency"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/frame"
)

// forwarder sends the bodies of incoming requests on to other nodes, so that a client uploads each body
// once. A body is handled in these steps:
//
//  1. The handler marks the request with [Incoming.Distribute], and collects its body as usual.
//  2. The client sends one copy request for each target, which the handler passes to [Incoming.Copy].
//     A copy request may arrive before the body's request, after it, or never.
//  3. Once the body is admitted, each copy reads it from the collecting buffer while that buffer fills.
//  4. When the body's own request is answered, the buffer is retained for the unfinished copies.
//
// Invariants:
//
//  1. Neither the upload nor a copy ever waits for another copy, because the buffer holds the whole body.
//  2. A copy starts only after this node's admission queue has admitted the body. Once a target has admitted the copy,
//     the target therefore waits only for the client's upload, and never for memory at this node.
//  3. The buffer is charged to the requester at all times: first as the request's memory, and then
//     as a [share.RetainedBody]. Every ticket and every copy request also takes one of the
//     requester's slots.
//  4. The reply to a copy request is the target's reply or an error. The forwarder never acknowledges a write itself.
type forwarder struct {
	shares *Shares

	mu      sync.Mutex  // guards slots, uploads and their fields; taken before Shares.mu
	slots   *share.Pool // slots limits the number of tickets and copy requests.
	uploads map[uploadKey]*upload

	uploadsBegun                 atomic.Int64
	copiesNow                    atomic.Int64
	copiesDone, copiesNotSent    atomic.Int64
	copiesFailed, forwardedBytes atomic.Int64
}

const (
	// uploadTimeout is how long a copy request waits for its upload to begin. On a slow link, the header of
	// an upload waits behind other long messages.
	uploadTimeout = 10 * time.Second

	// copyTimeout is how long the forwarder waits for missing copy requests after it has responded to
	// the upload.
	copyTimeout = 2 * time.Second
)

// uploadKey identifies an upload. A ticket is valid only for the principal and the process that chose it.
type uploadKey struct {
	who         share.Who
	node        foci.NodeID
	incarnation foci.Incarnation
	ticket      uint64
}

// upload is the state of one ticket.
type upload struct {
	key      uploadKey
	since    time.Duration // since is when the ticket was first seen, or when its request was answered.
	slot     *share.Part   // slot is the requester's share of forwarder.slots.
	body     *Body         // body is nil before the body's request has arrived, and after the buffer was released.
	expected int           // expected is the number of copy requests that were announced, or 0 before the body's request has arrived.
	claimed  int           // claimed is the number of copy requests that have arrived.
	complete int           // complete counts the replicas that have the whole body or were sent all of it.

	// copies lists the copies that still need the body. The slice is replaced and never modified, so a
	// reader may use it after releasing the lock.
	copies []*bodyCopy

	admitted bool  // admitted reports whether the copies may start.
	answered bool  // answered reports whether the body's own request has its response.
	overdue  bool  // overdue reports whether the wait for the announced copy requests has timed out.
	closed   error // closed is the error for copies that cannot use the body any longer, or nil.
	retained share.RetainedBody
}

// distribution is the part of an incoming request that [Incoming.Distribute] adds.
type distribution struct {
	ticket uint64
	copies int
	upload *upload // upload is set when the handler begins to collect the body.
	denied bool    // denied reports that the request was denied or malformed, so its ticket is not remembered.
}

// Distribute announces that the given number of copy requests will refer to this request's body by a
// ticket. It reserves nothing. The copies start only if the handler accepts the request and calls
// [Incoming.CollectFor]. The handler must not modify the collected body.
func (in *Incoming) Distribute(ticket uint64, copies int) {
	in.distribution = &distribution{ticket: ticket, copies: copies}
}

// Copies returns the number of copy requests that were announced with [Incoming.Distribute].
func (in *Incoming) Copies() int {
	if in.distribution == nil {
		return 0
	}
	return in.distribution.copies
}

// find returns the upload of a request's ticket, and creates it if necessary. It fails if the requester
// has no slot left. The caller holds mu.
func (f *forwarder) find(in *Incoming, ticket uint64) (*upload, error) {
	key := uploadKey{in.From.Who(), in.From.Node, in.From.Incarnation, ticket}
	if u := f.uploads[key]; u != nil {
		return u, nil
	}
	slot, err := f.takeSlot(in)
	if err != nil {
		return nil, err
	}
	u := &upload{key: key, since: latency.Now(), slot: slot}
	f.uploads[key] = u
	return u, nil
}

// takeSlot charges one slot to the sender of a request. The caller holds mu.
func (f *forwarder) takeSlot(in *Incoming) (*share.Part, error) {
	slot := f.slots.Join(in.From.Who())
	if !f.slots.Take(slot, 1) {
		defer f.slots.Leave(slot)
		return nil, busy("node " + in.ch.cfg.Node.Short() + " has reached its limit of forwarded requests: " + f.slots.Why(slot, 1))
	}
	return slot, nil
}

// giveSlot releases a slot, which may be nil. The caller holds mu.
func (f *forwarder) giveSlot(slot *share.Part) {
	if slot != nil {
		f.slots.Give(slot, 1)
		f.slots.Leave(slot)
	}
}

// claim returns the upload of a request that was marked by [Incoming.Distribute], and makes the request
// the owner of its ticket. The caller holds mu.
func (f *forwarder) claim(in *Incoming) (*upload, error) {
	u, err := f.find(in, in.distribution.ticket)
	switch {
	case err != nil:
		return nil, err
	case u.begun():
		return nil, foci.Errorf(foci.Invalid, "the ticket of this upload is already in use: choose a new random ticket for each upload")
	}
	if u.expected = in.distribution.copies; u.claimed > u.expected {
		u.close(errNoMoreCopies)
	}
	return u, nil
}

// begun reports whether the body's own request has arrived.
func (u *upload) begun() bool { return u.expected > 0 }

// beginUpload makes the body of a request available to its copies. It runs on the channel's reader
// goroutine, before the body is collected.
func (f *forwarder) beginUpload(in *Incoming) error {
	b := in.stream
	if b == nil { // the body shares a buffer with the header, and that buffer is freed with the response
		size := int64(len(in.Body))
		b = &Body{size: size, read: size, dst: bytes.Clone(in.Body)}
	} else if b.sums == nil { // the copies read the checksums, so keepSum must not replace the slice
		b.sums = make([]uint32, (b.size+frame.MaxFragment-1)/frame.MaxFragment)
	}
	f.mu.Lock()
	u, err := f.claim(in)
	if err != nil {
		f.mu.Unlock()
		return err
	}
	u.body, u.retained = b, share.RetainedBody{Who: u.key.who, Size: b.size}
	in.distribution.upload = u
	f.mu.Unlock()
	f.uploadsBegun.Add(1)
	b.pipe(func() { f.advance(u) })
	return nil
}

// startCopies lets the copies of an admitted body start. It does nothing for other requests.
func (in *Incoming) startCopies() {
	if in.distribution == nil {
		return
	}
	f, u := &in.ch.cfg.Shares.forwarder, in.distribution.upload
	f.mu.Lock()
	u.admitted = true
	f.settle(u)
	f.advance(u)
}

// advance sends the newly arrived bytes of a body to its targets.
func (f *forwarder) advance(u *upload) {
	f.mu.Lock()
	copies := u.copies
	f.mu.Unlock()
	for _, c := range copies {
		c.q.advance()
	}
}

// endUpload is called when a request that was marked by [Incoming.Distribute] gets its response. A
// complete body stays available to the copies, even if this node could not store it.
func (f *forwarder) endUpload(in *Incoming, stored bool) {
	d := in.distribution
	u := d.upload
	if d.denied {
		return
	}
	f.mu.Lock()
	if u == nil { // the request was refused at once, so remember the ticket only to refuse its copies too
		if u, _ = f.claim(in); u == nil { // without a ticket, the copies time out
			f.mu.Unlock()
			return
		}
	}
	u.answered, u.admitted, u.since = true, true, latency.Now()
	if stored {
		u.complete++
	}
	if u.body == nil || u.body.collected() < u.body.size {
		u.close(busy("node " + in.ch.cfg.Node.Short() + " did not receive the payload to forward"))
	}
	body := u.body
	if f.settle(u); body != nil {
		body.shrinkCollected()
	}
}

// close stops the copies that still need the body, and refuses later ones.
func (u *upload) close(why error) {
	if u.closed == nil {
		u.closed = why
	}
}

var (
	errNoMoreCopies = foci.Errorf(foci.Invalid, "the client sent more copy requests than its upload announced")
	errNotRetained  = busy("the forwarder has no memory left to keep the payload for this replica")
	errNoUpload     = busy("the payload to forward did not reach the forwarder within " + uploadTimeout.String())
	errLateCopy     = busy("the forwarder has discarded the payload, because the copy request came too late")
)

// settle starts or stops the copies of an upload after its state has changed, and frees a body that no
// copy needs. The caller holds mu, and settle releases it.
func (f *forwarder) settle(u *upload) {
	decisions := f.retain(u)
	var start, stop []*bodyCopy
	var unused *Body
	closed := u.closed
	switch {
	case closed != nil:
		stop, u.copies = u.copies, nil
		if u.answered {
			unused, u.body = u.body, nil
		}
	case u.admitted:
		for _, c := range u.copies {
			if c.body == nil {
				c.body, c.movedAt = u.body, latency.Now()
				c.size, start = u.body.size, append(start, c)
			}
		}
	}
	if closed != nil && (!u.begun() || u.answered && u.claimed >= u.expected) {
		f.forget(u)
	}
	f.mu.Unlock()

	for _, c := range stop {
		c.stop(closed)
	}
	if unused != nil {
		unused.freeCollected()
	}
	applyDecisions(decisions)
	for _, c := range start {
		c.send()
	}
}

// retain keeps a body in memory after the body's request has been answered, for as long as copies need the body. The
// memory stays charged to the requester. retain closes the upload if no copy needs the body, or if the body does not
// fit. The caller holds mu.
func (f *forwarder) retain(u *upload) (decisions []share.Decision) {
	if !u.answered {
		return nil
	}
	if len(u.copies) == 0 && u.claimed >= u.expected {
		u.close(errLateCopy)
	}
	s := f.shares
	s.mu.Lock()
	defer s.mu.Unlock()
	if u.closed != nil {
		return s.intake.Release(nil, latency.Now(), &u.retained)
	}
	// Copy requests that have not arrived are treated as stragglers, because they may never arrive.
	stragglers := 2*u.complete > u.expected+1 || len(u.copies) == 0
	decisions, fits := s.intake.Retain(nil, latency.Now(), &u.retained, stragglers)
	if !fits {
		u.close(errNotRetained)
	}
	return decisions
}

// forget removes an upload and releases its slot. The caller holds mu.
func (f *forwarder) forget(u *upload) {
	if f.uploads[u.key] != u {
		return
	}
	delete(f.uploads, u.key)
	f.giveSlot(u.slot)
}

// attach adds a copy to its upload, or stops the copy if it cannot use the body.
func (f *forwarder) attach(c *bodyCopy, ticket uint64) {
	f.mu.Lock()
	u, err := f.find(c.in, ticket)
	if err != nil {
		f.mu.Unlock()
		c.stop(err)
		return
	}
	switch {
	case u.overdue:
		err = errLateCopy
	case u.claimed >= cmp.Or(u.expected, wire.MaxCopies):
		err = errNoMoreCopies
	case c.q.Finished(): // the copy was refused or canceled
		u.claimed++
	default:
		u.claimed++
		c.upload, u.copies = u, append(slices.Clip(u.copies), c)
	}
	f.settle(u)
	if err != nil {
		c.stop(err)
	}
}

// detach records that a copy does not need the body any longer. Later calls do nothing.
func (f *forwarder) detach(c *bodyCopy, sentAll bool) {
	f.mu.Lock()
	u := c.upload
	if u == nil || !slices.Contains(u.copies, c) {
		f.mu.Unlock()
		return
	}
	u.copies = slices.DeleteFunc(slices.Clone(u.copies), func(other *bodyCopy) bool { return other == c })
	if sentAll {
		u.complete++
	}
	f.settle(u)
}

// tick expires tickets, and reports the progress of the copies to their requesters.
func (f *forwarder) tick(now time.Duration) {
	var expired []*upload
	var running []*bodyCopy
	f.mu.Lock()
	for _, u := range f.uploads {
		if age := now - u.since; !u.begun() && age >= uploadTimeout || u.answered && u.claimed < u.expected && age >= copyTimeout {
			expired = append(expired, u)
		}
		for _, c := range u.copies {
			if !u.answered { // until the upload is answered, only the upload's own timeout applies
				c.movedAt = now
			}
			if c.body != nil {
				running = append(running, c)
			}
		}
	}
	f.mu.Unlock()
	for _, u := range expired {
		f.mu.Lock()
		if !u.begun() {
			u.close(errNoUpload)
		} else if u.answered {
			u.claimed, u.overdue = max(u.claimed, u.expected), true
		}
		f.settle(u)
	}
	for _, c := range running {
		c.watch(now)
	}
}

// ForwarderStats returns a snapshot of the forwarder's counters.
func (s *Shares) ForwarderStats() report.ForwarderStatus {
	s.mu.Lock()
	retained := s.intake.Retained()
	s.mu.Unlock()
	f := &s.forwarder
	return report.ForwarderStatus{
		Uploads: f.uploadsBegun.Load(), Now: f.copiesNow.Load(), Retained: retained,
		Done: f.copiesDone.Load(), NotSent: f.copiesNotSent.Load(), Failed: f.copiesFailed.Load(), Bytes: f.forwardedBytes.Load(),
	}
}
