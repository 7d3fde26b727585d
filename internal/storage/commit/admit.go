package commit

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/core/paxos/promise"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/hints"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/plan"
	"github.com/foci-store/foci/internal/storage/segment"
)

// admit validates one item in log order, and either adds the item to the batch or calls the item's
// done callback.
func (c *committer) admit(batch *commitBatch, it *Item) {
	switch {
	case it.erase:
		c.erase(batch, it)
		return
	case it.renumberAs != "":
		c.renumber(batch, it)
		return
	case it.fill != nil:
		c.fill(batch, it)
		return
	case it.prepare != nil:
		c.promise(batch, it)
		return
	case it.From != segment.Loc{}:
		c.relocate(batch, it)
		return
	case it.Store == nil && it.Rec.Copy:
		c.admitRewrittenControl(batch, it)
		return
	case it.Store == nil:
		c.admitControl(batch, it)
		return
	}
	c.admitWrite(batch, it)
}

// admitWrite is [committer.admit] for an item from [store.Backend.Put].
func (c *committer) admitWrite(batch *commitBatch, it *Item) {
	r := &it.Store.Record
	if err := c.checkEpoch(it.Store); err != nil {
		c.refuse(it, err)
		return
	}
	o := c.open(it, &r.ID)
	if o == nil {
		return
	}
	defer c.plan.Close(&r.ID, o)
	if err := c.limitFloor(o, it); err != nil {
		c.refuse(it, err)
		return
	}
	r = it.objectRecord()
	at, found, err := c.plan.Find(o, &r.ID, r.Version)
	if err == nil && found {
		err = object.SameContent(&at.Entry, &r.Entry)
		if err == nil && !it.Store.Held && !it.Store.Reform && !isExempt(it.Store, &o.Row().ReplicaState) {
			err = c.promises.CheckAcknowledgeable(r.ID, r.Op, r.Version)
		}
	}
	if err == nil {
		err = erasure.CheckReplacement(at.Entry.Shard, found, it.Store)
	}
	if err != nil {
		c.refuse(it, err)
		return
	}
	if found && erasure.Replaces(at.Entry.Shard, it.Store) {
		c.replaceForm(batch, o, it, &at.Placed)
		return
	}
	if found || it.Store.Reform {
		c.reportDuplicate(it, batchOf(&at))
		return
	}
	isNeeded, err := c.validate(it.Store, o)
	if err != nil {
		c.refuse(it, err)
		return
	}
	if !isNeeded {
		last := o.LastPending() // The version is erased, but the erasure may not be durable yet.
		c.reportDuplicate(it, batchOf(&last))
		return
	}
	it.mayExpire = c.applier.manifests.MayExpire(r, o.Row())
	c.appendItem(batch, o, it)
}

// validate returns an error if a new record must be rejected. The result is false if the record must be acknowledged without
// being stored; see [versionset.AdmitLate].
func (c *committer) validate(s *wire.Store, o *plan.Object) (isNeeded bool, err error) {
	switch exempt, err := c.admitVersions(s, &o.Row().ReplicaState); {
	case err != nil:
		return false, err
	case exempt:
		return c.plan.AdmitLate(o, s, c.watermarks.Of(s.Record.ID.Prefix()))
	}
	return true, c.validateOrder(s, &o.Row().ReplicaState)
}

// validateOrder applies the rules for a record that may change the content. replicaState is the current state of the record's object.
func (c *committer) validateOrder(s *wire.Store, replicaState *record.ReplicaState) error {
	if err := object.AdmitGuess(s, replicaState, c.opts.Now()); err != nil {
		return err
	}
	c.promises.AddEvidence(s)
	err := object.Admit(s, replicaState.Newest, c.watermarks.Of(s.Record.ID.Prefix()), c.opts.Now())
	if err == nil { // replay skips this check: compaction can move a base record after its appends in the log
		err = object.Fits(replicaState, &s.Record.Entry)
	}
	if err == nil {
		err = promise.Fenced(s, replicaState)
	}
	if err == nil {
		err = c.promises.Validate(s)
	}
	return err
}

// open returns the pending state of the item's object. The caller must call [plan.Plan.Close]
// afterwards. If the index cannot be read, open fails the item and returns nil.
func (c *committer) open(it *Item, id *foci.ID) *plan.Object {
	if it.Cached.Batch < c.lastReleased {
		it.Cached.Known = false // the cached row may be stale
	}
	o, err := c.plan.Open(id, it.Cached.Summary())
	if err != nil {
		c.refuse(it, err)
		return nil
	}
	return o
}

