package commit

import (
	"runtime"
	"slices"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/storage/history"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/plan"
	"github.com/foci-store/foci/internal/storage/segment"
)

// commitBatch is the set of records that one fsync commits. One batch is applied to the index
// while the next is written. The committer also retains the last few applied batches; see
// retainedBatches.
type commitBatch struct {
	number     uint64
	items      []Item    // the items that were admitted
	ids        []foci.ID // copied from the admitted records, whose memory returns to the callers
	taken      []Item
	end        segment.Pos
	rows       *index.Rows
	totals     index.Totals
	live       []index.SegmentLive // new live counts of the segments that the batch changes
	changes    []digest.Change     // changes to the digest sums
	erases     bool                // the batch has a Noop record; see [committer.advanceLog]
	erasesData bool                // the batch erases at least one object other than a tombstone that the watermark covers
	watermarks index.Watermarks    // the watermarks after this batch
	epoch      foci.Epoch

	previousDone <-chan struct{} // closed when the previous batch has been applied or has failed
	applyDone    chan struct{}   // closed when this batch has been applied or has failed

	mu         sync.Mutex // guards the fields below
	finished   bool
	err        error  // why the batch did not become visible; valid once finished
	duplicates []Item // duplicates of this batch's records, which share the batch's outcome
}

// batchOf returns the batch of a pending record, or nil if the record is not pending.
func batchOf(at *plan.Record) *commitBatch {
	batch, _ := at.Batch.(*commitBatch)
	return batch
}

// share makes the item wait for the batch. If the batch has already finished, share returns its
// result instead.
func (batch *commitBatch) share(it *Item) (pending bool, err error) {
	batch.mu.Lock()
	defer batch.mu.Unlock()
	if !batch.finished {
		batch.duplicates = append(batch.duplicates, *it)
	}
	return !batch.finished, batch.err
}

// answered reports whether the batch's callers have received their results.
func (batch *commitBatch) answered() bool {
	batch.mu.Lock()
	defer batch.mu.Unlock()
	return batch.finished
}

// claim finishes the batch with err and returns copies of the items whose callers still need a result. The copies stay
// valid when the batch is reused. claim also reports the batch to [history.ManifestTracker.AddLate].
func (batch *commitBatch) claim(err error, manifests *history.ManifestTracker) []Item {
	batch.mu.Lock()
	defer batch.mu.Unlock()
	if batch.finished {
		return nil
	}
	batch.finished, batch.err = true, err
	manifests.AddLate()
	return slices.Concat(batch.items, batch.duplicates)
}

// release drops all references to the callers' memory.
func (batch *commitBatch) release() {
	clear(batch.items)
	clear(batch.taken)
	clear(batch.duplicates)
	batch.items, batch.taken, batch.duplicates = batch.items[:0], batch.taken[:0], batch.duplicates[:0]
}

// awaitMoreRecords waits until the callers of the previous batch have received their results, unless the queue already
// holds at least as many records as that batch had. Without this wait, writers that each send one record at a time
// would split into two groups that use alternate batches. That would halve the records per fsync.
func (c *committer) awaitMoreRecords() {
	for c.pendingCount() > 0 && c.queue.ready() < c.lastBatchLen {
		c.reclaim(<-c.returned)
	}
	// Yield, so that callers that have just received their results can queue their next records.
	for range maxYields {
		before := c.queue.ready()
		runtime.Gosched()
		if now := c.queue.ready(); now == before || now >= c.opts.MaxBatchRecords {
			return
		}
	}
}

// maxYields bounds the number of scheduler yields for which a batch is delayed to collect more
// records.
const maxYields = 64

// pendingCount returns the number of batches that are waiting for the index or have not been
// reclaimed.
func (c *committer) pendingCount() int { return PipelineDepth - 1 - len(c.free) }

// freeBatch returns a batch that can be filled.
func (c *committer) freeBatch() *commitBatch {
	if len(c.free) == 0 {
		c.reclaim(<-c.returned)
	}
	batch := c.free[len(c.free)-1]
	c.free = c.free[:len(c.free)-1]
	return batch
}

// reclaimApplied reclaims the batches that have been applied to the index, without blocking.
func (c *committer) reclaimApplied() {
	for {
		select {
		case batch := <-c.returned:
			c.reclaim(batch)
		default:
			return
		}
	}
}

// drain waits until all batches except the current one have been applied to the index.
func (c *committer) drain() {
	for c.pendingCount() > 0 {
		c.reclaim(<-c.returned)
	}
}

// reclaim retains an applied batch and recycles the oldest retained batch.
func (c *committer) reclaim(batch *commitBatch) {
	invariant.Check(len(c.retained) == 0 || c.retained[len(c.retained)-1].number < batch.number, "batches come back in the order of the log")
	batch.release()
	c.retained = append(c.retained, batch)
	if len(c.retained) <= retainedBatches {
		c.free = append(c.free, new(commitBatch))
		return
	}
	batch = c.retained[0]
	c.retained = append(c.retained[:0], c.retained[1:]...)
	c.lastReleased = batch.number
	for i := range batch.ids {
		c.plan.Release(&batch.ids[i])
	}
	c.recycle(batch)
}

func (c *committer) recycle(batch *commitBatch) {
	batch.release()
	batch.ids = batch.ids[:0]
	batch.rows, batch.watermarks, batch.totals, batch.finished, batch.err = nil, nil, index.Totals{}, false, nil
	batch.live, batch.changes = batch.live[:0], batch.changes[:0]
	batch.previousDone, batch.applyDone, batch.erases, batch.erasesData = nil, nil, false, false
	c.free = append(c.free, batch)
}
