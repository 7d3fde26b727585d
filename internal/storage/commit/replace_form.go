package commit

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/plan"
	"github.com/foci-store/foci/internal/storage/segment"
)

// replaceForm adds a write to the batch that stores an existing record in another form, such as a shard instead of a
// full copy. The old argument is the form that is stored now. The new form is written as a compaction copy, and the
// record's row moves to it. These invariants make that crash-safe:
//
//  1. The row always points to the last form in the log, during a replay too.
//  2. The committer admits a compaction copy only if the row still points to the source record at that point in the
//     log. An older form therefore never follows a newer form.
//  3. Compaction treats the old form as garbage only after the row has moved, and thus after the new
//     form was synced.
func (c *committer) replaceForm(batch *commitBatch, o *plan.Object, it *Item, old *index.Placed) {
	rec := it.record()
	r := &rec.Record
	live, err := c.plan.IsLive(o, &r.ID, old)
	if !old.Entry.Same(&r.Entry) || old.About != index.Place(r, segment.Loc{}).About {
		err = foci.Errorf(foci.Conflict, "version %v is stored with another size or version ID", r.Version)
	}
	if err == nil {
		err = c.forgetReplaced(batch.rows, r, func(number uint64) bool { return c.manifest.IsRemoved(number) })
	}
	if err == nil {
		err = plan.NoteReplaced(batch.rows, r, old.Loc)
	}
	if err != nil {
		c.refuse(it, err)
		return
	}
	rec.Copy, rec.Origin, it.replacesForm = true, old.Loc.Start(), true
	moved := plan.Record{Placed: index.Place(r, c.log.Append(rec)), Batch: batch, Live: live}
	if err := c.plan.Move(batch.rows, o, rec, old, moved, &batch.totals); err != nil {
		panic(err) // as in appendRecord
	}
	batch.items, batch.ids = append(batch.items, *it), append(batch.ids, r.ID)
}

// forgetReplaced deletes the rows that [plan.NoteReplaced] has written for r's object, if isObsolete reports
// true for their segments.
func (c *committer) forgetReplaced(rows *index.Rows, r *record.Record, isObsolete func(number uint64) bool) error {
	if r.Op == record.OpChunk || !c.dir.MayHold(datadir.ShardRecords) {
		return nil
	}
	segments, err := c.reader.Index().Replaced(&r.ID)
	for _, number := range segments {
		if err == nil && isObsolete(number) {
			err = rows.DeleteReplaced(&r.ID, number)
		}
	}
	return err
}
