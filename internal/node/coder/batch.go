package coder

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/coded"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/store"
)

// This file carries out the actions in batches. A batch computes its new forms in log order, and then stores them together,
// so that they share their fsyncs. The next batch is computed while the previous batch is stored.

const (
	maxBatchRecords = 1024
	// readBudget limits the content that one backend reads from other replicas at once. Each read counts as at least
	// minReadCost, because many concurrent reads would reach the sources out of order.
	readBudget  = 4 * foci.MaxPayload
	minReadCost = readBudget / 8
)

// carryOut performs the actions of the tasks in their order, and ends the tasks.
func (v *converter) carryOut(ctx context.Context, tasks []*task) {
	var storing sync.WaitGroup
	defer storing.Wait()
	for len(tasks) > 0 {
		batch := nextBatch(tasks, v.pace.StepBytes())
		tasks = tasks[len(batch):]
		if batch[0].action == erasure.Shrink {
			v.shrinkAll(ctx, batch)
		} else {
			v.takeAll(ctx, batch)
		}
		storing.Wait()
		storing.Go(func() { v.storeAll(ctx, batch) })
	}
}

// nextBatch returns the leading tasks whose new forms total about maxBytes. A batch never mixes Shrink with other
// actions.
func nextBatch(tasks []*task, maxBytes int64) []*task {
	var bytes int64
	for i, t := range tasks {
		bytes += int64(t.form().Length(t.Entry.StoredSize()))
		isFull := i == maxBatchRecords || i > 0 && bytes > maxBytes+maxBytes/32 // The margin covers the shards' checksums.
		if isFull || (t.action == erasure.Shrink) != (tasks[0].action == erasure.Shrink) {
			return tasks[:i]
		}
	}
	return tasks
}

// mayBegin reports whether a task's result could be stored at the moment. If not, mayBegin ends the task.
func (v *converter) mayBegin(ctx context.Context, t *task) bool {
	if ctx.Err() != nil || v.stalls.of(t).isActive(time.Now()) {
		t.end(waiting)
		return false
	}
	return true
}

// fail ends a task after an error. It charges the rate limit, because a failed attempt may have read as much as a successful attempt.
func (v *converter) fail(ctx context.Context, t *task, err error) {
	v.c.log.Debug("cannot convert a record yet", "backend", v.b.ID().Short(), "id", t.ID.Short(), "version", t.Entry.Version, "err", err)
	_ = v.pace.Charge(ctx, int64(t.Entry.StoredSize())) // The task has failed anyway.
	if foci.KindOf(err) == foci.Corrupt && !t.Entry.Shard.IsFull() {
		t.end(lost)
	} else {
		t.end(waiting)
	}
}

// shrinkAll reads the full copies one after the other, and computes their shards.
func (v *converter) shrinkAll(ctx context.Context, batch []*task) {
	turns := v.reading.Loop(ctx.Done())
	defer turns.Release()
	for _, t := range batch {
		if !v.mayBegin(ctx, t) {
			continue
		}
		if !turns.Next(int64(t.Entry.StoredSize())) {
			t.end(waiting)
		} else if err := v.shrink(ctx, t, turns); err != nil {
			turns.Release()
			v.fail(ctx, t, err)
		}
	}
}

// shrink computes the shard of a full copy. If another replica's shard is wrong, it sends that replica the full copy instead.
func (v *converter) shrink(ctx context.Context, t *task, turns *pace.Loop) error {
	full, err := v.b.Forms().Read(t.ID, t.Entry.Version)
	if err == nil {
		err = full.Check()
	}
	if err != nil {
		return err
	}
	if !full.Shard.IsFull() {
		t.end(done)
		return nil
	}
	shard, wrong := t.replica.Shrink(full, t.census)
	if len(wrong) == 0 {
		shard.Meta = bytes.Clone(shard.Meta) // The metadata may share its memory with the full copy.
		t.result = &shard
		return nil
	}
	if v.c.host.Layout().IsLocked(t.Bucket) && !t.census.Outnumbers(wrong) {
		v.c.log.Warn("a full copy of a locked bucket contradicts the shards of other replicas", "groups", wrong, "object", full.Name, "version", full.Version)
		return erasure.ErrUndecodable
	}
	turns.Release()
	for _, g := range wrong {
		err = v.c.replaceShard(ctx, t.census.Epoch, g, full, requestTimeout)
	}
	return cmp.Or(err, error(erasure.ErrUndecodable))
}

