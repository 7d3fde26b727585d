package store

import (
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/index"
)

// Raising an object's floor deletes every set row below the new floor. One erasure may cover millions
// of rows, and deleting them in one batch would need unbounded memory and stall all other writes. The
// floor therefore rises in steps. Each intermediate floor is a true fact, because the erasure implies it.

// floorStep is the number of set rows that one step deletes.
const floorStep = 2048

// floorOf returns the floor that a record states or implies, or zero. The record must be valid.
func floorOf(r *record.Record) foci.Version {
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

// floorSteps returns the intermediate floors, lowest first, that lead to the floor of r. It returns only
// the highest ones if there are more than limit. set is the summary of the object's version set.
func floorSteps(x *index.Index, r *record.Record, set *index.VersionSet, limit int) (steps []foci.Version, err error) {
	if set.Kept+set.Erased <= floorStep {
		return nil, nil
	}
	floor, rows := floorOf(r), 0
	if !set.Floor.Less(floor) {
		return nil, nil
	}
	err = x.SetRows(&r.ID, set.Floor, floor, func(v foci.Version, _ versionset.Row) bool {
		if rows > 0 && rows%floorStep == 0 {
			steps = append(steps, v)
		}
		rows++
		return len(steps) < limit
	})
	slices.Reverse(steps)
	return steps, err
}

// maxFloorSteps bounds the memory of the steps themselves. It suffices for two billion versions.
const maxFloorSteps = 1 << 20

// queueWrite queues a write whose cached row is set. If the write raises the floor by more than one
// step, a goroutine first stores the intermediate erasures. A backend has at most one such goroutine.
func (b *Backend) queueWrite(it *item) error {
	it.proposedFloor = versionset.ProposedFloor(it.store)
	steps, err := floorSteps(b.index, &it.store.Record, &it.cached.sum.Versions, 1)
	switch {
	case err != nil:
		return err
	case len(steps) == 0:
		return b.queue.put(*it)
	case !b.raisingFloor.CompareAndSwap(false, true):
		return &foci.Error{Kind: foci.Busy, Msg: "the backend is deleting a large number of versions", RetryAfter: 100 * time.Millisecond}
	}
	go func(it item) {
		err := b.storeFloorSteps(&it)
		b.raisingFloor.Store(false)
		if err == nil {
			it.cached.known = false
			err = b.queue.put(it)
		}
		if err != nil {
			it.done(false, err)
		}
	}(*it)
	return nil
}

// storeFloorSteps stores the intermediate erasures of a write, one batch after the other.
func (b *Backend) storeFloorSteps(it *item) error {
	s, set := it.store, &it.cached.sum.Versions
	if err := b.enterUse(); err != nil {
		return err
	}
	steps, err := floorSteps(b.index, &s.Record, set, maxFloorSteps)
	b.leaveUse()
	for i := 0; i < len(steps) && err == nil; i++ {
		fact := record.Erasure{ID: steps[i], AndOlder: true}.Record(s.Record.ID, s.Record.Name)
		step := &wire.Store{Target: s.Target, Record: fact, Repair: true, Held: true, Inherited: s.Inherited, Evidence: s.Evidence}
		err = commitControl(b.queue, &b.health, item{store: step, proposedFloor: it.proposedFloor})
	}
	if errors.Is(err, errFloorBlocked) {
		it.dropFloor()
		return nil
	}
	if kind := foci.KindOf(err); kind == foci.BelowWatermark || kind == foci.Outbid {
		return nil // the step was refused as too old, so the write raises the floor in one batch
	}
	return err
}

// raiseFloorInSteps prepares the index for an erasure that is about to be replayed. Compaction may have
// dropped the intermediate erasures, so these steps have no records. If the process ends between
// two steps, the next start replays the erasure again.
func (r *replayer) raiseFloorInSteps(erasure *record.Record) error {
	s, _, err := r.index.Object(&erasure.ID)
	if err != nil {
		return err
	}
	steps, err := floorSteps(r.index, erasure, &s.Versions, maxFloorSteps)
	for i := 0; i < len(steps) && err == nil; i++ {
		if err = r.raiseFloor(erasure, steps[i]); err == nil {
			err = r.flush()
		}
		if r.rows == nil {
			r.rows = r.index.NewRows()
		}
	}
	return err
}

// raiseFloor raises the floor of the erasure's object to v, without adding a record.
func (r *replayer) raiseFloor(erasure *record.Record, v foci.Version) error {
	p, id := r.plan, &erasure.ID
	o, err := p.open(id, &cachedRow{})
	if err != nil || !o.sum.Versions.Floor.Less(v) {
		return err
	}
	before, e := o.sum.Usage(), p.editSet(o, id)
	p.setChange = setChange{}
	if e.raiseFloor(v); e.err != nil {
		return e.err
	}
	o.sum.Versions, r.addedTransactions = e.set, true
	r.rows.AddUsage(erasure.Name.Bucket, o.sum.Usage().Minus(before))
	if err := p.applySetChange(r.rows, erasure, v); err != nil {
		return err
	}
	return setObject(r.rows, erasure, &o.sum)
}
