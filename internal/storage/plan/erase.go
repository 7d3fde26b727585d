package plan

import (
	"cmp"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// CollectAll prepares [Plan.Erase], and returns every transaction of the object. The result is valid until the plan's
// next change.
func (p *Plan) CollectAll(o *Object, id *foci.ID) (all []index.Placed, err error) {
	p.stale, p.setChange = p.stale[:0], setChange{}
	for at := range p.transactionsIn(o, id, foci.Version{}, index.AboveAllVersions, &err) {
		p.stale = append(p.stale, at)
	}
	c, e := &p.setChange, p.editSet(o, id)
	e.err = cmp.Or(err, e.err)
	for i := range p.stale {
		at := &p.stale[i]
		isCurrent := !at.Entry.Version.Less(o.sum.ReplicaState.Base)
		if !isCurrent && !e.refersTo(at) {
			continue
		}
		c.lost = append(c.lost, *at)
		if isCurrent || at.About != e.current {
			c.countSavings(&at.Entry, -1)
		}
	}
	if o.sum.HasVersions() {
		e.rowsUpTo(index.AboveAllVersions, func(v foci.Version, _ versionset.Row) { c.deleted = append(c.deleted, v) })
	}
	return p.stale, e.err
}

// Erase deletes all rows of an object. The caller must have called [Plan.CollectAll] first.
func (p *Plan) Erase(rows *index.Rows, o *Object, r *record.Record, batch any, t *index.Totals) error {
	before := &o.sum
	for i := range p.stale {
		at := &p.stale[i]
		countDropped(rows, r.Name.Bucket, &at.Entry)
		p.forgetHeader(rows, r.Name, &at.Entry)
		t.Records--
		t.Bytes -= uint64(at.Entry.Length)
		if before.Total == 1 { // a single transaction has no version row
			continue
		}
		if err := rows.DeleteVersion(&r.ID, at.Entry.Version); err != nil {
			return err
		}
	}
	countErased(rows, r.Name.Bucket, before)
	p.forgetBase(rows, r, before.ReplicaState.BaseOp)
	if err := p.applySetChange(rows, r, foci.Version{}); err != nil {
		return err
	}
	t.Objects--
	if r.Op != record.OpChunk {
		if err := rows.DeleteName(r.Name); err != nil {
			return err
		}
	}
	p.noteChange(&r.ID, before, &index.Summary{Set: before.Set})
	o.sum, o.first = index.Summary{}, Record{}
	o.entries = append(o.entries, Record{Batch: batch, erased: true})
	return rows.DeleteObject(&r.ID)
}

// Renumber assigns the row and the digest sum of r's object to the set of groups that stores the given bucket. It
// reports whether the object exists and was assigned to another set of groups.
func (p *Plan) Renumber(rows *index.Rows, o *Object, r *record.Record, bucket string, batch any) (changed bool, err error) {
	updated := o.sum
	updated.Set = p.setOf(bucket)
	if o.sum.Total == 0 || updated.Set == o.sum.Set {
		return false, nil
	}
	if err := rows.SetObject(&r.ID, r.Name, &updated); err != nil {
		return false, err
	}
	p.noteChange(&r.ID, &o.sum, &updated)
	o.sum = updated
	o.entries = append(o.entries, Record{Batch: batch, dropped: true}) // A dummy entry keeps the object in the plan.
	return true, nil
}

// NoteReplaced records in the index that a replaced form of r remains in the log. If compaction drops r but not the
// replaced form, an index rebuild restores that form. The object's tombstone must therefore outlast the form's segment.
// The compactor's list of originals would not work here. Any segment in that list delays the destruction of all
// tombstones. A coded bucket replaces forms all the time, so the list would rarely be empty.
//
// A chunk needs no such row, because a restored chunk is only garbage, which the sweep frees again.
func NoteReplaced(rows *index.Rows, r *record.Record, at segment.Loc) error {
	if r.Op == record.OpChunk {
		return nil
	}
	return rows.SetReplaced(&r.ID, at.Segment)
}
