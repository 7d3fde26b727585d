package commit

import (
	"fmt"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/latency"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/health"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/plan"
	"github.com/foci-store/foci/internal/storage/promises"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/space"
	"github.com/foci-store/foci/internal/storage/vfs"
)

const (
	PipelineDepth   = 3 // one being written, one waiting for the index, one being applied
	retainedBatches = 5 // applied batches that stay in the plan, because a queued item may carry an index row that predates them
)

// committer writes the log. The fields above the turn mutex never change. The worker that holds that mutex has
// exclusive use of the other fields, except for the pending field.
type committer struct {
	opts     *Config
	queue    *Queue
	reader   *reader.Reader
	health   *health.Monitor
	disk     *space.Disk
	dir      *datadir.Dir
	promises *promises.Store
	seals    *Sealer
	applier  *applier
	ended    chan struct{} // closed when no more batches will be committed

	turn wait.Mutex // turn guards the fields below. Its holder waits for items.

	plan         *plan.Plan
	stopped      bool              // the queue is closed and empty
	free         []*commitBatch    // batches that are available for reuse
	retained     []*commitBatch    // applied batches that are still in the plan, oldest first
	lastReleased uint64            // number of the newest batch that has left the plan
	nextNumber   uint64            // number of the next batch
	lastBatchLen int               // how many records the last batch had
	returned     chan *commitBatch // receives batches that have been applied or have failed

	round        turn          // the current batch's part in a round of the disk
	log          segment.Batch // the encoded records of the current batch
	manifest     *segment.Manifest
	end          *segment.End
	unwrittenEnd segment.Pos      // position that could not be written to the length note; zero if none
	created      *segment.Writer  // a segment that the manifest does not list yet; nil: none
	writer       *segment.Writer  // nil: the next batch begins a new segment
	prev         uint64           // the newest segment
	sealed       uint32           // length of the newest segment, when writer is nil
	watermarks   index.Watermarks // watermarks after the last batch, whether or not that batch is visible yet
	epoch        foci.Epoch
	adopted      seal
	needsNoop    bool // records were written, so a Noop record must follow at shutdown, to prove that they were synced

	pending pendingBatches // has a lock of its own
}

// take fills a batch from the queue and commits it. It returns a nil batch if nothing was
// committed, and false once the queue is closed and empty.
func (c *committer) take() (*commitBatch, bool) {
	c.turn.Lock()
	defer c.turn.Unlock()
	if c.stopped {
		return nil, false
	}
	batch := c.freeBatch()
	c.awaitMoreRecords()
	c.syncNoteIfIdle()
	var ok bool
	batch.taken, c.round, ok = c.queue.take(batch.taken[:0], c.opts.MaxBatchRecords, c.opts.MaxBatchBytes)
	defer c.round.leave()
	c.reclaimApplied()
	if !ok {
		c.drain()
		c.closeLog()
		c.stopped = true
		close(c.ended)
		return nil, false
	}
	c.lastBatchLen = len(batch.taken)
	if !c.commit(batch) {
		return nil, true
	}
	return batch, true
}

// syncNoteIfIdle syncs the length note if no batch arrives in time to share the sync. The note keeps the error of a
// failed sync, and returns that error from its next write.
func (c *committer) syncNoteIfIdle() {
	_ = c.end.Wait() // A batch that wrote nothing to the log may have left a sync of the note running.
	if due, ok := c.end.Due(); ok && !c.queue.await(due) {
		_ = c.end.Flush()
	}
}

// commit writes a batch to the log. It reports whether the batch must now be applied to the
// index.
func (c *committer) commit(batch *commitBatch) bool {
	if batch.taken = c.adoptKnown(batch.taken); len(batch.taken) == 0 {
		c.recycle(batch)
		return false
	}
	defer c.disk.Claim(0)
	if err := c.prepare(batch); err != nil {
		c.fail(batch, err)
		return false
	}
	c.end.Sync() // sync the previous batch's length note; the disk is idle during admission
	batch.rows = c.reader.Index().NewRows()
	c.log.Reset(c.writer)
	batch.number = c.nextNumber
	c.plan.CollectChanges(c.opts.Key, &batch.changes)
	for i := range batch.taken {
		c.admit(batch, &batch.taken[i])
	}
	if len(batch.items) == 0 {
		_ = batch.rows.Close()
		c.recycle(batch)
		return false
	}
	batch.end, batch.watermarks, batch.epoch = c.log.End(), c.watermarks, c.epoch
	err := c.addLiveCounts(batch)
	if err == nil && batch.erasesData {
		err = c.recordErased(batch)
	}
	if err == nil && !c.log.Empty() { // drops and promises write nothing to the log
		err = c.write(batch)
		c.needsNoop = true
	}
	if err != nil {
		_ = batch.rows.Close()
		c.fail(batch, err)
		return false
	}
	c.nextNumber++
	c.pending.add(batch)
	return true
}

