package plan

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// The index holds an object's version set as one set row per version ID and an [index.VersionSet] in
// the object row. Both follow from the records in the log, whatever their order.
//
// A record below the base is live while the set refers to the record. The set refers to:
//
//   - the record that a set row names;
//   - the fact from which a set row was derived;
//   - the erasure that set the floor.

// setChange is the effect of a record on the set rows, the live counts and the savings. [Plan.Next] computes
// it and [Plan.Add] applies it, so that all index reads precede the write to the log.
type setChange struct {
	row     versionset.Row // the new row of the record's version ID; zero if the row does not change
	live    bool           // the set refers to the new record
	deleted []foci.Version // the IDs whose rows are deleted
	gained  []index.Placed // older records that become live
	lost    []index.Placed // older records that stop being live
	savings record.Usage   // the change of the bytes that compression saves
}

// setEditor reads an object's version set, including the pending records, and computes changes to
// the set. After a failed lookup, err is set and the results are meaningless.
type setEditor struct {
	p       *Plan
	o       *Object
	id      *foci.ID
	set     index.VersionSet // the summary with the changes so far
	current foci.Version     // the version ID that the base holds, or zero
	err     error
}

func (p *Plan) editSet(o *Object, id *foci.ID) setEditor {
	e := setEditor{p: p, o: o, id: id, set: o.sum.Versions}
	if s := &o.sum.ReplicaState; s.BaseOp.HoldsVersion() {
		base, _ := e.find(s.Base)
		e.current = base.About
	}
	return e
}

func (e *setEditor) find(v foci.Version) (index.Placed, bool) {
	at, ok, err := e.p.Find(e.o, e.id, v)
	e.err = cmp.Or(e.err, err)
	return at.Placed, ok
}

// row returns the row of a version ID, or the zero Row if there is none.
func (e *setEditor) row(v foci.Version) versionset.Row {
	if s := &e.o.sum.Versions; !s.Floor.Less(v) || s.Kept+s.Erased == 0 {
		return versionset.Row{}
	}
	for i := len(e.o.entries) - 1; i >= 0; i-- {
		switch at := &e.o.entries[i]; {
		case at.erased:
			return versionset.Row{}
		case at.setsRow && at.About == v:
			return at.row
		}
	}
	row, err := e.p.index.SetRow(e.id, v)
	e.err = cmp.Or(e.err, err)
	return row
}

// rowsUpTo calls fn for each row with an ID up to newest, in no particular order.
func (e *setEditor) rowsUpTo(newest foci.Version, fn func(foci.Version, versionset.Row)) {
	floor, pending := e.o.sum.Versions.Floor, map[foci.Version]bool{}
	for i := len(e.o.entries) - 1; i >= 0; i-- {
		at := &e.o.entries[i]
		if at.erased {
			return
		}
		if v := at.About; at.setsRow && floor.Less(v) && !newest.Less(v) && !pending[v] {
			if pending[v] = true; at.row != (versionset.Row{}) {
				fn(v, at.row)
			}
		}
	}
	err := e.p.index.SetRows(e.id, floor, newest, func(v foci.Version, row versionset.Row) bool {
		if !pending[v] {
			fn(v, row)
		}
		return e.err == nil
	})
	e.err = cmp.Or(e.err, err)
}

// holder returns the record that a row names, if the log has that record.
func (e *setEditor) holder(v foci.Version, row versionset.Row) (index.Placed, bool) {
	if row.At.IsZero() {
		return index.Placed{}, false
	}
	at, ok := e.find(row.At)
	return at, ok && index.HoldsVersion(&at, v)
}

// refersTo reports whether the set refers to a record of the log.
func (e *setEditor) refersTo(at *index.Placed) bool {
	if at.About.IsZero() {
		return false
	}
	row := e.row(at.About)
	if at.Entry.Op.IsFact() {
		return !index.IsDead(at, e.o.sum.Versions.Floor, row)
	}
	return row.At == at.Entry.Version
}

// IsLive reports whether a record of the log is included in the live counts.
func (p *Plan) IsLive(o *Object, id *foci.ID, at *index.Placed) (bool, error) {
	if current := !at.Entry.Version.Less(o.sum.ReplicaState.Base); current || at.About.IsZero() {
		return current, nil
	}
	e := setEditor{p: p, o: o, id: id}
	live := e.refersTo(at)
	return live, e.err
}

