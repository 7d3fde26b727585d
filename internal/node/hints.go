package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/repair"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
)

const (
	maxDeliveries  = 64 // concurrent hint deliveries per node
	maxRepairs     = 16 // concurrent deliveries that compare replicas and may copy large records
	deliverPause   = 50 * time.Millisecond
	deliverBackoff = time.Second      // pause after a round with failed or postponed deliveries
	maxFailures    = 8                // failures per target backend after which its hints wait for the next round
	deliverRetry   = 10 * time.Second // interval between retries of undelivered hints
	hintPage       = 256              // hints read from a backend at a time

	// A hint costs its sender one short message, but can make two replicas compare a long history. A
	// principal's long comparisons are therefore postponed while they exceed comparedRate.
	comparedRate = 2000 // transactions per second, per node

	// comparedFree is the number of compared transactions that are not charged, per hint and per copied
	// record. Handling a hint or copying a record costs about as much as that many comparisons.
	comparedFree = 16

	maxDirectBytes    = 64 << 10 // largest content sent without first checking whether the group has it
	directSendTimeout = 5 * time.Second
)

// hintDelivery sends other groups the writes that they have missed (hinted handoff).
type hintDelivery struct {
	*env
	backends *backendSet
	hinted   chan struct{} // signals that there may be hints to deliver
}

// deliverSoon starts a round of deliveries. It never blocks.
func (hd *hintDelivery) deliverSoon() {
	wait.Signal(hd.hinted)
}

