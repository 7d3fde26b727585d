package coder

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/memory"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/core/coded"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/store"
)

// This file converts buckets from one code to another. A backend sweeps its log for records of the old code, and converts
// them on all replicas, one batch at a time. The replicas have stored the records in nearly the same order, so their old
// segments become garbage one after the other, and compaction copies little.
//
// The sweep does not use the backend's queue, because it must stop at a batch that is blocked by a full or unavailable
// disk. The queue's rebuilds and shrinks continue meanwhile.

const (
	// recodeTimeout limits the three steps of one record, each of which waits for a batch on every disk.
	recodeTimeout = 3 * requestTimeout
	// maxRecodeRecords limits a batch of small records. Each record has a request open in every group.
	maxRecodeRecords = 256
	// maxRecodeBatches limits the batches that the backends of a node convert at once.
	maxRecodeBatches = 2
	// reclaimEvery is how often a converting backend checks its free space.
	reclaimEvery = 2 * time.Second
	// lowSpaceShare defines low space. When less than 1/lowSpaceShare of a disk is free, compaction also accepts
	// segments with little garbage.
	lowSpaceShare = 10
)

// recoder converts the records of one backend under one stamp of the layout; see [stampOf].
type recoder struct {
	converter
	layout  *layout.Snapshot // layout is the first layout with the stamp.
	buckets []string         // buckets lists the entries that are being recoded.
	stamp   string
	stop    func() // stop ends the recoder, and waits for its goroutine.

	mu        sync.Mutex
	left      map[string]Backlog // left counts the records that the running pass has not converted. It is guarded by mu.
	isCounted bool               // isCounted reports that left is complete. It is guarded by mu.
	unclean   map[string]bool    // unclean marks the entries that need another pass. It is guarded by mu.
	hasFailed bool               // hasFailed reports that the running pass has left a record unconverted. It is guarded by mu.
}

// followRecoding starts or stops the backend's recoder, as the layout demands. It also makes room for the conversion, and reports
// whether it must be called again for that purpose.
func (w *worker) followRecoding(ctx context.Context, l *layout.Snapshot) (isRecoding bool) {
	lb := l.Backend(w.b.ID())
	buckets := slices.DeleteFunc(l.RecodingBuckets(), func(name string) bool { return lb == nil || !l.SchemeOf(name).Awaits(lb.Group) })
	isRecoding = len(buckets) > 0
	w.makeRoom(isRecoding)
	buckets = slices.DeleteFunc(buckets, func(name string) bool { return !l.MustConvert(name, lb) || !l.HasTurn(name, lb.Group) })
	if len(buckets) == 0 {
		w.stopRecoder()
		return isRecoding
	}
	stamp := stampOf(l, lb.ID, buckets)
	if r := w.recoder.Load(); r != nil && r.stamp == stamp {
		return true
	}
	w.stopRecoder()
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	w.c.mu.Lock()
	r := &recoder{converter: w.c.newConverter(w.b), layout: l, buckets: buckets, stamp: stamp, stop: func() { cancel(); running.Wait() }}
	w.c.mu.Unlock()
	w.recoder.Store(r)
	running.Go(func() { r.run(ctx, l) })
	return true
}

func (w *worker) stopRecoder() {
	if r := w.recoder.Swap(nil); r != nil {
		r.stop()
	}
}

// makeRoom lowers the threshold of compaction when a conversion runs short of space, and when the conversion has ended.
// If the replicas' logs differ in their order, or hold other buckets too, it is possible that no segment reaches the
// usual threshold.
func (w *worker) makeRoom(isRecoding bool) {
	if isRecoding && time.Since(w.spaceChecked) < reclaimEvery || !isRecoding && w.spaceChecked.IsZero() {
		return
	}
	if d := w.b.DiskSpace(); !isRecoding || d.Free < max(d.Total/lowSpaceShare, 2*erasure.Headroom(d.Total)) {
		w.b.Compaction().ReclaimMoved()
	}
	w.spaceChecked = time.Time{}
	if isRecoding {
		w.spaceChecked = time.Now()
	}
}

