package mount

import (
	"maps"
	"slices"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// flusher closes the batches of the [journal], waits for their blocks, and stores them as slots.
type flusher struct {
	*env
	cache       *pageCache
	catalog     *catalogView
	journal     *journal
	stall       *stall
	session     *session
	trash       *trash
	leases      *leaseTable
	uploads     *uploader
	checkpoints *checkpointer
	tally       *tally
	janitor     *janitor // janitor is needed only by mutants.
	calls       callSource

	waitingBytes int // waitingBytes is the size of the batch that waits for its blocks.
}

// run is the flush task.
func (f *flusher) run(t *task) {
	for {
		b := f.journal.batch
		t.until(func() bool { return b.used })
		t.wait(func() bool { return f.journal.flushWanted >= b.slot }, b.began+f.cfg.FlushInterval)
		slot := f.cut()
		if mutant.On(mutant.FreeBeforeCommit) {
			inParallel(t, slot.Delayed.Blocks, f.janitor.deleteBlock)
		}
		if !f.awaitBlocks(t, b) {
			f.postpone(t, b)
			continue
		}
		f.storeSlot(t, b.slot, &slot)
		f.journal.noteCommitted(b)
		f.reviewStall()
	}
}

// cut closes the open batch and returns its slot.
func (f *flusher) cut() fsformat.Slot {
	b, changes := f.journal.closeBatch()
	f.uploads.carryNewBlocks(b)
	for _, block := range b.blocks {
		f.uploads.sealBlock(block)
	}
	slot := fsformat.Slot{
		Changes: changes, NextBlock: f.uploads.nextBlock, Delayed: b.delayed, Due: b.due, Inodes: f.tally.balance,
	}
	f.uploads.attachParts(b, &slot)
	return slot
}

func (f *flusher) storeSlot(t *task, n uint64, slot *fsformat.Slot) {
	slot.Generation = f.catalog.current.Generation
	data := slot.Encode()
	f.writeSlot(t, n, data)
	f.journal.noteWritten(n, slot.Generation)
	f.session.recordBalance(slot.Inodes)
	f.stats.SlotsWritten++
	f.uploads.commitCarried(slot)
	f.checkpoints.noteCommit(slot, len(data))
}

// writeSlot commits a slot. If the slot already holds a seal, a recovery has ended the session, and the session is
// lost.
func (f *flusher) writeSlot(t *task, n uint64, data []byte) {
	key := f.session.id.SlotKey(n)
	if mutant.On(mutant.UnknownSlotFailed) && t.send(Request{Kind: Swap, Key: key, Data: data, Priority: Essential}).Status == Unavailable {
		for seq := f.checkpoints.committedBlocks; seq < f.uploads.nextBlock; seq++ {
			f.janitor.deleteBlock(t, fsformat.BlockID{Session: f.session.id, Seq: seq})
		}
		t.abandon(EIO)
	}
	if _, ok := t.swapInOrder(key, revision{}, data, f.session.slotOrder()); !ok {
		t.abandon(EIO)
	}
}

// awaitBlocks waits until the blocks of a closed batch are stored. It returns false if the batch should be postponed.
func (f *flusher) awaitBlocks(t *task, b *batch) bool {
	f.waitingBytes = b.bytes
	defer func() { f.waitingBytes = 0 }()
	t.until(func() bool { return b.blocksStored() || f.stall.active() })
	for {
		if t.wait(b.blocksStored, f.now+f.cfg.FlushInterval); b.blocksStored() {
			return true
		}
		f.reapUnstored(b)
		next := f.journal.batch
		if len(b.unlinks)+len(b.reaped)+len(next.unlinks)+len(next.reaped)+len(unstoredGarbage(b, next)) > 0 {
			return false
		}
	}
}

// reapUnstored frees the content of the deleted files that have unstored blocks in b or in the open batch.
func (f *flusher) reapUnstored(b *batch) {
	for _, block := range slices.Concat(b.blocks, f.journal.batch.blocks) {
		if !block.done && !block.dropped {
			c := f.calls.beginInternal()
			_, _ = c.reap(block.stripe.ino, new(fsformat.Garbage)) // The next round tries again.
			c.End()
		}
	}
}

// unstoredGarbage returns the blocks that need not be stored if the batches are committed together.
func unstoredGarbage(first, second *batch) (unused []*block) {
	blocks, pages := map[fsformat.BlockID]bool{}, map[fsformat.PageID]bool{}
	for _, g := range []fsformat.Garbage{first.delayed, first.due, second.delayed, second.due} {
		maps.Copy(blocks, setOf(g.Blocks))
		maps.Copy(pages, setOf(g.Pages))
	}
	for _, b := range slices.Concat(first.blocks, second.blocks) {
		if !b.done && !b.dropped && (blocks[b.id] || pages[b.stripe.page]) {
			unused = append(unused, b)
		}
	}
	return unused
}

// postpone merges a closed batch into the open batch, and commits only deletions in the closed batch's slot.
func (f *flusher) postpone(t *task, b *batch) {
	for _, block := range unstoredGarbage(b, f.journal.batch) {
		block.dropped = true
	}
	unlinks, reaped := f.journal.mergeBatch(b)
	f.overtake(t, b.slot, unlinks, reaped)
	f.journal.flushUpTo(f.journal.batch.slot)
	f.leases.requestReview(f.now)
}

// reviewStall runs after a batch is committed, and ends the stall if no refused block is left.
func (f *flusher) reviewStall() {
	if !f.stall.active() {
		return
	}
	f.leases.requestReview(f.now)
	if !slices.ContainsFunc(f.journal.batch.blocks, func(b *block) bool { return b.refused && !b.done }) {
		f.stall.end()
		f.emit(Event{Kind: StallEnded, Session: f.session.id})
		f.uploads.startUploads()
		f.trash.wakeJanitor()
	}
}

// batchIsFull reports whether the call must not add to the open batch.
func (c *Call) batchIsFull() bool {
	switch m := c.m; {
	case !m.stall.active():
		return m.journal.batch.bytes > maxBatchBytes
	case c.deleting:
		return m.flusher.waitingBytes+m.journal.batch.bytes > maxStalledBytes
	default:
		return m.flusher.waitingBytes+m.journal.batch.bytes > maxBatchBytes
	}
}