// relocate adds a compaction copy or drop to the batch. If the record has left the location where
// compaction found it, relocate changes nothing and reports a duplicate.
func (c *committer) relocate(batch *commitBatch, it *Item) {
	r := &it.Rec.Record
	o := c.open(it, &r.ID)
	if o == nil {
		return
	}
	defer c.plan.Close(&r.ID, o)
	at, found := plan.Record{Placed: index.Place(r, it.From)}, true
	var err error
	// If the object has no pending records, compaction's view of the index is still current.
	if !it.Cached.Known || o.HasPending() {
		at, found, err = c.plan.Find(o, &r.ID, r.Version)
	}
	if err == nil && found {
		at.Live, err = c.plan.IsLive(o, &r.ID, &at.Placed)
	}
	if err != nil {
		c.refuse(it, err)
		return
	}
	if !found || at.Loc != it.From {
		c.reportDuplicate(it, batchOf(&at)) // wait for a pending copy: its location must be visible before the old segment is removed
		return
	}
	if it.Drop {
		at.Batch = batch
		if at.Live {
			c.advanceLog(batch)
		}
		err = c.plan.Remove(batch.rows, o, r, at, &batch.totals)
	} else {
		loc := c.log.Append(it.Rec)
		err = c.plan.Move(batch.rows, o, it.Rec, &at.Placed, plan.Record{Placed: index.Place(r, loc), Batch: batch, Live: at.Live}, &batch.totals)
	}
	if err != nil {
		panic(err) // Rows are built in memory, so only a bug can cause an error.
	}
	batch.items, batch.ids = append(batch.items, *it), append(batch.ids, r.ID)
}

// reportDuplicate reports a duplicate to the item's caller. If the original is in a pending batch, the
// caller waits for that batch.
func (c *committer) reportDuplicate(it *Item, batch *commitBatch) {
	if batch != nil {
		waits, err := batch.share(it)
		if waits {
			return
		}
		if err != nil { // durable, but not visible
			c.refuse(it, err)
			return
		}
	}
	c.queue.finish(*it)
	it.Done(true, nil)
}

func (c *committer) refuse(it *Item, err error) {
	c.queue.finish(*it)
	it.Done(false, err)
}

// admitControl adds an epoch, watermark or hint record to the batch. An epoch that the log
// already has is not written again.
func (c *committer) admitControl(batch *commitBatch, it *Item) {
	switch it.Rec.Kind {
	case segment.Epoch:
		if c.adopt(batch, it) {
			return
		}
	case segment.Watermark:
		raised := c.watermarks.Raise(segment.WatermarkOf(it.Rec))
		if len(raised) > index.MaxWatermarks {
			c.refuse(it, foci.Errorf(foci.TooLarge, "cannot raise the watermark: the backend would exceed its limit of %d watermark ranges", index.MaxWatermarks))
			return
		}
		c.watermarks = raised
	case segment.Hint, segment.Unhint:
		if err := hints.Apply(batch.rows, it.Rec); err != nil {
			panic(err) // Rows are built in memory, so only a bug can cause an error.
		}
	}
	if it.sweptAt != 0 {
		if err := batch.rows.SetSweptAt(it.sweptAt); err != nil {
			panic(err) // Rows are built in memory, so only a bug can cause an error.
		}
	}
	c.log.Append(it.Rec)
	batch.items = append(batch.items, *it)
}

// admitRewrittenControl adds a control record that compaction rewrites to the batch. Epochs and
// watermarks are written with their current values, which may have changed since compaction read
// them.
func (c *committer) admitRewrittenControl(batch *commitBatch, it *Item) {
	switch it.Rec.Kind {
	case segment.Epoch:
		it.Rec.Entry.Size = uint64(c.epoch)
		c.log.Append(it.Rec)
	case segment.Watermark:
		from, to, _ := segment.WatermarkOf(it.Rec)
		for _, r := range c.watermarks.Ranges() {
			if r.To < from || r.From > to {
				continue
			}
			rec := absoluteRecord(r)
			rec.Origin = it.Rec.Origin
			c.log.Append(rec)
		}
	default:
		if err := hints.Apply(batch.rows, it.Rec); err != nil {
			panic(err) // Rows are built in memory, so only a bug can cause an error.
		}
		c.log.Append(it.Rec)
	}
	batch.items = append(batch.items, *it)
}

// absoluteRecord returns a record that sets a range's watermark instead of raising it.
func absoluteRecord(r index.WatermarkRange) *segment.Record {
	rec := segment.WatermarkRecord(r.From, r.To, r.Watermark.Version)
	rec.Copy, rec.Absolute, rec.Entry.Size = true, true, r.Watermark.Drops
	return rec
}
