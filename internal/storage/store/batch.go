package store

import (
	"runtime"
	"slices"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// commitBatch is the set of records that one fsync commits. One batch is applied to the index
// while the next is written. The committer also retains the last few applied batches; see
// rememberedBatches.
type commitBatch struct {
	number     uint64
	items      []item    // the items that were admitted
	ids        []foci.ID // copied from the admitted records, whose memory returns to the callers
	taken      []item
	end        segment.Pos
	rows       *index.Rows
	totals     index.Totals
	live       []segmentLive    // new live counts of the segments that the batch changes
	changes    []digest.Change  // changes to the digest sums
	erases     bool             // the batch erases objects
	forgets    bool             // the batch erases an object other than a lone tombstone that the watermark covers
	watermarks index.Watermarks // the watermarks after this batch
	epoch      foci.Epoch

	before  <-chan struct{} // closed when the previous batch has been applied or has failed
	entered chan struct{}   // closed when this batch has been applied or has failed

	mu       sync.Mutex // guards the fields below
	finished bool
	err      error  // why the batch did not become visible; valid once finished
	again    []item // duplicates of this batch's records, which share the batch's outcome
}

// share makes the item wait for the batch. If the batch has already finished, share returns its
// result instead.
func (batch *commitBatch) share(it *item) (waits bool, err error) {
	batch.mu.Lock()
	defer batch.mu.Unlock()
	if !batch.finished {
		batch.again = append(batch.again, *it)
	}
	return !batch.finished, batch.err
}

// answered reports whether the batch's callers have been answered.
func (batch *commitBatch) answered() bool {
	batch.mu.Lock()
	defer batch.mu.Unlock()
	return batch.finished
}

// claim finishes the batch with err and returns copies of the items whose callers still need an
// answer. The copies stay valid when the batch is reused.
func (batch *commitBatch) claim(err error) []item {
	batch.mu.Lock()
	defer batch.mu.Unlock()
	if batch.finished {
		return nil
	}
	batch.finished, batch.err = true, err
	return slices.Concat(batch.items, batch.again)
}

// release drops all references to the callers' memory.
func (batch *commitBatch) release() {
	clear(batch.items)
	clear(batch.taken)
	clear(batch.again)
	batch.items, batch.taken, batch.again = batch.items[:0], batch.taken[:0], batch.again[:0]
}

// pace waits until the callers of the previous batch have been answered, unless the queue already
// holds at least as many records as that batch had. Without this wait, sequential writers split
// into two alternating groups, which halves the records per fsync.
func (c *committer) pace() {
	for c.moving() > 0 && c.queue.ready() < c.last {
		c.reclaim(<-c.back)
	}
	// Callers that were just answered may queue their next record: yield to them.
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

// moving returns the number of batches that are waiting for the index or have not been
// reclaimed.
func (c *committer) moving() int { return movingBatches - 1 - len(c.free) }

// idle returns a batch that can be filled.
func (c *committer) idle() *commitBatch {
	if len(c.free) == 0 {
		c.reclaim(<-c.back)
	}
	batch := c.free[len(c.free)-1]
	c.free = c.free[:len(c.free)-1]
	return batch
}

// settle reclaims the batches that have been applied to the index, without blocking.
func (c *committer) settle() {
	for {
		select {
		case batch := <-c.back:
			c.reclaim(batch)
		default:
			return
		}
	}
}

// drain waits until all batches except the current one have been applied to the index.
func (c *committer) drain() {
	for c.moving() > 0 {
		c.reclaim(<-c.back)
	}
}

// reclaim retains an applied batch and recycles the oldest retained batch.
func (c *committer) reclaim(batch *commitBatch) {
	invariant.Check(len(c.past) == 0 || c.past[len(c.past)-1].number < batch.number, "batches come back in the order of the log")
	batch.release()
	c.past = append(c.past, batch)
	if len(c.past) <= rememberedBatches {
		c.free = append(c.free, new(commitBatch))
		return
	}
	batch = c.past[0]
	c.past = append(c.past[:0], c.past[1:]...)
	c.gone = batch.number
	for i := range batch.ids {
		c.plan.release(&batch.ids[i])
	}
	c.recycle(batch)
}

func (c *committer) recycle(batch *commitBatch) {
	batch.release()
	batch.ids = batch.ids[:0]
	batch.rows, batch.watermarks, batch.totals, batch.finished, batch.err = nil, nil, index.Totals{}, false, nil
	batch.live, batch.changes = batch.live[:0], batch.changes[:0]
	batch.before, batch.entered, batch.erases, batch.forgets = nil, nil, false, false
	c.free = append(c.free, batch)
}