// count adds a row to the summary if sign is 1, and removes the row if sign is -1. holder is the
// record that the row names, or nil if the log lacks that record.
func (e *setEditor) count(v foci.Version, row versionset.Row, holder *index.Placed, sign int64) {
	s, sum := &e.set, row.Sum(v, holder != nil)
	if sign > 0 {
		s.Sum = s.Sum.Add(sum)
	} else {
		s.Sum = s.Sum.Sub(sum)
	}
	if row.Erased {
		s.Erased += uint64(sign)
	} else {
		s.Kept += uint64(sign)
	}
	if holder != nil && v != e.current {
		e.countNoncurrent(holder, sign)
	}
}

func (e *setEditor) countNoncurrent(holder *index.Placed, sign int64) {
	e.set.Noncurrent += uint64(sign)
	e.set.NoncurrentBytes += uint64(sign) * holder.Entry.Size
	e.p.setChange.countSavings(&holder.Entry, sign)
}

// countRow looks up the record that a row names, and calls the count method. If that record is below the base, countRow
// appends the record to the slice in the changed argument.
func (e *setEditor) countRow(v foci.Version, row versionset.Row, sign int64, changed *[]index.Placed) {
	at, present := e.holder(v, row)
	if !present {
		e.count(v, row, nil, sign)
		return
	}
	e.count(v, row, &at, sign)
	if row.At.Less(e.o.sum.ReplicaState.Base) {
		*changed = append(*changed, at)
	}
}

// retire removes a row from the summary and from the live counts.
func (e *setEditor) retire(v foci.Version, row versionset.Row) {
	if row != (versionset.Row{}) {
		e.countRow(v, row, -1, &e.p.setChange.lost)
		e.retireFact(index.RowFact(v, row))
	}
}

// retireFact removes the fact with version v from the live counts, if the fact is below the base.
func (e *setEditor) retireFact(v foci.Version) {
	if at, ok := e.find(v); ok && v.Less(e.o.sum.ReplicaState.Base) {
		e.p.setChange.lost = append(e.p.setChange.lost, at)
	}
}

// effectOf computes the effect of a fact without applying the fact. The result v is the fact's version ID. The results
// old and updated are the rows of v before and after the fact. The adds result reports whether the fact changes the
// set. If the fact raises the floor, the adds result is true and the updated row is zero.
func (e *setEditor) effectOf(fact *record.Record) (v foci.Version, old, updated versionset.Row, adds bool) {
	if fact.Op == record.OpKeep {
		k, _ := record.KeepOf(fact.Meta) // the record is valid
		old = e.row(k.ID)
		updated = old
		adds = e.set.Floor.Less(k.ID) && updated.Keep(k.At)
		return k.ID, old, updated, adds
	}
	erasure, _ := record.ErasureOf(fact.Meta) // the record is valid
	if adds = e.set.Floor.Less(erasure.ID); adds && !erasure.AndOlder {
		old = e.row(erasure.ID)
		updated = old
		adds = updated.Erase()
	}
	return erasure.ID, old, updated, adds
}

// LacksFact reports whether a fact would change the object's version set and is not in the log. It fails if the log has
// a different record with the fact's version.
func (p *Plan) LacksFact(o *Object, id *foci.ID, fact *record.Record) (bool, error) {
	e := p.editSet(o, id)
	_, _, _, adds := e.effectOf(fact)
	at, found := e.find(fact.Version)
	switch {
	case e.err != nil || !adds:
		return false, e.err
	case found:
		return false, object.SameContent(&at.Entry, &fact.Entry)
	}
	return true, nil
}

func (e *setEditor) addFact(fact *record.Record) {
	c := &e.p.setChange
	v, old, updated, adds := e.effectOf(fact)
	switch c.live = adds; {
	case !adds:
	case updated != versionset.Row{}:
		e.retire(v, old)
		e.countRow(v, updated, 1, &c.gained)
		c.row = updated
	default:
		e.raiseFloor(v)
	}
}