// addLiveCounts adds the new live counts of the changed segments to the batch.
func (c *committer) addLiveCounts(batch *commitBatch) (err error) {
	batch.live, err = c.plan.WriteLive(batch.rows, batch.live[:0])
	return err
}

// prepare ensures that the current segment exists and has room for the batch.
func (c *committer) prepare(batch *commitBatch) error {
	if err := c.health.WriteRefusal(); err != nil {
		return err
	}
	if c.unwrittenEnd != (segment.Pos{}) {
		if err := c.writeLengthNote(c.unwrittenEnd); err != nil {
			return err
		}
	}
	need := spaceOf(batch.taken)
	if err := c.disk.Admit(need); err != nil {
		if !wantsNewSegment(batch.taken) { // Waking the compactor would make it repeat its request for a new segment at once.
			c.opts.WakeCompactor()
		}
		if c.refuseRegular(batch, err); len(batch.taken) == 0 {
			return err
		}
		need = spaceOf(batch.taken)
		c.disk.Claim(need)
	}
	if err := c.noteKinds(batch.taken); err != nil {
		return err
	}
	if c.writer != nil && c.writer.Len() > segment.HeaderSize && (c.writer.Len()+need > c.opts.SegmentBytes || wantsNewSegment(batch.taken)) {
		c.sealSegment()
		c.opts.WakeCompactor()
	}
	if c.writer != nil {
		return nil
	}
	return c.beginSegment()
}

// noteKinds finds the kinds of records that the items add to the log for the first time, and has each such kind
// recorded in the backend's directory.
func (c *committer) noteKinds(items []Item) error {
	for kind := range datadir.RecordKinds {
		for i := 0; i < len(items) && !c.dir.MayHold(kind); i++ {
			if !items[i].writes(kind) {
				continue
			}
			if err := c.dir.NoteKind(kind); err != nil {
				return err
			}
		}
	}
	return nil
}

func spaceOf(items []Item) (bytes int64) {
	mark := int64(0)
	for i := range items {
		bytes += items[i].bytes
		if items[i].erase {
			mark = (&segment.Record{Kind: segment.Noop}).Space()
		}
	}
	return bytes + mark
}

// beginSegment creates the next segment and adds it to the manifest. If an earlier call failed to write the manifest,
// beginSegment reuses the segment from that call.
func (c *committer) beginSegment() error {
	if c.created == nil {
		h := segment.NewHeader(c.dir.ID(), c.prev, c.sealed)
		var none segment.Batch
		none.ResetFirst(h)
		w, err := segment.Create(c.opts.FS, c.dir.Segments(), h, &none)
		if err != nil {
			return c.writeError(err)
		}
		c.created, c.prev = w, h.Number
	}
	if err := c.manifest.Add(c.prev, c.sealed); err != nil {
		return c.writeError(err)
	}
	c.writer, c.created = c.created, nil
	c.reader.Visible().SetSegmentCount(c.manifest.Len())
	return nil
}

// sealSegment ends the current segment at its last synced position.
func (c *committer) sealSegment() {
	c.sealed = c.writer.Synced()
	_ = c.writer.Close() // all acknowledged data is already synced
	c.writer = nil
}

func (c *committer) write(batch *commitBatch) error {
	c.writer.Ahead(&c.log, c.opts.SegmentBytes)
	before := c.writer.Len()
	err := c.writer.Write(&c.log)
	c.disk.NoteGrowth(c.writer.Len() - before)
	c.disk.Claim(0)
	if err == nil {
		if c.round.rounds != nil { // One flush of the disk can then cover the batches of the whole round.
			c.writer.StartWriteback()
		}
		c.round.awaitSync()
		began := latency.Now()
		err = c.writer.Sync()
		c.opts.Syncs.Observe(latency.Now() - began)
	}
	if err != nil {
		c.sealSegment()
		return c.writeError(err)
	}
	c.opts.Written(&c.log)
	if c.writeLengthNote(c.log.End()) == nil && slices.ContainsFunc(batch.items, func(it Item) bool { return !it.Reserved }) {
		c.disk.SetFull(nil)
	}
	return nil
}

