package commit

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/plan"
	"github.com/foci-store/foci/internal/storage/reader"
)

// Intake queues the writes of clients. It is safe for concurrent use.
type Intake struct {
	reader *reader.Reader
	queue  *Queue

	raisingFloor atomic.Bool // raisingFloor is set while [Intake.storeFloorSteps] runs.
}

// NewIntake returns an intake that looks up objects with rd and puts their writes into q.
func NewIntake(rd *reader.Reader, q *Queue) *Intake { return &Intake{reader: rd, queue: q} }

// Put looks up the object of a write and queues the write. The caller must have called Enter on the reader. After an
// error, the item's callback is not called.
func (in *Intake) Put(it *Item) error {
	switch needsSteps, err := in.lookUp(it); {
	case err != nil:
		return err
	case needsSteps:
		return in.queueAfterSteps(it)
	}
	return in.queue.Put(*it)
}

// lookUp prepares a write for the queue, and reports whether the write raises the floor by more than one step.
func (in *Intake) lookUp(it *Item) (needsSteps bool, err error) {
	// A cached row lacks the changes of later batches, which the committer takes from the plan. The
	// plan holds only the last few batches, so use the row only if it is recent.
	if it.Cached, err = in.reader.RecentRow(&it.Store.Record.ID, retainedBatches/2); err != nil {
		return false, err
	}
	it.proposedFloor = versionset.ProposedFloor(it.Store)
	steps, err := plan.FloorSteps(in.reader.Index(), &it.Store.Record, &it.Cached.Row.Versions, 1)
	return len(steps) > 0, err
}

// queueAfterSteps starts a goroutine that stores the intermediate erasures of a write, and then queues the write. A
// backend has at most one such goroutine.
func (in *Intake) queueAfterSteps(it *Item) error {
	if !in.raisingFloor.CompareAndSwap(false, true) {
		return &foci.Error{Kind: foci.Busy, Msg: "the backend is deleting a large number of versions", RetryAfter: 100 * time.Millisecond}
	}
	go func(it Item) {
		err := in.storeFloorSteps(&it)
		in.raisingFloor.Store(false)
		if err == nil {
			it.Cached.Known = false
			err = in.queue.Put(it)
		}
		if err != nil {
			it.Done(false, err)
		}
	}(*it)
	return nil
}

// storeFloorSteps stores the intermediate erasures of a write, one batch after the other.
func (in *Intake) storeFloorSteps(it *Item) error {
	s, set := it.Store, &it.Cached.Row.Versions
	if err := in.reader.Enter(); err != nil {
		return err
	}
	steps, err := plan.FloorSteps(in.reader.Index(), &s.Record, set, plan.MaxFloorSteps)
	in.reader.Leave()
	for i := 0; i < len(steps) && err == nil; i++ {
		fact := record.Erasure{ID: steps[i], AndOlder: true}.Record(s.Record.ID, s.Record.Name)
		step := &wire.Store{Target: s.Target, Record: fact, Repair: true, Held: true, Inherited: s.Inherited, Evidence: s.Evidence}
		err = in.queue.Commit(Item{Store: step, proposedFloor: it.proposedFloor})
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