// raiseFloor deletes the rows up to the new floor. Callers limit their number; see [FloorStep].
func (e *setEditor) raiseFloor(floor foci.Version) {
	c := &e.p.setChange
	e.rowsUpTo(floor, func(v foci.Version, row versionset.Row) {
		e.retire(v, row)
		c.deleted = append(c.deleted, v)
	})
	if !e.set.Floor.IsZero() {
		e.retireFact(index.FloorFact(e.set.Floor))
	}
	e.set.Sum = e.set.Sum.Sub(versionset.FloorSum(e.set.Floor)).Add(versionset.FloorSum(floor))
	e.set.Floor = floor
}

// addRecord adds a record that is not a fact. isBase reports whether the record becomes the base.
func (e *setEditor) addRecord(at *index.Placed, isBase bool) {
	if at.Entry.Op.IsVersioned() && e.set.Last.Less(at.Entry.Version) {
		e.set.Last = at.Entry.Version
	}
	if isBase && at.About != e.current {
		if h, ok := e.holder(e.current, e.row(e.current)); ok {
			e.countNoncurrent(&h, 1)
		}
		if h, ok := e.holder(at.About, e.row(at.About)); ok {
			e.countNoncurrent(&h, -1)
		}
		e.current = at.About
	}
	if row := e.row(at.About); row.At == at.Entry.Version {
		e.count(at.About, row, nil, -1)
		e.count(at.About, row, at, 1)
		e.p.setChange.live = true
	}
	e.p.stale = slices.DeleteFunc(e.p.stale, func(old index.Placed) bool { return e.refersTo(&old) })
}

// nextVersions completes [Plan.Next] for an object with versions. It sets updated.Versions and
// p.setChange, and removes the records that stay live from p.stale.
func (p *Plan) nextVersions(o *Object, r *record.Record, updated *index.Summary) error {
	e := p.editSet(o, &r.ID)
	if r.Op.IsFact() {
		e.addFact(r)
	} else {
		at := index.Place(r, segment.Loc{})
		e.addRecord(&at, updated.ReplicaState.Base == r.Version)
	}
	updated.Versions = e.set
	return e.err
}

// applySetChange writes p.setChange. r is the record that causes the change, and v is its version ID.
func (p *Plan) applySetChange(rows *index.Rows, r *record.Record, v foci.Version) error {
	c, id := &p.setChange, &r.ID
	rows.AddUsage(r.Name.Bucket, c.savings)
	for i := range c.gained {
		p.gain(rows, r, &c.gained[i])
	}
	for i := range c.lost {
		p.lose(rows, r, &c.lost[i])
	}
	for _, old := range c.deleted {
		if err := rows.DeleteSetRow(id, old); err != nil {
			return err
		}
	}
	if c.row == (versionset.Row{}) {
		return nil
	}
	return rows.PutSetRow(id, v, c.row)
}

// dropReferenced updates the summary and the live counts for the removal of a record that the set refers to. Removing a
// fact also deletes its row. The digest changes, so that anti-entropy restores the record. Such a record is removed in
// three cases:
//
//   - [store.Garbage.DestroyErasures] or [store.Garbage.ForgetErasure] destroys an erasure.
//   - A Keep fact arrived after compaction had classified the record as superseded.
//   - [store.Ranges.Forget] deletes an object with many versions in steps.
func (p *Plan) dropReferenced(rows *index.Rows, o *Object, r *record.Record, at *index.Placed) error {
	id := &r.ID
	before, e := o.sum, p.editSet(o, id)
	p.setChange = setChange{lost: []index.Placed{*at}}
	if c := &p.setChange; at.Entry.Op.HoldsVersion() {
		row := versionset.Row{At: at.Entry.Version}
		e.count(at.About, row, at, -1)
		e.count(at.About, row, nil, 1)
	} else if floor := e.set.Floor; at.Entry.Version == index.FloorFact(floor) {
		e.set.Sum, e.set.Floor = e.set.Sum.Sub(versionset.FloorSum(floor)), foci.Version{}
	} else if row := e.row(at.About); row != (versionset.Row{}) {
		e.countRow(at.About, row, -1, &c.lost)
		c.deleted = append(c.deleted, at.About)
	}
	o.sum.Versions = e.set
	rows.AddUsage(r.Name.Bucket, o.sum.Usage().Minus(before.Usage()))
	p.noteChange(id, &before, &o.sum)
	return p.applySetChange(rows, r, at.About)
}
