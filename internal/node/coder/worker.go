package coder

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/store"
)

const (
	proposeTimeout = 10 * time.Second
	minPause       = 200 * time.Millisecond // minPause is the shortest time between two rounds, so that a round handles many records.
	scanIdleRatio  = 10                     // scanIdleRatio times the duration of a scan is the pause before the next scan under the same layout.
)

// worker converts the records of one backend.
type worker struct {
	converter
	queue queue
	woken chan struct{}
	hurry atomic.Bool // hurry ends the delays of all waiting records.

	// nextScan is the earliest time for another scan under the same layout. Only the worker's goroutine uses it.
	nextScan time.Time
}

// newWorker returns the worker of a backend. The caller must hold c.mu.
func newWorker(c *Coder, b *store.Backend) *worker {
	w := &worker{converter: c.newConverter(b), woken: make(chan struct{}, 1)}
	w.queue.reset()
	return w
}

func (w *worker) signal() {
	select {
	case w.woken <- struct{}{}:
	default:
	}
}

// stampOf summarizes the parts of a layout that decide which records of a backend have work.
func stampOf(l *layout.Snapshot, id foci.BackendID) string {
	var s strings.Builder
	fmt.Fprint(&s, l.MoveTo(id) != nil)
	for _, name := range slices.Sorted(maps.Keys(l.Buckets)) {
		if e := l.Buckets[name].Erasure; e != nil {
			fmt.Fprint(&s, " ", name, " ", e.Since)
		}
	}
	if m := l.MoveTo(id); m != nil {
		fmt.Fprint(&s, " ", m.Began)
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

// round scans the index if necessary, and converts the records that are due. It returns the time of the next round.
func (w *worker) round(ctx context.Context) (next time.Time) {
	l, id, trusted := w.c.host.Layout(), w.b.ID(), false
	if !l.HasErasure() && !w.b.Forms().HasShards() {
		w.queue.reset()
		return time.Now().Add(maxDelay)
	}
	w.c.host.Own(func(_ *layout.Backend, b *store.Backend) { trusted = trusted || b == w.b })
	if !trusted || w.c.host.Lost(id) != nil {
		return time.Now().Add(pollEvery)
	}
	stamp := stampOf(l, id)
	if scanned, exhausted := w.queue.state(stamp); !scanned || exhausted && time.Now().After(w.nextScan) {
		if err := w.scan(ctx, l, stamp); err != nil {
			w.c.log.Debug("cannot list the records to convert", "backend", id.Short(), "err", err)
			return time.Now().Add(maxDelay / 10)
		}
		w.queue.scanned(stamp)
	}
	due, next := w.queue.take(time.Now(), w.hurry.Swap(false))
	w.convertDue(ctx, due)
	if _, exhausted := w.queue.state(stamp); !w.reportExpansions(ctx, stamp) || len(due) > 0 || exhausted {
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
	began := time.Now()
	for batch := range slices.Chunk(others, 64) {
		if time.Since(began) > maxDelay/10 { // The next round looks at the layout and at new stubs first.
			return
		}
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

// scan fills the queue from the index.
func (w *worker) scan(ctx context.Context, l *layout.Snapshot, stamp string) error {
	if err := w.b.Adopt(l.Epoch, l.OwnedSince); err != nil && foci.KindOf(err) != foci.ReadOnly { // Adopt waits for the writes of older layouts.
		return err
	}
	began, lb := time.Now(), l.Backend(w.b.ID())
	if lb == nil {
		return foci.Errorf(foci.NotReady, "the backend has left the layout")
	}
	w.queue.beginScan(stamp)
	err := eachPage(ctx, w.b, mayHaveWork(l, lb.Group), func(page []store.HeldRecord) error {
		for _, r := range page {
			if r.Bucket == "" && !r.Entry.Shard.IsFull() && serves(l, lb, r.ID) || r.Bucket != "" && w.hasWork(l, &r) {
				w.queue.offer(r, began)
			}
		}
		return nil
	})
	w.nextScan = time.Now().Add(max(scanIdleRatio*time.Since(began), maxDelay/10))
	return err
}

// mayHaveWork returns a filter for index entries. The filter must work without the bucket's name, which an entry lacks. In a steady state the filter
// rejects all shards, so that a scan need not read their heads.
func mayHaveWork(l *layout.Snapshot, g foci.Group) func(*record.Entry) bool {
	var shrinks, expands bool
	fitting := map[record.Shard]bool{}
	for name := range l.Buckets {
		if s := l.SchemeOf(name); s != nil {
			shrinks, expands = shrinks || s.IsCoding(), expands || len(s.Keep) > 0
			fitting[s.ShardOf(g)] = true
		}
	}
	return func(e *record.Entry) bool {
		if e.Shard.IsFull() {
			return shrinks
		}
		return expands || !fitting[e.Shard]
	}
}

// eachPage calls f with the records of a backend that the want function selects.
func eachPage(ctx context.Context, b *store.Backend, want func(*record.Entry) bool, f func([]store.HeldRecord) error) error {
	for after, more := (foci.ID{}), true; more; {
		var page []store.HeldRecord
		var err error
		if page, after, more, err = b.Forms().Scan(after, want); err == nil {
			err = f(page)
		}
		if err != nil {
			return err
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return nil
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