// writeLengthNote writes the synced end of the log to the length note. If that fails, the current batch is
// still acknowledged, because its records are durable. Further batches are rejected until the
// write succeeds, so the note is at most one batch behind.
func (c *committer) writeLengthNote(end segment.Pos) error {
	err := c.end.Write(end)
	if err == nil {
		c.unwrittenEnd = segment.Pos{}
		return nil
	}
	c.unwrittenEnd = end
	return c.writeError(err)
}

// writeError converts a failed write or fsync into the error for the callers. After a failed write, the
// next batch retries in a new segment. After a failed fsync, the backend stops writing.
func (c *committer) writeError(err error) error {
	if segment.IsSyncError(err) {
		return c.health.Stop(&foci.Error{
			Kind: foci.ReadOnly, Op: "commit", Where: c.opts.Dir, Msg: "writes are rejected", Err: err,
			Fix: "check the disk; if writes do not resume when the disk works, restart the node",
		})
	}
	e := &foci.Error{
		Kind: foci.ReadOnly, Op: "commit", Where: c.opts.Dir, Msg: "cannot write to the disk", Err: err,
		Fix: "free space on the disk; writes then resume automatically",
	}
	if vfs.IsFull(err) {
		e.Err = fmt.Errorf("%w: %w", foci.ErrNoSpace, err)
		c.disk.Explain(e)
	}
	c.disk.SetFull(e)
	return e
}

// fail rejects all items of a batch that could not be committed, and discards the plan. It notifies
// the callers before it waits for earlier batches, because those batches may be waiting for disk
// space.
func (c *committer) fail(batch *commitBatch, err error) {
	refused := batch.taken
	if batch.rows != nil { // items that were not admitted already have their results
		refused = append(batch.items, batch.duplicates...)
	}
	c.queue.refuse(refused, err)
	c.drain()
	c.plan.Reset(c.reader.Visible().Live())
	for _, p := range c.retained {
		p.ids, c.lastReleased = p.ids[:0], p.number
	}
	c.watermarks, c.epoch = c.reader.Visible().Watermarks(), c.reader.Visible().Epoch()
	c.recycle(batch)
}

// closeLog writes a [segment.Noop] record as the last record of a clean shutdown, and closes the log.
// The Noop record proves that all earlier records were synced, so recovery does not mistake damage
// to them for a torn write.
func (c *committer) closeLog() {
	if c.created != nil {
		_ = c.created.Close() // the segment is empty
	}
	defer func() { _ = c.end.Close() }()
	if c.writer == nil {
		return
	}
	if c.needsNoop && c.health.WriteRefusal() == nil {
		var b segment.Batch
		b.Reset(c.writer)
		b.Append(&segment.Record{Kind: segment.Noop})
		// Errors are ignored, because all records are already durable.
		if c.writer.Write(&b) == nil && c.writer.Sync() == nil {
			_ = c.writeLengthNote(b.End())
		}
	}
	_ = c.writer.Close()
	c.writer = nil
}

// refuseRegular fails the batch's items that are not allowed to use the remaining disk space.
func (c *committer) refuseRegular(batch *commitBatch, err error) {
	free, _ := c.disk.Free()
	left, reserve := int64(free), c.disk.Reserve()
	kept := batch.taken[:0]
	for _, it := range batch.taken {
		// The file system does not enforce the size limit, so this check must stop a compaction that would exceed the limit.
		exceedsLimit := c.disk.IsLimited() && it.From != (segment.Loc{}) && it.bytes > max(left, 0)
		leave := c.disk.ToLeave(it.Store, it.bytes)
		switch {
		case it.Reserved && !exceedsLimit, leave < reserve && left-it.bytes >= leave:
		case c.disk.FitsAllowance(it.Store, it.bytes, left):
			c.disk.SpendAllowance(it.bytes)
		default:
			c.queue.refuse([]Item{it}, err)
			continue
		}
		it.Reserved = true // storing this item does not show that the disk has space again
		kept, left = append(kept, it), left-it.bytes
	}
	clear(batch.taken[len(kept):])
	batch.taken = kept
}

func wantsNewSegment(items []Item) bool {
	for i := range items {
		if items[i].newSegment {
			return true
		}
	}
	return false
}