// deliverHints sends other groups the records that they have missed (hinted handoff),
// as soon as they are reachable, until ctx ends.
func (hd *hintDelivery) deliverHints(ctx context.Context) {
	retry := time.NewTicker(deliverRetry)
	defer retry.Stop()
	budget := newHintBudget()
	for {
		select {
		case <-ctx.Done():
			return
		case <-hd.hinted:
		case <-retry.C:
		}
		pause := deliverPause
		for _, b := range hd.backends.list() {
			var complete bool
			if err := b.disk.Run(func() { complete = hd.deliverAll(ctx, b, budget) }); err != nil || !complete {
				pause = deliverBackoff
			}
		}
		select { // batch the signals: hints arrive in thousands
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

// deliverAll delivers one backend's hints to reachable targets, up to maxDeliveries at a time. It
// skips a backend whose directory was lost, and postpones long comparisons for principals that are
// over budget. It returns true if no delivery failed or was postponed.
func (hd *hintDelivery) deliverAll(ctx context.Context, o servedBackend, budget *hintBudget) bool {
	b := o.Backend
	if hints, _ := b.Hints().Stats(); hints == 0 || hd.backends.lost(b.ID()) != nil {
		return true
	}
	ownGroup, ok := hd.groupOf(b.ID())
	if !ok {
		return true
	}
	r := round{budget: budget, tokens: make(chan struct{}, maxDeliveries), repairs: make(chan struct{}, maxRepairs), failed: map[foci.BackendID]int{}}
	defer r.open.Wait()
	for cursor := (store.Hint{}); ctx.Err() == nil; {
		page, err := hd.nextHints(b, ownGroup, cursor)
		if err != nil {
			hd.log.Warn("cannot read the backend's hints", "backend", b.ID().Short(), "err", err)
			return false
		}
		for _, k := range page {
			l := hd.layout.Load()
			if lb := l.Backend(b.ID()); lb != nil && b.Epoch() <= l.Epoch && (!l.Needs(lb, k.ID.Prefix()) || !shareBuckets(l, ownGroup, k.Group)) {
				// Drop the hint: anti-entropy on the object's current owner repairs the other group, if necessary.
				if _, end := b.Hints().BeginDelivery(k.Hint); end != nil {
					end(true)
				}
				continue
			}
			if !owns(l, ownGroup, k.ID, b.ID()) || !hd.peer.Load().Reachable(k.Group, k.ID) || r.failedOften(hd.target(k.Hint)) {
				continue
			}
			select {
			case r.tokens <- struct{}{}:
			case <-ctx.Done():
				return false
			}
			hd.deliver(b, ownGroup, k, &r)
		}
		if len(page) == 0 {
			r.open.Wait()
			return len(r.failed) == 0 && !r.postponed
		}
		cursor = page[len(page)-1].Hint
	}
	return false
}

// hintBudget limits, for each principal, how much log comparison this node does to deliver that
// principal's hints.
type hintBudget struct {
	mu     sync.Mutex
	budget share.Budget // guarded by mu
}

func newHintBudget() *hintBudget {
	return &hintBudget{budget: share.Budget{Rate: comparedRate, Burst: comparedRate}}
}

// postpones reports whether hint k must wait for the budget. The oldest argument is the oldest version that the hint
// covers. A hint with at most comparedFree transactions to compare never waits.
func (h *hintBudget) postpones(b *store.Backend, k store.GivenHint, oldest foci.Version, now time.Duration) bool {
	h.mu.Lock()
	overdrawn := h.budget.Overdrawn(k.By, now)
	h.mu.Unlock()
	if !overdrawn {
		return false
	}
	long, _ := b.Exceeds(k.ID, oldest, comparedFree) // the delivery will hit the same error
	return long
}

// charge bills a finished delivery to a principal. The cost is known only after the delivery.
func (h *hintBudget) charge(by share.Who, e quorum.Effort, now time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.budget.Spend(by, e.Compared-comparedFree*(1+e.Copied), now)
}

// round is one pass through a backend's hints.
type round struct {
	open    sync.WaitGroup
	tokens  chan struct{} // semaphore for deliveries
	repairs chan struct{} // semaphore for repairs

	budget *hintBudget
	// postponed reports whether a hint is waiting for the budget. Only the round's goroutine uses it.
	postponed bool

	mu     sync.Mutex
	failed map[foci.BackendID]int // guarded by mu; failed deliveries per target backend
}

func (r *round) failedOften(b foci.BackendID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failed[b] >= maxFailures
}

func (r *round) fail(b foci.BackendID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed[b]++
}

// target returns the backend that must receive a hint.
func (hd *hintDelivery) target(k store.Hint) foci.BackendID {
	b, _, _ := hd.layout.Load().Owner(k.Group, k.ID)
	return b
}

// nextHints returns the next page that begins with a hint for a reachable owner. It seeks past the token ranges of
// unreachable owners, which can accumulate very many hints over a long time. It does not skip hints that must be
// dropped. A hint must be dropped if its group has no bucket in common with ownGroup, or if b has given up its range.
func (hd *hintDelivery) nextHints(b *store.Backend, ownGroup foci.Group, cursor store.Hint) ([]store.GivenHint, error) {
	l, p := hd.layout.Load(), hd.peer.Load()
	for {
		first, err := b.Hints().List(cursor, 1)
		if err != nil || len(first) == 0 {
			return nil, err
		}
		switch k := first[0].Hint; {
		case p.Reachable(k.Group, k.ID) || !shareBuckets(l, ownGroup, k.Group) || !owns(l, ownGroup, k.ID, b.ID()):
			return b.Hints().List(cursor, hintPage)
		case p.GroupReachable(k.Group):
			_, last := l.Ring.Alike(k.ID.Prefix()).IDs()
			cursor = store.Hint{Group: k.Group, ID: last}
		default:
			cursor = store.LastHint(k.Group)
		}
	}
}

// deliver delivers one hint: it repairs the object in the hint's group.
func (hd *hintDelivery) deliver(b *store.Backend, ownGroup foci.Group, given store.GivenHint, r *round) {
	k := given.Hint
	oldest, end := b.Hints().BeginDelivery(k)
	if end == nil {
		<-r.tokens
		return
	}
	l := hd.layout.Load()
	if isObsolete(l, b, ownGroup, k) {
		end(true)
		<-r.tokens
		return
	}
	if r.budget.postpones(b, given, oldest, hd.peer.Load().Now()) {
		end(false)
		<-r.tokens
		r.postponed = true
		hd.deliverSoon()
		return
	}
	r.open.Add(1)
	ended := func(err error) {
		if err != nil {
			r.fail(hd.target(k))
			hd.log.Debug("hint cannot be delivered yet", "group", k.Group, "id", k.ID.Short(), "err", err)
		}
		end(err == nil)
		<-r.tokens
		r.open.Done()
	}
	hd.tasks.Go(func() {
		if hd.sendRecord(b, l.Epoch, k, oldest) == nil {
			ended(nil)
			return
		}
		r.repairs <- struct{}{} // cannot block forever: repairs have a deadline
		job := repair.Job{ID: k.ID, From: oldest, One: ownGroup, Other: k.Group}
		hd.peer.Load().Repair(job, hd.cfg.Deadline, func(result repair.Result) {
			r.budget.charge(given.By, result.Effort, hd.peer.Load().Now())
			<-r.repairs
			ended(result.Err)
		})
	})
}

func shareBuckets(l *layout.Snapshot, a, b foci.Group) bool { return len(l.SharedSets(a, b)) > 0 }

// isObsolete reports whether the bucket of a hint has left the backend's group or the hint's group.
func isObsolete(l *layout.Snapshot, b *store.Backend, ownGroup foci.Group, k store.Hint) bool {
	name, err := b.NameOf(k.ID)
	if name.Bucket == "" {
		return err == nil && l.Regrouped != 0 // A sweep has dropped the object.
	}
	return !usesGroup(l, name.Bucket, ownGroup) || !usesGroup(l, name.Bucket, k.Group)
}

// sendRecord is the fast path of hint delivery. It applies if this backend has exactly one record of the object at or
// after the given version, and that record is small. It sends the record in the same way as the original writer would
// have. Most hints are for one missed put, and comparing the replicas first would take three more requests. After an
// error, the caller must compare the replicas.
//
// The request carries no watermark. A group that has destroyed tombstones up to a newer version
// therefore rejects the record, which may belong to a deleted object.
func (hd *hintDelivery) sendRecord(b *store.Backend, epoch foci.Epoch, k store.Hint, oldest foci.Version) error {
	log, body, err := b.Fetch(&wire.Fetch{ID: k.ID, From: oldest, Limit: 1, MaxBytes: maxDirectBytes}, nil)
	if err != nil {
		return err
	}
	if len(log.Entries) != 1 || log.More || !log.Entries[0].Op.IsBase() || log.Entries[0].Bytes != log.Entries[0].Length {
		return errCompare
	}
	e := &log.Entries[0]
	ctx, cancel := context.WithTimeout(hd.running, directSendTimeout)
	defer cancel()
	p := hd.peer.Load()
	_, _, err = p.Call(ctx, &wire.Store{
		Target: wire.Target{Epoch: epoch, Group: k.Group}, Seen: e.Version.Time, Repair: true,
		Record: record.Record{Entry: e.Entry, ID: k.ID, Name: log.Name, Meta: e.Meta, Payload: body},
	}, foci.Recovery, p.Now()+directSendTimeout)
	return err
}

var errCompare = errors.New("the replicas must be compared")

// owns reports whether backend b owns id in group g. If a newer layout gives id to another backend,
// a repair would not read from b and could not deliver b's record, so b must keep its hint.
func owns(l *layout.Snapshot, g foci.Group, id foci.ID, b foci.BackendID) bool {
	if l == nil {
		return false
	}
	owner, _, ok := l.Owner(g, id)
	return ok && owner == b
}
