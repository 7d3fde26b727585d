package coder

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/store"
)

const (
	proposeTimeout = 10 * time.Second
	minPause       = 200 * time.Millisecond // minPause lets new records gather between two rounds, so that a round handles many records.
	roundTime      = 3 * time.Second        // roundTime is the time after which a round stops sweeping or shrinking, to look at the layout and at new stubs.
)

// worker converts the records of one backend.
type worker struct {
	converter
	queue   queue
	sweeper sweeper
	woken   chan struct{}
	hurry   atomic.Bool // hurry ends the delays of all waiting records.
}

// newWorker returns the worker of a backend. The caller must hold c.mu.
func newWorker(c *Coder, b *store.Backend) *worker {
	w := &worker{converter: c.newConverter(b), woken: make(chan struct{}, 1)}
	w.queue.capacity = maxQueued
	w.sweeper = sweeper{queue: &w.queue, forms: b.Forms(), turns: w.reading}
	w.sweeper.reset()
	return w
}

func (w *worker) signal() {
	select {
	case w.woken <- struct{}{}:
	default:
	}
}

// stampOf summarizes the parts of a layout that decide which records of a backend have work. The backend's token ranges
// are one part, because a backend regains ranges without a move when healing undoes a switch.
func stampOf(l *layout.Snapshot, id foci.BackendID) string {
	var s strings.Builder
	fmt.Fprint(&s, l.MoveTo(id) != nil)
	for _, name := range l.CodedBuckets() {
		fmt.Fprint(&s, " ", name, " ", l.Buckets[name].Erasure.Since)
	}
	if m := l.MoveTo(id); m != nil {
		fmt.Fprint(&s, " ", m.Began)
	}
	if b := l.Backend(id); b != nil {
		fmt.Fprint(&s, " ", l.Ring.Owned(ring.Member{Group: b.Group, Backend: id}))
	}
	return s.String()
}

func (w *worker) run(ctx context.Context) {
	w.b.Forms().Watch(func(r store.HeldRecord) {
		if l := w.c.host.Layout(); w.hasWork(l, &r) {
			w.queue.add(r, time.Now().Add(settleTime))
			w.signal()
		}
	})
	for w.c.isCurrent(w) {
		next := w.round(ctx)
		if next.IsZero() && ctx.Err() == nil {
			continue
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(minPause):
		}
		select {
		case <-ctx.Done():
			return
		case <-w.woken:
		case <-time.After(time.Until(next)):
		}
	}
}

// round continues the sweep, and converts the records that are due. It returns the time of the next round, or the zero time
// if that round should follow at once.
func (w *worker) round(ctx context.Context) (next time.Time) {
	l, id, trusted := w.c.host.Layout(), w.b.ID(), false
	if !l.HasErasure() && !w.b.Forms().HasShards() {
		w.sweeper.reset()
		return time.Now().Add(maxDelay)
	}
	w.c.host.Own(func(_ *layout.Backend, b *store.Backend) { trusted = trusted || b == w.b })
	if !trusted || w.c.host.Lost(id) != nil {
		return time.Now().Add(pollEvery)
	}
	stamp := stampOf(l, id)
	if err := w.sweep(ctx, l, stamp); err != nil {
		w.c.log.Debug("cannot list the records to convert", "backend", id.Short(), "err", err)
		return time.Now().Add(roundTime)
	}
	due, next := w.queue.take(time.Now(), w.hurry.Swap(false))
	w.convertDue(ctx, due)
	switch untried, hasDropped := w.queue.state(); {
	case w.sweeper.sweep != nil || untried > 0:
		return time.Time{}
	case !w.reportExpansions(ctx, stamp) || len(due) > 0 || hasDropped:
		return time.Now().Add(pollEvery / 2)
	}
	return next
}

// convertDue handles the stubs first, and then the other records in batches, so that their censuses stay recent.
func (w *worker) convertDue(ctx context.Context, due []*queued) {
	var stubs, others []*task
	for _, r := range due {
		t := &task{HeldRecord: r.HeldRecord, ended: func(o outcome) { w.queue.attempted(r, o, time.Now()) }}
		if r.Entry.Shard.Form.IsStub() {
			stubs = append(stubs, t)
		} else {
			others = append(others, t)
		}
	}
	w.convert(ctx, stubs, anySpare)
	for began := time.Now(); len(others) > 0 && time.Since(began) < roundTime; {
		batch := nextCensus(others)
		others = others[len(batch):]
		w.convert(ctx, batch, anySpare)
	}
}

