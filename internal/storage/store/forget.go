package store

import (
	"cmp"
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/index"
)

const (
	// forgetStep is the number of objects that Forget deletes in one step.
	forgetStep = 256
	// forgetReads is the number of records that Forget reads between two calls of afterStep. Each read can cost a seek.
	forgetReads = 4
)

// Forget deletes all objects and chunks in the given token ranges, including their history. Hints for those objects are
// kept. Use Forget for ranges that have moved to other backends: it writes no tombstones and raises no watermark.
// Compaction reclaims the space later.
//
// Forget works in steps. After each step it calls afterStep with the number of objects deleted in that step. That
// function is allowed to block. Most steps only read, and delete no object. An object that receives a record during its
// deletion is kept, but may lack noncurrent versions.
//
// After a successful call, neither a restart nor an index rebuild brings the objects back. Replay ignores a record in
// these ranges if the record's epoch is lower than cutoffEpoch. A layout of that epoch or a later one may assign the
// ranges to the backend again.
//
// Kinds of errors: Canceled, ReadOnly, NotReady, Closed; Corrupt, at the end, if objects
// were left because none of their records can be read.
func (r *Ranges) Forget(ctx context.Context, tokenRanges []ring.TokenRange, cutoffEpoch foci.Epoch, afterStep func(objects int)) (objects int, err error) {
	if err := r.health.WriteRefusal(); err != nil {
		return 0, err
	}
	r.reader.Visible().ChangeForgotten(func(f *index.Forgotten) index.Forgotten { return f.With(tokenRanges) })
	f := &forgetRun{ranges: r, ctx: ctx, afterStep: afterStep}
	var canceled error
	for _, a := range tokenRanges {
		if err := f.tokenRange(a); foci.KindOf(err) == foci.Canceled && err != nil {
			canceled = err // still record the progress: the backend may own the ranges again before the next run
			break
		} else if err != nil {
			return f.objects, err
		}
	}
	if err := r.reader.Enter(); err != nil {
		return f.objects, err
	}
	defer r.reader.Leave()
	if err := r.health.FlushIndex(); err != nil {
		return f.objects, cmp.Or(canceled, err)
	}
	if err := r.dir.SaveForgotten(f.deletedRanges, cutoffEpoch); err != nil {
		return f.objects, cmp.Or(canceled, err)
	}
	r.compaction.Wake()
	return f.objects, cmp.Or(canceled, f.firstErr)
}

// forgetRun is one run of Forget.
type forgetRun struct {
	ranges        *Ranges
	ctx           context.Context
	afterStep     func(objects int)
	objects       int
	deletedRanges []ring.TokenRange // token ranges that have been deleted completely
	firstErr      error             // error of the first object that could not be deleted
}

func (f *forgetRun) tokenRange(a ring.TokenRange) error {
	after, last := a.IDs()
	for {
		ids, err := f.ranges.idsAfter(after, last)
		if err == nil && len(ids) == 0 {
			f.deletedRanges = append(f.deletedRanges, a)
		}
		if err != nil || len(ids) == 0 {
			return err
		}
		n, err := f.step(ids)
		f.objects += n
		if err != nil {
			if p := after.Prefix(); p > a.First { // another object may have the prefix p
				f.deletedRanges = append(f.deletedRanges, ring.TokenRange{First: a.First, Last: p - 1})
			}
			return err
		}
		f.afterStep(n)
		after = ids[len(ids)-1]
	}
}

// idsAfter returns the next objects and chunks in a range.
func (r *Ranges) idsAfter(startID, endID foci.ID) (ids []foci.ID, err error) {
	if err := r.reader.Enter(); err != nil {
		return nil, err
	}
	defer r.reader.Leave()
	err = r.reader.Index().Objects(startID, endID, func(id foci.ID, _ *index.Summary) bool {
		if id != startID {
			ids = append(ids, id)
		}
		return len(ids) < forgetStep
	})
	return ids, err
}

// step deletes the given objects, waits for the result, and returns the number deleted.
func (f *forgetRun) step(ids []foci.ID) (n int, err error) {
	var items []commit.Item
	for i := range ids {
		if i > 0 && i%forgetReads == 0 {
			f.afterStep(0)
		}
		switch r, seen, err := f.ranges.reader.AnyRecord(&ids[i]); {
		case foci.KindOf(err) == foci.Corrupt:
			f.firstErr = cmp.Or(f.firstErr, err)
		case err != nil:
			return 0, err
		case r != nil: // otherwise the object is already gone
			items = append(items, commit.EraseItem(r, seen, nil))
		}
	}
	return f.erase(items)
}

// erase commits erase items, and returns the number of deleted objects.
func (f *forgetRun) erase(items []commit.Item) (n int, err error) {
	type outcome struct {
		stays bool
		err   error
	}
	ended := make(chan outcome, len(items))
	sent := 0
	for _, it := range items {
		if sum := &it.Cached.Row; sum.Total > maxErasedRecords && sum.HasVersions() {
			if it.Cached, err = f.shrink(&it.Rec.Record, sum); err != nil {
				break
			}
		}
		it.Done = func(stays bool, err error) { ended <- outcome{stays, err} }
		if err = f.send(it); err != nil {
			break
		}
		sent++
	}
	for range sent {
		o := <-ended
		if o.err == nil && !o.stays {
			n++
		}
		err = cmp.Or(err, o.err)
	}
	return n, err
}

// send queues an item. It waits while the queue has no room.
func (f *forgetRun) send(it commit.Item) error {
	return f.ranges.queue.PutWhenRoom(f.ctx, it, f.ranges.closing)
}
