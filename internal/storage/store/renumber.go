package store

import (
	"cmp"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/segment"
)

// renumberItem returns an item that gives an object's row the set number of a bucket. The row stores the
// given name, which may be zero and must be zero for a chunk.
func renumberItem(id foci.ID, name foci.Name, bucket string) item {
	rec := &segment.Record{Kind: segment.Object}
	rec.ID, rec.Name = id, name
	return item{rec: rec, renumberAs: bucket, reserved: true}
}

// renumber moves an object's row and its digest sum to the set of the item's bucket.
func (c *committer) renumber(batch *commitBatch, it *item) {
	id := &it.rec.ID
	o := c.open(it, id)
	if o == nil {
		return
	}
	defer c.plan.close(id, o)
	updated := o.sum
	if updated.Set = c.plan.setOf(it.renumberAs); o.sum.Total == 0 || updated.Set == o.sum.Set {
		c.reportDuplicate(it, nil)
		return
	}
	if err := batch.rows.SetObject(id, it.rec.Name, &updated); err != nil {
		panic(err) // as in admit
	}
	batch.changes = c.plan.change(batch.changes, id, &o.sum, &updated)
	o.sum = updated
	o.entries = append(o.entries, placed{batch: batch, dropped: true}) // The entry keeps the object in the plan.
	c.advanceLog(batch)
	batch.items, batch.ids = append(batch.items, *it), append(batch.ids, *id)
}

// commitAll queues items with the send function, and waits for their results.
func commitAll(send func(item) error, items ...item) (err error) {
	ended, sent := make(chan error, len(items)), 0
	for _, it := range items {
		it.done = func(_ bool, err error) { ended <- err }
		if err = send(it); err != nil {
			break
		}
		sent++
	}
	for range sent {
		err = cmp.Or(err, <-ended)
	}
	return err
}
