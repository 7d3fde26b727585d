package store

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// erase deletes an object from the index, unless the object has received a record since Forget
// or Destroy looked it up.
func (c *committer) erase(batch *commitBatch, it *item) {
	r, saw := &it.rec.Record, it.cached.sum
	o := c.open(it, &r.ID)
	if o == nil {
		return
	}
	defer c.plan.close(&r.ID, o)
	if o.sum.ReplicaState != saw.ReplicaState || o.sum.Versions != saw.Versions || o.sum.Total > saw.Total { // a lower total only means that compaction dropped history
		c.reportDuplicate(it, nil)
		return
	}
	err := c.plan.collectAll(o, &r.ID)
	if err == nil && !it.lists(c.plan.stale) { // Compaction has moved a record.
		c.reportDuplicate(it, nil)
		return
	}
	if err == nil {
		err = c.forgetReplaced(batch.rows, r, func(uint64) bool { return true })
	}
	if err != nil {
		c.refuse(it, err)
		return
	}
	destroyed := onlyTombstone(&o.sum) && !c.watermarks.Of(r.ID.Prefix()).Version.Less(o.sum.ReplicaState.Base)
	batch.erasesData = batch.erasesData || !destroyed
	if err := c.plan.erase(batch, o, r); err != nil {
		panic(err) // as in admit
	}
	c.advanceLog(batch)
	batch.items, batch.ids = append(batch.items, *it), append(batch.ids, r.ID)
}

// lists reports whether it.listed names every given record. It returns true if the erase needs no list.
func (it *item) lists(records []index.Placed) bool {
	return len(it.listed) == 0 || !slices.ContainsFunc(records, func(p index.Placed) bool {
		return !hasEntry(it.listed, destroyedEntryOf(&it.rec.ID, p.Entry.Version, p.Loc))
	})
}

// advanceLog writes one Mark record for a batch that changes the digest without adding a record. Saved
// digest sums are matched by log position, so every change of the digest must advance that position.
func (c *committer) advanceLog(batch *commitBatch) {
	if !batch.erases {
		c.log.Append(&segment.Record{Kind: segment.Mark})
	}
	batch.erases = true
}

// collectAll collects every transaction of an object in p.stale, and its live records and set rows
// in p.setChange.
func (p *plan) collectAll(o *pendingObject, id *foci.ID) (err error) {
	p.stale, p.setChange = p.stale[:0], setChange{}
	for at := range p.transactionsIn(o, id, foci.Version{}, aboveAllVersions, &err) {
		p.stale = append(p.stale, at)
	}
	c, e := &p.setChange, setEditor{p: p, o: o, id: id, err: err}
	for i := range p.stale {
		if at := &p.stale[i]; !at.Entry.Version.Less(o.sum.ReplicaState.Base) || e.refersTo(at) {
			c.lost = append(c.lost, *at)
		}
	}
	if o.sum.HasVersions() {
		e.rowsUpTo(aboveAllVersions, func(v foci.Version, _ versionset.Row) { c.deleted = append(c.deleted, v) })
	}
	return e.err
}

// erase deletes all rows of an object. The caller must have called [plan.collectAll] first.
func (p *plan) erase(batch *commitBatch, o *pendingObject, r *record.Record) error {
	rows, before := batch.rows, &o.sum
	for i := range p.stale {
		at := &p.stale[i]
		countDropped(rows, r.Name.Bucket, &at.Entry)
		batch.totals.Records--
		batch.totals.Bytes -= uint64(at.Entry.Length)
		if before.Total == 1 { // a single transaction has no version row
			continue
		}
		if err := rows.DeleteVersion(&r.ID, at.Entry.Version); err != nil {
			return err
		}
	}
	countErased(rows, r.Name.Bucket, before)
	if err := p.applySetChange(rows, r, foci.Version{}); err != nil {
		return err
	}
	batch.totals.Objects--
	if r.Op != record.OpChunk {
		if err := rows.DeleteName(r.Name); err != nil {
			return err
		}
	}
	batch.changes = p.change(batch.changes, &r.ID, before, &index.Summary{Set: before.Set})
	o.sum, o.first = index.Summary{}, placed{}
	o.entries = append(o.entries, placed{batch: batch, erased: true})
	return rows.DeleteObject(&r.ID)
}

// recordErased records in the batch that the erased records have no index rows on purpose.
// Otherwise a scrub would report the missing rows as damage.
func (c *committer) recordErased(batch *commitBatch) error {
	end := c.log.End()
	return batch.rows.SetForgotten(c.ranges.changeForgotten(func(f *index.Forgotten) index.Forgotten {
		return index.Forgotten{Until: end, TokenRanges: f.TokenRanges}
	}))
}

func (r *Ranges) changeForgotten(change func(*index.Forgotten) index.Forgotten) *index.Forgotten {
	for {
		before := r.forgotten.Load()
		after := change(before)
		if r.forgotten.CompareAndSwap(before, &after) {
			return &after
		}
	}
}

// eraseItem returns an item that erases an object. h is any record of that object.
func eraseItem(h *record.Record, seen cachedRow, done func(dup bool, err error)) item {
	rec := &segment.Record{Kind: segment.Object}
	rec.ID, rec.Name, rec.Op = h.ID, h.Name, h.Op
	return item{rec: rec, erase: true, cached: seen, reserved: true, done: done}
}
