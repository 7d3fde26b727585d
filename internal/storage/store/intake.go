package store

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// intake queues the writes of clients. It is safe for concurrent use.
type intake struct {
	reader *reader
	queue  *queue

	raisingFloor atomic.Bool // raisingFloor is set while [intake.storeFloorSteps] runs.
}

// newIntake returns an intake that looks up objects with rd and puts their writes into q.
func newIntake(rd *reader, q *queue) *intake { return &intake{reader: rd, queue: q} }

// Put looks up the object of a write and queues the write. The caller must have entered the reader. After an error,
// the item's callback is not called.
func (in *intake) Put(it *item) (err error) {
	// A cached row lacks the changes of later batches, which the committer takes from the plan. The
	// plan holds only the last few batches, so use the row only if it is recent.
	if it.cached, err = in.reader.RecentRow(&it.store.Record.ID, retainedBatches/2); err != nil {
		return err
	}
	return in.queueWrite(it)
}

// queueWrite queues a write whose cached row is set. If the write raises the floor by more than one
// step, a goroutine first stores the intermediate erasures. A backend has at most one such goroutine.
func (in *intake) queueWrite(it *item) error {
	it.proposedFloor = versionset.ProposedFloor(it.store)
	steps, err := floorSteps(in.reader.Index(), &it.store.Record, &it.cached.sum.Versions, 1)
	switch {
	case err != nil:
		return err
	case len(steps) == 0:
		return in.queue.put(*it)
	case !in.raisingFloor.CompareAndSwap(false, true):
		return &foci.Error{Kind: foci.Busy, Msg: "the backend is deleting a large number of versions", RetryAfter: 100 * time.Millisecond}
	}
	go func(it item) {
		err := in.storeFloorSteps(&it)
		in.raisingFloor.Store(false)
		if err == nil {
			it.cached.known = false
			err = in.queue.put(it)
		}
		if err != nil {
			it.done(false, err)
		}
	}(*it)
	return nil
}

// storeFloorSteps stores the intermediate erasures of a write, one batch after the other.
func (in *intake) storeFloorSteps(it *item) error {
	s, set := it.store, &it.cached.sum.Versions
	if err := in.reader.enterUse(); err != nil {
		return err
	}
	steps, err := floorSteps(in.reader.Index(), &s.Record, set, maxFloorSteps)
	in.reader.leaveUse()
	for i := 0; i < len(steps) && err == nil; i++ {
		fact := record.Erasure{ID: steps[i], AndOlder: true}.Record(s.Record.ID, s.Record.Name)
		step := &wire.Store{Target: s.Target, Record: fact, Repair: true, Held: true, Inherited: s.Inherited, Evidence: s.Evidence}
		err = in.queue.commit(item{store: step, proposedFloor: it.proposedFloor})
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