// run repeats passes until a pass finds no record in a bucket's old code. It then records in the layout that the
// backend has converted the bucket.
func (r *recoder) run(ctx context.Context, l *layout.Snapshot) {
	for delay := time.Duration(0); wait.For(ctx, delay); {
		took, err := r.pass(ctx, l)
		if err != nil {
			r.c.log.Debug("cannot list the records to recode", "backend", r.b.ID().Short(), "err", err)
		}
		clean := slices.DeleteFunc(slices.Clone(r.buckets), func(name string) bool { return err != nil || r.unclean[name] || r.unclean[""] })
		isCurrent := func(l *layout.Snapshot) bool { return stampOf(l, r.b.ID(), r.buckets) == r.stamp }
		for len(clean) > 0 && !r.report(ctx, clean, isCurrent) {
			if !wait.For(ctx, minPause) {
				return
			}
		}
		if err != nil || r.hasFailed || len(clean) > 0 {
			delay = min(max(backoff.Policy{First: settleTime, Max: maxDelay}.Next(delay), sweepIdleRatio*took), maxSweepPause)
		} else {
			delay = minPause
		}
	}
}

// pass gives each record one attempt. It returns the time for which the sweep has read the disk.
func (r *recoder) pass(ctx context.Context, l *layout.Snapshot) (took time.Duration, err error) {
	r.mu.Lock()
	r.left, r.unclean, r.isCounted, r.hasFailed = map[string]Backlog{}, map[string]bool{}, false, false
	r.mu.Unlock()
	if err := r.adopt(l); err != nil {
		return 0, err
	}
	sweep := r.b.Forms().Sweep(store.SweepOptions{
		MaxHeld: maxSwept, Want: func(h *store.HeldRecord) bool { return r.wants(l, h) }, Count: func(h *store.HeldRecord) { r.count(h, 1) },
	})
	for !sweep.IsDone() {
		page, stepTook, err := step(ctx, r.reading, sweep)
		if err != nil {
			return 0, err
		}
		took += stepTook
		r.mu.Lock()
		r.isCounted = sweep.IsCounted()
		r.mu.Unlock()
		for len(page) > 0 && ctx.Err() == nil {
			page = r.convertBatch(ctx, page)
		}
	}
	return took, context.Cause(ctx)
}

// wants reports whether a record keeps the backend from finishing. A record whose bucket is unknown may belong to any of the buckets.
func (r *recoder) wants(l *layout.Snapshot, h *store.HeldRecord) bool {
	lb := l.Backend(r.b.ID())
	return !h.Entry.Shard.IsFull() && slices.ContainsFunc(r.buckets, func(name string) bool {
		return (h.Bucket == "" || l.SubjectOf(h.Bucket) == name) && h.Entry.Shard != l.SchemeOf(name).ShardOf(lb.Group)
	}) && serves(l, lb, h.ID)
}

// count adds a record to the remaining work, or removes it if sign is -1.
func (r *recoder) count(h *store.HeldRecord, sign int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	b := r.left[h.Bucket]
	b.Records, b.Bytes = max(0, b.Records+sign), max(0, b.Bytes+sign*int64(h.Entry.StoredSize()))
	r.left[h.Bucket] = b
}

// addBacklog adds the recoder's remaining work to a backend's backlog.
func (r *recoder) addBacklog(all map[string]Backlog) {
	r.mu.Lock()
	left, isCounted := maps.Clone(r.left), r.isCounted
	r.mu.Unlock()
	delete(left, "")
	for name, b := range left {
		all[name] = all[name].plus(b)
	}
	for _, name := range r.buckets {
		b := all[name]
		b.Scanning = b.Scanning || !isCounted
		all[name] = b
	}
}

// convertBatch converts the leading records, and returns the remaining records. It waits for as long as a record is
// blocked by a full or unavailable disk, because each further batch could leave full copies behind.
func (r *recoder) convertBatch(ctx context.Context, page []store.HeldRecord) (rest []store.HeldRecord) {
	// The node's batches take at most half of the headroom, even if one disk gets a copy of every record.
	limit := min(memory.Size(4<<20, 32<<20), int64(erasure.Headroom(r.b.DiskSpace().Total)/2/maxRecodeBatches))
	n, bytes := 0, int64(0)
	for ; n < min(len(page), maxRecodeRecords) && bytes < limit; n++ {
		bytes += int64(page[n].Entry.StoredSize())
	}
	batch, delay := page[:n], time.Duration(0)
	for len(batch) > 0 && wait.For(ctx, delay) {
		batch, delay = r.attempt(ctx, batch), backoff.Policy{First: minPause, Max: roundTime}.Next(delay)
	}
	return page[n:]
}

