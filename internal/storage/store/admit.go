package store

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/core/paxos/promise"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// admit validates one item in log order, and either adds the item to the batch or calls the item's
// done callback.
func (c *committer) admit(batch *commitBatch, it *item) {
	switch {
	case it.erase:
		c.erase(batch, it)
		return
	case it.renumberAs != "":
		c.renumber(batch, it)
		return
	case it.prepare != nil:
		c.promise(batch, it)
		return
	case it.from != segment.Loc{}:
		c.relocate(batch, it)
		return
	case it.store == nil && it.rec.Copy:
		c.admitRewrittenControl(batch, it)
		return
	case it.store == nil:
		c.admitControl(batch, it)
		return
	}
	c.admitWrite(batch, it)
}

// admitWrite is [committer.admit] for an item from [Backend.Put].
func (c *committer) admitWrite(batch *commitBatch, it *item) {
	r := &it.store.Record
	if err := c.checkEpoch(it.store); err != nil {
		c.refuse(it, err)
		return
	}
	o := c.open(it, &r.ID)
	if o == nil {
		return
	}
	defer c.plan.close(&r.ID, o)
	if err := c.limitFloor(o, it); err != nil {
		c.refuse(it, err)
		return
	}
	r = it.objectRecord()
	at, found, err := c.plan.find(o, &r.ID, r.Version)
	if err == nil && found {
		err = object.SameContent(&at.Entry, &r.Entry)
		if err == nil && !it.store.Held && !it.store.Reform && !isExempt(it.store, &o.Row().ReplicaState) {
			err = c.promises.checkAcknowledgeable(r.ID, r.Op, r.Version)
		}
	}
	if err != nil {
		c.refuse(it, err)
		return
	}
	if found && erasure.Replaces(at.Entry.Shard, it.store) {
		c.replaceForm(batch, o, it, &at.Placed)
		return
	}
	if found || it.store.Reform {
		c.reportDuplicate(it, batchOf(&at))
		return
	}
	if err := c.validate(it.store, &o.Row().ReplicaState); err != nil {
		c.refuse(it, err)
		return
	}
	it.mayExpire = c.applier.heads.mayExpire(r, o.Row())
	c.appendItem(batch, o, it)
}

// validate returns an error if a new record must be rejected. replicaState is the current state of
// the record's object.
func (c *committer) validate(s *wire.Store, replicaState *record.ReplicaState) error {
	if exempt, err := c.admitVersions(s, replicaState); exempt || err != nil {
		return err
	}
	if err := object.AdmitGuess(s, replicaState, c.opts.Now()); err != nil {
		return err
	}
	c.promises.addEvidence(s)
	err := object.Admit(s, replicaState.Newest, c.watermarks.Of(s.Record.ID.Prefix()), c.opts.Now())
	if err == nil { // replay skips this check: compaction can move a base record after its appends in the log
		err = object.Fits(replicaState, &s.Record.Entry)
	}
	if err == nil {
		err = promise.Fenced(s, replicaState)
	}
	if err == nil {
		err = c.promises.validate(s)
	}
	return err
}

// open returns the pending state of the item's object. The caller must call [plan.close]
// afterwards. If the index cannot be read, open fails the item and returns nil.
func (c *committer) open(it *item, id *foci.ID) *pendingObject {
	if it.cached.batch < c.lastReleased {
		it.cached.known = false // the cached row may be stale
	}
	o, err := c.plan.open(id, it.cached.Summary())
	if err != nil {
		c.refuse(it, err)
		return nil
	}
	return o
}

// relocate adds a compaction copy or drop to the batch. If the record has left the location where
// compaction found it, relocate changes nothing and reports a duplicate.
func (c *committer) relocate(batch *commitBatch, it *item) {
	r := &it.rec.Record
	o := c.open(it, &r.ID)
	if o == nil {
		return
	}
	defer c.plan.close(&r.ID, o)
	at, found := placed{Placed: index.Place(r, it.from)}, true
	var err error
	// If the object has no pending records, compaction's view of the index is still current.
	if !it.cached.known || o.HasPending() {
		at, found, err = c.plan.find(o, &r.ID, r.Version)
	}
	if err == nil && found {
		at.live, err = c.plan.isLive(o, &r.ID, &at.Placed)
	}
	if err != nil {
		c.refuse(it, err)
		return
	}
	if !found || at.Loc != it.from {
		c.reportDuplicate(it, batchOf(&at)) // wait for a pending copy: its location must be visible before the old segment is removed
		return
	}
	if it.drop {
		if at.batch = batch; at.live {
			c.advanceLog(batch)
		}
		err = c.plan.remove(batch.rows, o, r, at, &batch.totals)
	} else {
		loc := c.log.Append(it.rec)
		err = c.plan.move(batch.rows, o, r, &at.Placed, placed{Placed: index.Place(r, loc), batch: batch, live: at.live}, &batch.totals)
	}
	if err != nil {
		panic(err) // as in admit
	}
	batch.items, batch.ids = append(batch.items, *it), append(batch.ids, r.ID)
}

// reportDuplicate reports a duplicate to the item's caller. If the original is in a pending batch, the
// caller waits for that batch.
func (c *committer) reportDuplicate(it *item, batch *commitBatch) {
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
	it.done(true, nil)
}

func (c *committer) refuse(it *item, err error) {
	c.queue.finish(*it)
	it.done(false, err)
}

// admitControl adds an epoch, watermark or hint record to the batch. An epoch that the log
// already has is not written again.
func (c *committer) admitControl(batch *commitBatch, it *item) {
	switch it.rec.Kind {
	case segment.Epoch:
		if c.adopt(batch, it) {
			return
		}
	case segment.Watermark:
		raised := c.watermarks.Raise(watermarkOf(it.rec))
		if len(raised) > index.MaxWatermarks {
			c.refuse(it, foci.Errorf(foci.TooLarge, "cannot raise the watermark: the backend would exceed its limit of %d watermark ranges", index.MaxWatermarks))
			return
		}
		c.watermarks = raised
	case segment.Hint, segment.Unhint:
		if err := hintRow(batch.rows, it.rec); err != nil {
			panic(err) // as in admit
		}
	}
	if it.sweptAt != 0 {
		if err := batch.rows.SetSweptAt(it.sweptAt); err != nil {
			panic(err) // as in admit
		}
	}
	c.log.Append(it.rec)
	batch.items = append(batch.items, *it)
}

// admitRewrittenControl adds a control record that compaction rewrites to the batch. Epochs and
// watermarks are written with their current values, which may have changed since compaction read
// them.
func (c *committer) admitRewrittenControl(batch *commitBatch, it *item) {
	switch it.rec.Kind {
	case segment.Epoch:
		it.rec.Entry.Size = uint64(c.epoch)
		c.log.Append(it.rec)
	case segment.Watermark:
		from, to, _ := watermarkOf(it.rec)
		for _, r := range c.watermarks.Ranges() {
			if r.To < from || r.From > to {
				continue
			}
			rec := absoluteRecord(r)
			rec.Origin = it.rec.Origin
			c.log.Append(rec)
		}
	default:
		if err := hintRow(batch.rows, it.rec); err != nil {
			panic(err) // as in admit
		}
		c.log.Append(it.rec)
	}
	batch.items = append(batch.items, *it)
}

// absoluteRecord returns a record that sets a range's watermark instead of raising it.
func absoluteRecord(r index.WatermarkRange) *segment.Record {
	rec := watermarkRecord(r.From, r.To, r.Watermark.Version)
	rec.Copy, rec.Absolute, rec.Entry.Size = true, true, r.Watermark.Drops
	return rec
}
