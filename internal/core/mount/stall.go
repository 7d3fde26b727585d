package mount

import (
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// stall holds the state of a session whose journal waits for a block that the store has no space for. The mount
// keeps its data and its session, fails the calls that need space, and sends the block again and again.
//
// A deletion frees space only once it is committed, so it must not wait behind that block. The mount therefore
// postpones the waiting batch:
//
//  1. It merges the batch into the open batch.
//  2. It drops the unstored blocks that are garbage in the merged batch.
//  3. It fills the vacant slot with the deletions that do not depend on uncommitted changes; see [overtaking].
//
// Checkpoints and the janitor then free the space as usual. These invariants hold:
//
//  1. Neither the checkpoint task nor the janitor waits for a stalled batch.
//  2. The lease of a page with stalled changes stays open, so that this mount can delete the page's files.
type stall struct {
	stalled        Errno         // stalled is the store's reason, or 0 if there is no stall.
	stalledAt      time.Duration // stalledAt is when the stall began.
	blockRefusedAt time.Duration // blockRefusedAt is when the last refused block was sent.
	waitingBytes   int           // waitingBytes is the size of the batch that waits for its blocks.
}

// maxStalledBytes limits the size of the stalled changes, which must fit into one slot. At the
// limit, even deletions fail.
const maxStalledBytes = 3 * maxBatchBytes

// isStalled reports whether there is a stall.
func (m *Machine) isStalled() bool { return m.stalled != 0 }

// noteStall begins or continues a stall, because the store has refused a block that was sent at the given time.
func (m *Machine) noteStall(errno Errno, sent time.Duration) {
	if !m.isStalled() {
		m.stalledAt = m.now
	}
	m.stalled, m.blockRefusedAt = errno, max(m.blockRefusedAt, sent)
}

func (m *Machine) endStall() { m.stalled = 0 }

// setStuck records why the store refuses metadata. Zero means that the store has accepted the refused write.
func (m *Machine) setStuck(errno Errno) { m.stuck = errno }

func (m *Machine) noteRefusedBlock(b *block, errno Errno, sent time.Duration) {
	if !m.isStalled() {
		m.emit(Event{Kind: StallBegan, Session: m.id, Err: errno})
		m.wakeJanitor()
	}
	b.refused = true
	m.noteStall(errno, sent)
}

// reviewStall runs after a batch is committed, and ends the stall if no refused block is left.
func (m *Machine) reviewStall() {
	if !m.isStalled() {
		return
	}
	m.reviewLeasesAt(m.now)
	if !slices.ContainsFunc(m.batch.blocks, func(b *block) bool { return b.refused && !b.done }) {
		m.endStall()
		m.emit(Event{Kind: StallEnded, Session: m.id})
		m.startUploads()
		m.wakeJanitor()
	}
}

// heldByStall reports whether a page's lease cannot be released until there is space.
func (m *Machine) heldByStall(p *page) bool { return m.isStalled() && p.changedIn > m.committed }

// stallDelaysFreeze reports whether a freeze is waiting for this mount's stalled changes. The freeze's owner has
// read no pages yet, so the mount may go on deleting.
func (m *Machine) stallDelaysFreeze() bool {
	return m.isStalled() && m.changesFrozen() && m.record.Frozen != m.freeze.ID()
}

// commitUnlessStalled is like commit, but returns false instead of waiting for space.
func (m *Machine) commitUnlessStalled(t *task, slot uint64) bool {
	m.flushUpTo(slot)
	t.until(func() bool { return m.committed >= slot || m.isStalled() })
	return m.committed >= slot
}

// batchIsFull reports whether the call must not add to the open batch.
func (c *Call) batchIsFull() bool {
	switch m := c.m; {
	case !m.isStalled():
		return m.batch.bytes > maxBatchBytes
	case c.deleting:
		return m.waitingBytes+m.batch.bytes > maxStalledBytes
	default:
		return m.waitingBytes+m.batch.bytes > maxBatchBytes
	}
}

// awaitBlocks waits until the blocks of a closed batch are stored. It returns false if the batch should be postponed.
func (m *Machine) awaitBlocks(t *task, b *batch) bool {
	m.waitingBytes = b.bytes
	defer func() { m.waitingBytes = 0 }()
	t.until(func() bool { return b.blocksStored() || m.isStalled() })
	for {
		if t.wait(b.blocksStored, m.now+m.cfg.FlushInterval); b.blocksStored() {
			return true
		}
		m.reapUnstored(b)
		if len(b.unlinks)+len(b.reaped)+len(m.batch.unlinks)+len(m.batch.reaped)+len(unstoredGarbage(b, m.batch)) > 0 {
			return false
		}
	}
}

// reapUnstored frees the content of the deleted files that have unstored blocks in b or in the open batch.
func (m *Machine) reapUnstored(b *batch) {
	for _, block := range slices.Concat(b.blocks, m.batch.blocks) {
		if !block.done && !block.dropped {
			c := m.Begin()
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

func setOf[T comparable](items []T) map[T]bool {
	set := make(map[T]bool, len(items))
	for _, item := range items {
		set[item] = true
	}
	return set
}

// postpone merges a closed batch into the open batch, and commits only deletions in the closed batch's slot.
func (m *Machine) postpone(t *task, b *batch) {
	for _, block := range unstoredGarbage(b, m.batch) {
		block.dropped = true
	}
	unlinks, reaped := m.mergeBatch(b)
	m.overtake(t, b.slot, unlinks, reaped)
	m.flushUpTo(m.batch.slot)
	m.reviewLeasesAt(m.now)
}

// mergeBatch moves the changes of a closed batch into the open batch. It hands over the deletions of both batches
// that may be committed ahead of the other changes.
func (m *Machine) mergeBatch(b *batch) (unlinks []unlink, reaped []Ino) {
	next := m.extendBatch(b.bytes)
	for _, p := range b.pages {
		m.enlist(p)
		maps.Copy(p.undoOpen, p.undoFlushing)
		if p.undoFlushing = nil; p.Born == b.slot {
			p.Born = next.slot
		}
	}
	next.blocks = append(b.blocks, next.blocks...)
	next.parts, next.partBytes = append(b.parts, next.parts...), b.partBytes+next.partBytes
	next.delayed.Add(b.delayed)
	next.due.Add(b.due)
	unlinks, reaped = append(b.unlinks, next.unlinks...), append(b.reaped, next.reaped...)
	next.unlinks, next.reaped = nil, nil
	return unlinks, reaped
}
