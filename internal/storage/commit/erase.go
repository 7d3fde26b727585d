package commit

import (
	"slices"

	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/destroyed"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/segment"
)

// erase deletes an object from the index, unless the object has received a record since [store.Ranges.Forget] or
// [store.Garbage.Destroy] looked it up.
func (c *committer) erase(batch *commitBatch, it *Item) {
	r, saw := &it.Rec.Record, it.Cached.Row
	o := c.open(it, &r.ID)
	if o == nil {
		return
	}
	defer c.plan.Close(&r.ID, o)
	if o.Row().ReplicaState != saw.ReplicaState || o.Row().Versions != saw.Versions || o.Row().Total > saw.Total { // a lower total only means that compaction dropped history
		c.reportDuplicate(it, nil)
		return
	}
	all, err := c.plan.CollectAll(o, &r.ID)
	if err == nil && !it.lists(all) { // Compaction has moved a record.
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
	destroyed := (index.OnlyTombstone(o.Row()) || index.OnlyEmptied(o.Row())) && !c.watermarks.Of(r.ID.Prefix()).Version.Less(o.Row().ReplicaState.Base)
	batch.erasesData = batch.erasesData || !destroyed
	if err := c.plan.Erase(batch.rows, o, r, batch, &batch.totals); err != nil {
		panic(err) // Rows are built in memory, so only a bug can cause an error.
	}
	c.advanceLog(batch)
	batch.items, batch.ids = append(batch.items, *it), append(batch.ids, r.ID)
}

// lists reports whether the item's field Listed names every given record. It returns true if the erase needs no list.
func (it *Item) lists(records []index.Placed) bool {
	return len(it.Listed) == 0 || !slices.ContainsFunc(records, func(p index.Placed) bool {
		return !destroyed.Contains(it.Listed, destroyed.EntryOf(&it.Rec.ID, p.Entry.Version, p.Loc))
	})
}

// advanceLog writes one Noop record for a batch that changes the digest without adding a record. Saved
// digest sums are matched by log position, so every change of the digest must advance that position.
func (c *committer) advanceLog(batch *commitBatch) {
	if !batch.erases {
		c.log.Append(&segment.Record{Kind: segment.Noop})
	}
	batch.erases = true
}

// recordErased notes in the batch that the index rows of the erased records were deleted on purpose. Otherwise a scrub
// would report the missing rows as damage.
func (c *committer) recordErased(batch *commitBatch) error {
	end := c.log.End()
	return batch.rows.SetForgotten(c.reader.Visible().ChangeForgotten(func(f *index.Forgotten) index.Forgotten {
		return index.Forgotten{Until: end, TokenRanges: f.TokenRanges}
	}))
}

// EraseItem returns an item that erases an object. h is any record of that object.
func EraseItem(h *record.Record, seen reader.CachedRow, done func(dup bool, err error)) Item {
	rec := &segment.Record{Kind: segment.Object}
	rec.ID, rec.Name, rec.Op = h.ID, h.Name, h.Op
	if h.Op == record.OpChunk { // The key of the chunk's row has the upload and the position.
		rec.Meta = slices.Clone(h.Meta)
	}
	return Item{Rec: rec, erase: true, Cached: seen, Reserved: true, Done: done}
}