// hasWork reports whether a record belongs in the queue. The backend must serve the record, because a backend that is
// taking over a record converts it in [Coder.Complete].
func (w *worker) hasWork(l *layout.Snapshot, r *store.HeldRecord) bool {
	s := l.SchemeOf(r.Bucket)
	if s == nil && r.Entry.Shard.IsFull() {
		return false
	}
	lb := l.Backend(w.b.ID())
	if lb == nil || !slices.Contains(l.GroupsOf(r.Bucket), lb.Group) || !serves(l, lb, r.ID) {
		return false
	}
	replica := erasure.Replica{Group: lb.Group, Entry: r.Entry}
	return replica.HasWork(s)
}

func serves(l *layout.Snapshot, lb *layout.Backend, id foci.ID) bool {
	owner, _, _ := l.Owner(lb.Group, id)
	return owner == lb.ID && !l.Merging(lb.Group, id.Prefix())
}

// sweep begins a sweep if one is due, and adds the sweep's next records to the queue.
func (w *worker) sweep(ctx context.Context, l *layout.Snapshot, stamp string) error {
	if !w.sweeper.isDue(stamp, time.Now()) {
		return w.sweeper.advance(ctx)
	}
	if err := w.b.Adopt(l.Epoch, l.OwnedSince); err != nil && foci.KindOf(err) != foci.ReadOnly { // Adopt waits for the writes of older layouts.
		return err
	}
	lb := l.Backend(w.b.ID())
	if lb == nil {
		return foci.Errorf(foci.NotReady, "the backend has left the layout")
	}
	mayHaveWork := mayHaveWork(l, lb.Group)
	w.sweeper.begin(stamp, func(r *store.HeldRecord) bool {
		if r.Bucket == "" {
			return mayHaveWork(&r.Entry) && serves(l, lb, r.ID)
		}
		return w.hasWork(l, r)
	})
	return w.sweeper.advance(ctx)
}

// mayHaveWork returns a filter for the records whose bucket is unknown. In a steady state the filter rejects all shards
// of chunks, so that a sweep need not read their heads.
func mayHaveWork(l *layout.Snapshot, g foci.Group) func(*record.Entry) bool {
	var expands bool
	var lowest, highest uint32 // lowest and highest bound the thresholds of the buckets that are coding, or are zero.
	fitting := map[record.Shard]bool{}
	for name := range l.Buckets {
		s := l.SchemeOf(name)
		if s == nil {
			continue
		}
		expands, fitting[s.ShardOf(g)] = expands || len(s.Keep) > 0, true
		if s.IsCoding() && !s.ShardOf(g).IsFull() {
			lowest, highest = min(cmp.Or(lowest, s.Threshold()), s.Threshold()), max(highest, s.Threshold())
		}
	}
	return func(e *record.Entry) bool {
		if e.Shard.IsFull() {
			return lowest > 0 && e.IsCodedAbove(lowest)
		}
		return expands || !fitting[e.Shard] || !e.IsCodedAbove(highest)
	}
}

// reportExpansions records in the layout which buckets the backend has expanded. It returns false if a proposal has failed.
func (w *worker) reportExpansions(ctx context.Context, stamp string) bool {
	l, id := w.c.host.Layout(), w.b.ID()
	for name, b := range l.Buckets {
		if b.Erasure == nil || !l.MustExpand(name, l.Backend(id)) || stampOf(l, id) != stamp || !w.queue.isExpanded(name, stamp) {
			continue
		}
		next, err := l.EditErasure().FinishExpansion(name, id)
		if err == nil {
			ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
			err = w.c.host.Propose(ctx, next)
			cancel()
		}
		if err != nil {
			w.c.log.Debug("cannot record the end of an expansion yet", "backend", id.Short(), "bucket", name, "err", err)
		}
		return err == nil // A new layout starts another round.
	}
	return true
}