// takeAll gets the new forms from other replicas. The reads begin in the order of the batch.
func (v *converter) takeAll(ctx context.Context, batch []*task) {
	var reads sync.WaitGroup
	defer reads.Wait()
	budget := semaphore.NewWeighted(readBudget)
	for _, t := range batch {
		cost := min(max(int64(t.Entry.StoredSize()), minReadCost), readBudget)
		if !v.mayBegin(ctx, t) {
			continue
		}
		if budget.Acquire(ctx, cost) != nil {
			t.end(waiting)
			continue
		}
		reads.Go(func() {
			defer budget.Release(cost)
			if err := v.take(ctx, t); err != nil {
				v.fail(ctx, t, err)
			}
		})
	}
}

// take computes the new form for any action but Shrink. Unless it fails, it sets the task's result or ends the task.
func (v *converter) take(ctx context.Context, t *task) (err error) {
	if !t.form().Form.IsStub() {
		t.result, err = v.c.read(ctx, t.Bucket, coded.Take(t.subject, t.replica.Group, t.action, t.census))
		if !errors.Is(err, erasure.ErrUndecodable) {
			return err
		}
		if t.action = t.replica.GiveUp(t.census); t.action == erasure.Wait {
			return err
		}
		_ = v.pace.Charge(ctx, int64(t.Entry.StoredSize())) // The read was wasted.
	}
	if t.action == erasure.Ignore {
		t.end(ignored)
		return nil
	}
	rec, err := v.b.Forms().Read(t.ID, t.Entry.Version)
	if err == nil {
		rec.Meta = bytes.Clone(rec.Meta) // The metadata may share its memory with a shard.
		t.result = new(erasure.Derive(rec, t.form()))
	}
	return err
}

// form returns the form that the task's action needs.
func (t *task) form() record.Shard {
	if t.action == erasure.Abandon {
		return record.Shard{Form: record.FormUnwritten, Code: t.Entry.Shard.Code}
	}
	return t.action.Form(t.census.Scheme, t.replica.Group)
}

// storeAll stores the results of a batch in one turn of the disk's scheduler, and ends their tasks.
func (v *converter) storeAll(ctx context.Context, batch []*task) {
	var ready []*task
	priority := pace.Normal
	for _, t := range batch {
		if t.result == nil {
			continue
		}
		if err := cmp.Or(ctx.Err(), t.result.Check()); err != nil {
			t.result = nil
			v.fail(ctx, t, err)
			continue
		}
		ready = append(ready, t)
		if t.Entry.Shard.Form == record.FormMissing {
			priority = pace.Restore
		}
	}
	if len(ready) == 0 {
		return
	}
	var results []store.PutResult
	v.pace.SetPriority(priority)
	notBegun := v.pace.Do(ctx, func() (bytes int64, _ error) {
		results = v.put(ready)
		for i, t := range ready {
			if results[i].Err == nil && (t.action == erasure.Shrink || t.result.Shard.Form.IsStub()) {
				bytes += int64(t.result.Length)
			} else if results[i].Err == nil {
				bytes += int64(t.Entry.StoredSize())
			}
		}
		return bytes, nil
	})
	for i, t := range ready {
		t.result = nil
		if results == nil {
			v.fail(ctx, t, notBegun)
		} else {
			v.stored(ctx, t, results[i].Err)
		}
	}
}

// put replaces the forms of the tasks' records, and returns each outcome when the new forms are durable. Each write has the
// epoch of its census, so it fails if the bucket's coding or the record's owners have changed since.
func (v *converter) put(tasks []*task) []store.PutResult {
	writes := make([]*wire.Store, len(tasks))
	for i, t := range tasks {
		writes[i] = &wire.Store{
			Target: wire.Target{Epoch: t.census.Epoch, Group: t.replica.Group}, Record: *t.result, Checked: true,
			Repair: true, Reform: true, From: t.Entry.Shard,
		}
	}
	return v.b.PutAll(writes)
}

// stored ends a task whose write has returned err.
func (v *converter) stored(ctx context.Context, t *task, err error) {
	stall := v.stalls.of(t)
	if err != nil {
		if foci.KindOf(err) == foci.ReadOnly && stall.refused(time.Now()) {
			v.c.log.Warn("the conversion of erasure-coded records pauses until the backend accepts writes", "backend", v.b.ID().Short(), "err", err)
		}
		v.fail(ctx, t, err)
		return
	}
	stall.stored()
	switch {
	case t.action == erasure.Abandon:
		t.end(ignored)
		return
	case t.action == erasure.Shrink:
		v.c.shrunk.Add(1)
	case t.form().Form.IsStub(): // The group has no position in the record's code.
	case t.Entry.Shard.Form.IsStub():
		v.c.rebuilt.Add(1)
	default:
		v.c.expanded.Add(1)
	}
	t.end(done)
}
