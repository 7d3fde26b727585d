package node

import (
	"context"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/version"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

const (
	maxSearches   = 64                    // concurrent evidence searches per node
	searchTimeout = time.Second           // timeout of one search; shorter than a sender's stall time
	searchRetry   = 50 * time.Millisecond // retry delay suggested when all slots are taken
)

// evidenceFinder runs a node's evidence searches. When a record's timestamp is ahead of the node's clock, the node asks
// the object's other owners for evidence that the timestamp is legitimate. A search holds a slot from the moment when
// the store rejects the record until the search ends. Each principal may use only a share of the slots.
type evidenceFinder struct {
	*env
	queue chan evidenceSearch // queue holds new searches. A send never blocks, because the capacity equals the number of slots.
	slots *slots

	mu     sync.Mutex // also held while sending to queue; acquired before slots.mu
	closed bool       // guarded by mu
}

// evidenceSearch is a record whose timestamp needs evidence.
type evidenceSearch struct {
	store *wire.Store
	slot  *share.Part
	done  func(held int64, err error) // called once
}

func newEvidenceFinder(e *env) *evidenceFinder {
	q := &evidenceFinder{env: e, queue: make(chan evidenceSearch, maxSearches)}
	q.slots = newSlots(maxSearches, "too many records are waiting for their timestamps to be validated", searchRetry)
	q.slots.full.Fix = "synchronize the clocks"
	return q
}

// add takes a slot for a record and queues it.
func (q *evidenceFinder) add(who share.Who, d evidenceSearch) (err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return errShutDown
	}
	if d.slot, err = q.slots.take(who); err != nil {
		return err
	}
	q.queue <- d
	return nil
}

var errShutDown = foci.Errorf(foci.Closed, "the node is shutting down")

// close fails the queued searches and rejects new searches. It is idempotent.
func (q *evidenceFinder) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	for {
		select {
		case d := <-q.queue:
			q.end(d, 0, errShutDown)
		default:
			return
		}
	}
}

// end releases a search's slot and reports its result.
func (q *evidenceFinder) end(d evidenceSearch, held int64, err error) {
	q.slots.release(d.slot)
	d.done(held, err)
}

// initialEvidence returns the evidence for a record's timestamp that exists before any search. That
// evidence says only whether the sender is an unauthenticated transport client.
func initialEvidence(who *mesh.Identity) version.Evidence {
	return version.Evidence{Unproved: who.Principal == "" && who.Role == foci.RoleTransport}
}

// needsEvidence reports whether the store rejected a record because of its timestamp, and evidence from another owner
// could justify that timestamp.
func (q *evidenceFinder) needsEvidence(m *wire.Store, err error) bool {
	return err != nil && foci.KindOf(err) == foci.ClockAhead && m.Evidence.Held == 0 &&
		!version.Unprovable(m.Record.Version.Time, m.Evidence, q.cfg.Now())
}

// enqueue queues an evidence search for a record's timestamp. It must not block, because it is
// called on the goroutine that writes the store's log.
func (q *evidenceFinder) enqueue(who share.Who, m *wire.Store, done func(held int64, err error)) {
	if err := q.add(who, evidenceSearch{store: m, done: done}); err != nil {
		done(0, err)
	}
}

// run starts the queued searches until ctx ends. The searches are started on this separate goroutine
// because [evidenceFinder.enqueue] is called on the goroutine that writes the store's log, which must
// not block.
func (q *evidenceFinder) run(ctx context.Context) {
	defer q.close()
	for {
		select {
		case <-ctx.Done():
			return
		case d := <-q.queue:
			if ctx.Err() != nil {
				q.end(d, 0, errShutDown)
				return
			}
			q.askOwners(d)
		}
	}
}

// askOwners asks the object's owners in the bucket's other groups for their durable replica state.
// It finds the owners in this node's own layout and sends each query to the owner's node, so no
// other node can supply the response.
func (q *evidenceFinder) askOwners(d evidenceSearch) {
	m, s := d.store, q.layout.Load()
	var groups []foci.Group
	for _, g := range s.GroupsOf(m.Record.Name.Bucket) {
		if g != m.Group {
			groups = append(groups, g)
		}
	}
	a := ownerResponses{
		inquiry: object.NewInquiry(m.Record.Version.Time, len(groups)),
		end:     func(held int64, err error) { q.end(d, held, err) },
	}
	if len(groups) == 0 {
		a.end(a.inquiry.Result(q.cfg.Now()))
		return
	}
	for _, g := range groups {
		query := &wire.Query{Target: wire.Target{Epoch: s.Epoch, Group: g, Trace: m.Trace}, ID: m.Record.ID, For: wire.ForRead}
		q.peer.Load().QueryAsync(query, foci.Reg, searchTimeout, func(ans quorum.Answer) { a.answer(q.cfg.Now(), seenOf(&ans, s.Epoch)) })
	}
}

// seenOf returns the newest version in an owner's response, or nil if the query failed or the
// response is not from epoch e.
func seenOf(a *quorum.Answer, e foci.Epoch) *foci.Version {
	if r, ok := a.Msg.(*wire.QueryReply); ok && a.Err == nil && r.Epoch == e {
		seen := r.Seen()
		return &seen
	}
	return nil
}

// ownerResponses collects the owners' responses for one evidence search.
type ownerResponses struct {
	mu      sync.Mutex
	inquiry object.Inquiry // guarded by mu
	ended   bool           // guarded by mu

	end func(held int64, err error) // called once
}

func (a *ownerResponses) answer(now int64, seen *foci.Version) {
	a.mu.Lock()
	a.inquiry.Answer(seen)
	ends := a.inquiry.Done() && !a.ended
	a.ended = a.ended || ends
	held, err := a.inquiry.Result(now)
	a.mu.Unlock()
	if ends {
		a.end(held, err)
	}
}
