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
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/store"
)

const (
	proposeTimeout = 10 * time.Second
	minPause       = 200 * time.Millisecond // minPause lets new records gather between two rounds, so that a round handles many records.
	roundTime      = 3 * time.Second        // roundTime is the time after which a round stops sweeping or shrinking, to check the layout and the new stubs.
)

// worker converts the records of one backend.
type worker struct {
	converter
	queue   queue
	sweeper sweeper
	woken   chan struct{}
	hurry   atomic.Bool // hurry ends the delays of all waiting records.

	recoder atomic.Pointer[recoder] // recoder is nil unless the backend is converting buckets to another code.
	// spaceChecked is when [worker.makeRoom] last checked the disk. It is zero unless a bucket is changing its code.
	spaceChecked time.Time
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
	wait.Signal(w.woken)
}

// stampOf returns a fingerprint of some parts of a layout. For the given buckets, those parts decide which of a
// backend's records need conversion. The backend's token ranges are one part, because a backend regains ranges without
// a move when healing undoes a switch. Its disk generation is another part, because a whole refill can pass between two
// rounds of the worker.
func stampOf(l *layout.Snapshot, id foci.BackendID, buckets []string) string {
	var s strings.Builder
	fmt.Fprint(&s, l.MoveTo(id) != nil)
	for _, name := range buckets {
		if e := l.Buckets[name].Erasure; e != nil {
			fmt.Fprint(&s, " ", name, " ", e.Since)
		}
	}
	if m := l.MoveTo(id); m != nil {
		fmt.Fprint(&s, " ", m.Began)
	}
	if b := l.Backend(id); b != nil {
		fmt.Fprint(&s, " ", b.Birth, " ", l.Ring.Owned(ring.Member{Group: b.Group, Backend: id}))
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
	defer w.stopRecoder()
	for w.c.isCurrent(w) {
		next := w.round(ctx)
		if next.IsZero() && ctx.Err() == nil {
			continue
		}
		if !wait.For(ctx, minPause) {
			return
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
		w.stopRecoder()
		return time.Now().Add(maxDelay)
	}
	w.c.host.Own(func(_ *layout.Backend, b *store.Backend) { trusted = trusted || b == w.b })
	if !trusted || w.c.host.Lost(id) != nil {
		w.stopRecoder()
		return time.Now().Add(pollEvery)
	}
	stamp, isRecoding := stampOf(l, id, l.CodedBuckets()), w.followRecoding(ctx, l)
	if err := w.sweep(ctx, l, stamp); err != nil {
		w.c.log.Debug("cannot list the records to convert", "backend", id.Short(), "err", err)
		return time.Now().Add(roundTime)
	}
	due, next := w.queue.take(time.Now(), w.hurry.Swap(false))
	w.convertDue(ctx, due)
	switch untried, hasDropped := w.queue.state(); {
	case w.sweeper.sweep != nil || untried > 0:
		return time.Time{}
	case !w.reportExpansions(ctx, l, stamp) || len(due) > 0 || hasDropped || isRecoding:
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
	if s == nil && r.Entry.Shard.IsFull() || s.IsOutdated(r.Entry.Shard) { // The recoder handles the old code.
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
	if err := w.adopt(l); err != nil {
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
// of chunks, so that a sweep need not read their headers.
func mayHaveWork(l *layout.Snapshot, g foci.Group) func(*record.Entry) bool {
	var expands bool
	var lowest, highest uint32 // lowest and highest bound the size thresholds of the buckets in the Coding state, or are zero.
	fitting := map[record.Shard]bool{}
	for name := range l.Buckets {
		s := l.SchemeOf(name)
		if s == nil {
			continue
		}
		expands, fitting[s.ShardOf(g)] = expands || len(s.Keep) > 0, true
		if s.IsRecoding() {
			fitting[s.Reverse().ShardOf(g)] = true
		}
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
func (w *worker) reportExpansions(ctx context.Context, l *layout.Snapshot, stamp string) bool {
	expanded := slices.DeleteFunc(l.CodedBuckets(), func(name string) bool {
		isPart := func(bucket string) bool { return l.SubjectOf(bucket) == name }
		return l.SchemeOf(name).State != erasure.Expanding || !w.queue.isExpanded(isPart, stamp)
	})
	return w.report(ctx, expanded, func(l *layout.Snapshot) bool { return stampOf(l, w.b.ID(), l.CodedBuckets()) == stamp })
}

// report records in the layout that the backend has converted its shards of some buckets. It stops if a newer layout
// makes that result obsolete. It returns false if a proposal has failed.
func (v *converter) report(ctx context.Context, buckets []string, isCurrent func(*layout.Snapshot) bool) bool {
	for _, name := range buckets {
		l, id := v.c.host.Layout(), v.b.ID()
		if !l.MustConvert(name, l.Backend(id)) || !isCurrent(l) {
			continue
		}
		next, err := l.EditErasure().FinishConversion(name, id)
		if err == nil {
			ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
			err = v.c.host.Propose(ctx, next)
			cancel()
		}
		if err != nil {
			v.c.log.Debug("cannot record the end of a conversion yet", "backend", id.Short(), "bucket", name, "err", err)
			return false
		}
	}
	return true
}

// adopt waits for the writes of older layouts, so that a sweep sees them.
func (v *converter) adopt(l *layout.Snapshot) error {
	return foci.Except(v.b.Adopt(l.Epoch, l.OwnedSince), foci.ReadOnly)
}