// attempt gives each record of a batch one attempt, and returns the records that are blocked.
func (r *recoder) attempt(ctx context.Context, batch []store.HeldRecord) (blocked []store.HeldRecord) {
	select {
	case r.c.recoding <- struct{}{}:
		defer func() { <-r.c.recoding }()
	case <-ctx.Done():
		return nil
	}
	tasks, outcomes := make([]*task, len(batch)), make([]outcome, len(batch))
	for i, h := range batch {
		tasks[i] = &task{HeldRecord: h, mayRecode: true, ended: func(o outcome) { outcomes[i] = o }}
	}
	// The scrub replaces a record whose header is unreadable.
	r.convert(ctx, slices.DeleteFunc(slices.Clone(tasks), func(t *task) bool { return t.Bucket == "" }), anySpare)
	for i, t := range tasks {
		if t.isBlocked && outcomes[i] != done && outcomes[i] != ignored {
			blocked = append(blocked, batch[i])
		} else {
			r.note(t, outcomes[i])
		}
	}
	return blocked
}

// note records the outcome of a task. The actions Recode and TakeOldShard can leave shards of the old code behind, so
// another pass must follow them.
func (r *recoder) note(t *task, o outcome) {
	isLeft := o != done && o != ignored
	if !isLeft {
		r.count(&t.HeldRecord, -1)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hasFailed = r.hasFailed || isLeft
	if isLeft || o == done && (t.action == erasure.Recode || t.action == erasure.TakeOldShard) {
		r.unclean[r.layout.SubjectOf(t.Bucket)] = true
	}
	if b := r.left[t.Bucket]; o == lost {
		b.Lost++
		r.left[t.Bucket] = b
	}
}

// recodeAll reads the records in log order, and then converts them together, so that the writes of each step share their fsyncs.
// The batch takes one turn of the backend's disk, so the conversion yields to clients and rebuilds. Unlike other turns, this
// turn includes requests to other nodes. Those requests need no turn at their receivers, so no two nodes wait for each other.
func (v *converter) recodeAll(ctx context.Context, batch []*task) {
	if len(batch) == 0 {
		return
	}
	v.pace.SetPriority(pace.Normal)
	_ = v.pace.Do(ctx, func() (bytes int64, _ error) { // Do fails only when the context ends, which stops the recoder too.
		v.takeAll(ctx, batch)
		batch = slices.DeleteFunc(batch, func(t *task) bool { return t.result == nil })
		each(batch, maxRecodeRecords, func(t *task) {
			if err := v.c.recode(ctx, t); err != nil {
				v.c.log.Debug("cannot recode a record yet", "id", t.ID.Short(), "version", t.Entry.Version, "err", err)
				t.isBlocked = slices.Contains(blockingKinds, foci.KindOf(err))
				t.end(waiting)
			} else {
				t.end(done)
			}
		})
		for _, t := range batch {
			bytes += int64(t.Entry.StoredSize())
		}
		return bytes, nil
	})
}

// blockingKinds are the errors that would affect the following records too.
var blockingKinds = []foci.Kind{foci.ReadOnly, foci.Busy, foci.NotReady, foci.Unreachable, foci.OutcomeUnknown}

// recode converts a task's record on all replicas. The task's result is the full copy.
func (c *Coder) recode(ctx context.Context, t *task) error {
	if err := t.result.Check(); err != nil {
		return err
	}
	p := c.host.Peer()
	cfg, err := p.Config(t.Bucket, t.ID, foci.Quorum, p.Now()+recodeTimeout)
	if err != nil {
		return err
	}
	m := coded.NewRecode(cfg, *t.result, t.census)
	p.RunAndWait(ctx, m, peer.Op{ID: t.ID, Bucket: t.Bucket, Class: foci.Recovery, Deadline: cfg.Deadline})
	return m.Err()
}
