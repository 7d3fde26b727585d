package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
)

const (
	maxDeliveries = 64 // hints delivered at a time, by one node
	maxRepairs    = 16 // of them by comparing replicas, which may copy long records
	deliverPause  = 50 * time.Millisecond
	deliverRest   = time.Second      // after a round in which some could not be delivered, or had to wait
	maxFailures   = 8                // hints for one backend that fail in a round; the rest waits for the next
	deliverAgain  = 10 * time.Second // between rounds for hints that could not be delivered
	hintPage      = 256              // hints read from a backend at a time

	// A hint costs its giver one short message, and two replicas the comparison of a history that
	// may be long. So the long comparisons of one principal wait while they exceed this rate.
	comparedRate = 2000 // transactions a second, at one node
	comparedFree = 16   // for each hint, and for each record that was missed: they cost about as much

	maxSentAgain      = 64 << 10 // content that is sent without asking whether the group has it
	sendAgainPatience = 5 * time.Second
)

// deliverSoon starts a round of deliveries. It never blocks.
func (n *Node) deliverSoon() {
	select {
	case n.hinted <- struct{}{}:
	default:
	}
}

// deliverHints sends other groups the records that they have missed (hinted handoff),
// as soon as they are reachable, until ctx ends.
func (n *Node) deliverHints(ctx context.Context) {
	again := time.NewTicker(deliverAgain)
	defer again.Stop()
	budget := newHintBudget()
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.hinted:
		case <-again.C:
		}
		pause := deliverPause
		for _, b := range n.served.list() {
			var complete bool
			if err := b.disk.Run(func() { complete = n.deliverAll(ctx, b, budget) }); err != nil || !complete {
				pause = deliverRest
			}
		}
		select { // hints come in thousands, each with a signal
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

// deliverAll delivers the hints of one backend whose owner is reachable, up to
// maxDeliveries at a time; those of a lost backend wait, and long ones of a principal over its budget.
// It reports whether all deliveries succeeded and none was postponed for the budget.
func (n *Node) deliverAll(ctx context.Context, o opened, budget *hintBudget) bool {
	b := o.Backend
	if o.stats().Hints == 0 || n.lost(b.ID()) != nil {
		return true
	}
	own, ok := n.groupOf(b.ID())
	if !ok {
		return true
	}
	r := round{budget: budget, tokens: make(chan struct{}, maxDeliveries), repairs: make(chan struct{}, maxRepairs), failed: map[foci.BackendID]int{}}
	defer r.open.Wait()
	for after := (store.Hint{}); ctx.Err() == nil; {
		page, err := n.nextHints(b, after)
		if err != nil {
			n.log.Warn("hints cannot be read", "backend", b.ID().Short(), "err", err)
			return false
		}
		for _, k := range page {
			l := n.layout.Load()
			if lb := l.Backend(b.ID()); lb != nil && b.Epoch() <= l.Epoch && !l.Needs(lb, k.ID.Prefix()) {
				// The present owner compares itself with the group that lacks the object.
				if _, end := b.Follow(k.Hint); end != nil {
					end(true)
				}
				continue
			}
			if !owns(l, own, k.ID, b.ID()) || !n.peer.Load().Reachable(k.Group, k.ID) || r.failedOften(n.target(k.Hint)) {
				continue
			}
			select {
			case r.tokens <- struct{}{}:
			case <-ctx.Done():
				return false
			}
			n.deliver(b, own, k, &r)
		}
		if len(page) == 0 {
			r.open.Wait()
			return len(r.failed) == 0 && !r.postponed
		}
		after = page[len(page)-1].Hint
	}
	return false
}

// hintBudget bounds the comparisons that the hints of each principal cause at this node.
type hintBudget struct {
	mu     sync.Mutex
	budget share.Budget // guarded by mu
}

func newHintBudget() *hintBudget {
	return &hintBudget{budget: share.Budget{Rate: comparedRate, Burst: comparedRate}}
}

// postpones reports whether a hint for what was missed from a version on must wait. One whose
// comparison is free never does.
func (h *hintBudget) postpones(b *store.Backend, k store.GivenHint, from foci.Version, now time.Duration) bool {
	h.mu.Lock()
	overdrawn := h.budget.Overdrawn(k.By, now)
	h.mu.Unlock()
	if !overdrawn {
		return false
	}
	long, _ := b.Exceeds(k.ID, from, comparedFree) // the delivery meets the same error
	return long
}

// charge charges a delivery when it has ended: only then is it known how much of it was needed.
func (h *hintBudget) charge(by share.Who, e quorum.Effort, now time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.budget.Spend(by, e.Compared-comparedFree*(1+e.Copied), now)
}

// round is one pass through a backend's hints.
type round struct {
	open    sync.WaitGroup
	tokens  chan struct{} // one for each that is being delivered
	repairs chan struct{} // one for each repair

	budget    *hintBudget
	postponed bool // a hint waits for the budget; used by the goroutine of the round alone

	mu     sync.Mutex
	failed map[foci.BackendID]int // guarded by mu; deliveries to a backend that failed, as to one that is full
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

// target is the backend that a hint is for.
func (n *Node) target(k store.Hint) foci.BackendID {
	b, _, _ := n.layout.Load().Owner(k.Group, k.ID)
	return b
}

// nextHints returns the next hints of a group with a reachable node. It skips other
// groups whole: they may have very many hints, for a long time.
func (n *Node) nextHints(b *store.Backend, after store.Hint) ([]store.GivenHint, error) {
	for {
		page, err := b.Hints(after, hintPage)
		if err != nil || len(page) == 0 || n.peer.Load().GroupReachable(page[0].Group) {
			return page, err
		}
		after = store.LastHint(page[0].Group)
	}
}

// deliver delivers one hint: it repairs the object in the hint's group.
func (n *Node) deliver(b *store.Backend, own foci.Group, given store.GivenHint, r *round) {
	k := given.Hint
	from, end := b.Follow(k)
	if end == nil {
		<-r.tokens
		return
	}
	// By a newer layout the bucket may be in other groups: this one would refuse the
	// object at every delivery.
	if _, is := n.isStray(b, &wire.Scope{}, k.ID, k.Group); is {
		end(true)
		<-r.tokens
		return
	}
	if r.budget.postpones(b, given, from, n.peer.Load().Now()) {
		end(false)
		<-r.tokens
		r.postponed = true
		n.deliverSoon()
		return
	}
	r.open.Add(1)
	ended := func(err error) {
		if err != nil {
			r.fail(n.target(k))
			n.log.Debug("hint cannot be delivered yet", "group", k.Group, "id", k.ID.Short(), "err", err)
		}
		end(err == nil)
		<-r.tokens
		r.open.Done()
	}
	n.tasks.Go(func() {
		if n.sendAgain(b, k, from) == nil {
			ended(nil)
			return
		}
		r.repairs <- struct{}{} // repairs end by their deadline
		n.peer.Load().Repair(k.ID, from, own, k.Group, n.cfg.Deadline, func(e quorum.Effort, err error) {
			r.budget.charge(given.By, e, n.peer.Load().Now())
			<-r.repairs
			ended(err)
		})
	})
}

// sendAgain sends a group the one record that this backend has of an object from a version on, as its
// writer would have: most hints are for a put that the group has missed, and to compare the two
// replicas first takes three more requests. An error says that they must be compared.
//
// It names no watermark. So a group that has destroyed removed objects up to a newer version
// refuses the record, which may be one of them.
func (n *Node) sendAgain(b *store.Backend, k store.Hint, from foci.Version) error {
	log, body, err := b.Fetch(&wire.Fetch{ID: k.ID, From: from, Limit: 1, MaxBytes: maxSentAgain}, nil)
	if err != nil {
		return err
	}
	if len(log.Entries) != 1 || log.More || !log.Entries[0].Op.IsBase() || log.Entries[0].Bytes != log.Entries[0].Length {
		return errCompare
	}
	e := &log.Entries[0]
	ctx, cancel := context.WithTimeout(n.running, sendAgainPatience)
	defer cancel()
	p := n.peer.Load()
	_, _, err = p.Call(ctx, &wire.Store{
		Target: wire.Target{Epoch: n.layout.Epoch(), Group: k.Group}, Seen: e.Version.Time, Repair: true,
		Record: record.Record{Entry: e.Entry, ID: k.ID, Name: log.Name, Meta: e.Meta, Payload: body},
	}, foci.Recovery, p.Now()+sendAgainPatience)
	return err
}

var errCompare = errors.New("the replicas must be compared")

// owns reports whether a backend owns an id in its group. If another backend owns it by
// a newer layout, a repair does not read this one, so its hint must not be dropped.
func owns(l *layout.Snapshot, g foci.Group, id foci.ID, b foci.BackendID) bool {
	if l == nil {
		return false
	}
	owner, _, ok := l.Owner(g, id)
	return ok && owner == b
}

// groupOf is the group of one of this node's backends in the present layout.
func (n *Node) groupOf(id foci.BackendID) (foci.Group, bool) {
	if l := n.layout.Load(); l != nil {
		if b := l.Backend(id); b != nil {
			return b.Group, true
		}
	}
	return 0, false
}
