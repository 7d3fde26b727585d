package plan

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
)

// An object's floor is the ID up to which all its versions are erased. Raising the floor deletes every row of the
// version set below the new floor. One erasure may cover millions of rows, and deleting them in one batch would need
// unbounded memory and stall all other writes. The floor therefore rises in steps. Each intermediate floor is a true
// fact, because the erasure implies it.

// FloorStep is the number of set rows that one step deletes.
const FloorStep = 2048

// FloorOf returns the floor that a record states or implies, or zero. The record must be valid.
func FloorOf(r *record.Record) foci.Version {
	var e record.Erasure
	switch {
	case r.Op == record.OpErase:
		e, _ = record.ErasureOf(r.Meta)
	case r.Op.IsVersioned():
		h, _ := record.VersionHeaderOf(r.Meta)
		e = h.Erased
	}
	if !e.AndOlder {
		return foci.Version{}
	}
	return e.ID
}

// FloorSteps returns the intermediate floors, lowest first, that lead to the floor of r. If their number exceeds the
// limit argument, it returns only the highest floors. The set argument is the summary of the object's version set.
func FloorSteps(x *index.Index, r *record.Record, set *index.VersionSet, limit int) (steps []foci.Version, err error) {
	if set.Kept+set.Erased <= FloorStep {
		return nil, nil
	}
	floor, rows := FloorOf(r), 0
	if !set.Floor.Less(floor) {
		return nil, nil
	}
	err = x.SetRows(&r.ID, set.Floor, floor, func(v foci.Version, _ versionset.Row) bool {
		if rows > 0 && rows%FloorStep == 0 {
			steps = append(steps, v)
		}
		rows++
		return len(steps) < limit
	})
	slices.Reverse(steps)
	return steps, err
}

// MaxFloorSteps bounds the memory of the steps themselves. It suffices for two billion versions.
const MaxFloorSteps = 1 << 20

// RaiseFloor raises the floor of the erasure's object to v, without adding a record. It reports whether the floor
// was lower.
func (p *Plan) RaiseFloor(rows *index.Rows, erasure *record.Record, v foci.Version) (raised bool, err error) {
	id := &erasure.ID
	o, err := p.Open(id, nil)
	if err != nil || !o.sum.Versions.Floor.Less(v) {
		return false, err
	}
	before, e := o.sum.Usage(), p.editSet(o, id)
	p.setChange = setChange{}
	if e.raiseFloor(v); e.err != nil {
		return false, e.err
	}
	o.sum.Versions = e.set
	rows.AddUsage(erasure.Name.Bucket, o.sum.Usage().Minus(before))
	if err := p.applySetChange(rows, erasure, v); err != nil {
		return true, err
	}
	return true, p.setVersions(rows, erasure, &o.sum)
}

// IsFloorBlocked reports whether raising the object's floor to the given version would erase a version that blocks
// the proposed floor; see [versionset.Blocks].
func (p *Plan) IsFloorBlocked(o *Object, id *foci.ID, floor, proposed foci.Version) (blocked bool, err error) {
	e := p.editSet(o, id)
	if e.set.Floor.Less(floor) {
		blocked = versionset.Blocks(e.current, o.sum.ReplicaState.Base, proposed)
		e.rowsUpTo(floor, func(v foci.Version, row versionset.Row) {
			blocked = blocked || versionset.Blocks(v, row.At, proposed)
		})
	}
	return blocked, e.err
}
