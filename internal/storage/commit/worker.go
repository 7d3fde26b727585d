package commit

import (
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci/internal/storage/history"
	"github.com/foci-store/foci/internal/storage/index"
)

// work is the loop of one worker. A batch stays with its worker from the queue until its callers have their results.
// While one worker applies a batch to the index, a second worker may wait with an fsynced batch, and a third worker may
// write the next batch. Batches are applied in log order, each with its cursor.
func (c *committer) work() {
	for {
		batch, ok := c.take()
		if !ok || batch != nil && !c.apply(batch) {
			return
		}
	}
}

// apply makes a batch visible and notifies its callers. It returns false if the index failed
// meanwhile and [committer.watch] notified the callers instead; the worker must then exit.
func (c *committer) apply(batch *commitBatch) bool {
	<-batch.previousDone
	err := c.pending.begin(batch)
	if err == nil {
		err = c.applier.apply(batch)
		if !c.pending.end(batch, err) {
			return false
		}
	}
	c.finish(batch, err)
	return true
}

// finish notifies the callers of an applied or failed batch and returns the batch to the committer.
// The next batch proceeds only afterwards, so batches return in log order.
func (c *committer) finish(batch *commitBatch, err error) {
	c.applier.settle(batch, err)
	c.pending.remove(batch)
	entered := batch.applyDone // copied because the batch may be reused once it is sent to c.returned
	c.returned <- batch        // this send never blocks
	close(entered)
}

// watch returns errors to callers whose workers are blocked. If the index fails, the worker that is
// applying a batch may never return. If the index waits for disk space, all workers wait.
func (c *committer) watch() {
	x := c.reader.Index()
	for {
		select {
		case <-c.ended:
			return
		case <-x.Gone():
			if batch := c.pending.fail(index.ErrGone); batch != nil {
				c.finish(batch, index.ErrGone)
			}
			return
		case <-x.Full():
			c.awaitIndexProgress()
		}
	}
}

// fullDiskGrace is how long the index may wait for disk space before callers get an error. The
// delay gives the index a chance to recover. If no caller is waiting for a result,
// awaitIndexProgress waits 20 times as long.
const fullDiskGrace = time.Millisecond

// awaitIndexProgress waits briefly and checks whether batches are still being applied to the index despite the
// full disk. If not, it fails all waiting callers. Records that are already in the log stay there
// and are applied when space is available.
func (c *committer) awaitIndexProgress() {
	stuck, look := c.pending.oldest(), fullDiskGrace
	if stuck == 0 {
		look = 20 * fullDiskGrace
	}
	select {
	case <-time.After(look):
		c.refuseIfStuck(stuck)
	case <-c.ended:
	case <-c.reader.Index().Gone():
	}
}

// refuseIfStuck fails all pending batches and queued records if the index has made no progress.
// previousOldest is the number of the oldest unanswered batch at the previous check, or 0 if there
// was none. The index counts as stuck if that number is unchanged.
func (c *committer) refuseIfStuck(previousOldest uint64) {
	if now := c.pending.oldest(); now != previousOldest || !c.reader.Index().IsFull() || c.pending.none() {
		return
	}
	why := c.health.IndexFull()
	if trouble := c.reader.Index().Trouble(); trouble != "" {
		why = c.health.IndexTrouble(trouble)
	}
	claimed := c.pending.claim(why, c.applier.manifests)
	c.queue.addBarrier() // The records leave the queue now, but may become visible later.
	for _, it := range claimed {
		c.queue.finish(it)
		it.Done(false, why)
	}
	c.queue.refuse(c.queue.takeAll(), why)
}

// pendingBatches tracks the batches that are in the log but not yet in the index.
type pendingBatches struct {
	mu      sync.Mutex     // guards the fields below
	batches []*commitBatch // pending batches, oldest first
	current *commitBatch   // the batch that is being applied
	newest  <-chan struct{}
	err     error // once set, no more batches are applied
}

// add appends a batch to the pending batches.
func (e *pendingBatches) add(batch *commitBatch) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.newest == nil { // this is the first batch
		none := make(chan struct{})
		close(none)
		e.newest = none
	}
	batch.previousDone, batch.applyDone = e.newest, make(chan struct{})
	e.newest = batch.applyDone
	e.batches = append(e.batches, batch)
}

// begin marks a batch as being applied. It fails if an earlier batch failed, because the index's cursor must not move
// past a batch that the index lacks.
func (e *pendingBatches) begin(batch *commitBatch) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.err == nil {
		e.current = batch
	}
	return e.err
}

// end records the result of applying a batch. It returns false if [pendingBatches.fail] has taken the
// batch.
func (e *pendingBatches) end(batch *commitBatch, err error) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.current != batch {
		return false
	}
	e.current = nil
	if e.err == nil {
		e.err = err
	}
	return true
}

// fail stops all further batches and returns the batch that is being applied, if any.
func (e *pendingBatches) fail(err error) *commitBatch {
	e.mu.Lock()
	defer e.mu.Unlock()
	batch := e.current
	e.current, e.err = nil, err
	return batch
}

// remove drops a batch from the pending batches, after which the batch may be reused.
func (e *pendingBatches) remove(batch *commitBatch) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.batches = slices.DeleteFunc(e.batches, func(m *commitBatch) bool { return m == batch })
}

// oldest returns the number of the oldest batch whose callers are still waiting for their results,
// or 0 if there is none.
func (e *pendingBatches) oldest() uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, batch := range e.batches {
		if !batch.answered() {
			return batch.number
		}
	}
	return 0
}

// last returns the newest batch that is waiting to be applied to the index, or nil if there is
// none.
func (e *pendingBatches) last() *commitBatch {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.batches) == 0 {
		return nil
	}
	return e.batches[len(e.batches)-1]
}

// none reports whether no batch is waiting to be applied to the index.
func (e *pendingBatches) none() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.batches) == 0
}

// claim finishes all pending batches with err and returns the items whose callers still need a
// result.
func (e *pendingBatches) claim(err error, manifests *history.ManifestTracker) (all []Item) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, batch := range e.batches {
		all = append(all, batch.claim(err, manifests)...)
	}
	return all
}
