package mount

import (
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// journal holds the state of the session's own journal.
//
// A change goes to the cached page at once, and the open batch notes the row. A flush closes the batch,
// waits for its blocks, and writes the rows' current values as one slot. These invariants hold:
//
//  1. A batch contains only complete operations, and no operation is committed before an earlier one. The only
//     exception is a deletion during a [stall].
//  2. A slot is written only after every block that it refers to, except for the blocks that slots carry.
//  3. Only one slot is in flight, and it is resent until its outcome is known.
//
// A row that changes many times within a batch is therefore written only once.
type journal struct {
	batch       *batch
	committed   uint64 // committed is the last slot whose batch is known to be stored.
	written     uint64 // written is the last slot that is known to be stored. It exceeds committed only during a stall.
	closedIn    uint64 // closedIn is the last slot with changes to a file whose close has succeeded without waiting.
	flushWanted uint64 // flushWanted is the last slot that a call or a task is waiting for.
	// firstGeneration and lastGeneration are the generations of the first and the last stored slot.
	firstGeneration, lastGeneration fsformat.Generation
}

// batch collects the changes for one slot.
type batch struct {
	slot         uint64
	used         bool
	began        time.Duration
	bytes        int
	pages        []*page
	blocks       []*block
	parts        []carriedPart
	partBytes    int
	delayed, due fsformat.Garbage
	// unlinks and reaped hold the deletions that may be committed ahead of the batch.
	unlinks []unlink
	reaped  []Ino
}

// maxBatchBytes is the size at which calls wait for the open batch to be flushed.
const maxBatchBytes = 1 << 20

// garbageBytes and pageChangeBytes estimate how many bytes of a slot a garbage item and a page header take.
const garbageBytes, pageChangeBytes = 16, 32

// lastSlot returns the slot of the session's most recent change.
func (m *Machine) lastSlot() uint64 {
	if m.batch.used {
		return m.batch.slot
	}
	return m.batch.slot - 1
}

// extendBatch accounts for a change of about n bytes and returns the open batch.
func (m *Machine) extendBatch(n int) *batch {
	b := m.batch
	if !b.used {
		b.used, b.began = true, m.now
		m.wake()
	}
	if b.bytes += n; b.bytes > maxBatchBytes/2 {
		m.flushUpTo(b.slot)
	}
	return b
}

// garbage returns the list for the blocks, pages and inodes that a change makes unreachable. They stay
// readable for the grace period unless due is set.
func (m *Machine) garbage(due bool) *fsformat.Garbage {
	b := m.extendBatch(garbageBytes)
	if due {
		return &b.due
	}
	return &b.delayed
}

// flushUpTo asks for a slot to be written without waiting for the flush interval.
func (m *Machine) flushUpTo(slot uint64) {
	if slot > m.flushWanted {
		m.flushWanted = slot
		m.wake()
	}
}

// commit waits until a slot is stored.
func (m *Machine) commit(t *task, slot uint64) {
	m.flushUpTo(slot)
	t.until(func() bool { return m.committed >= slot })
}

// enlist adds a page to the open batch.
func (m *Machine) enlist(p *page) {
	if p.undoOpen == nil {
		b := m.extendBatch(pageChangeBytes)
		b.pages = append(b.pages, p)
		p.undoOpen, p.changedIn = map[string]string{}, b.slot
	}
}

// setRow changes a row of a leased page. An empty value deletes the row.
func (m *Machine) setRow(p *page, key, value string) {
	invariant.Check(p.held(), "a row changes in a page without a lease")
	m.enlist(p)
	old := p.Set(key, value)
	growth := len(value) - len(old)
	if _, noted := p.undoOpen[key]; noted {
		m.extendBatch(growth)
	} else {
		p.undoOpen[key] = old
		m.extendBatch(len(key) + len(value))
	}
	switch {
	case old == "" && value != "":
		growth += len(key) + rowOverhead
	case old != "" && value == "":
		growth -= len(key) + rowOverhead
	}
	m.resize(p, p.size+int64(growth))
}

// createPage adds an empty page, which starts out leased to the mount.
func (m *Machine) createPage(id fsformat.PageID) *page {
	p := m.page(id)
	p.fetched = fetched{Page: fsformat.Page{ID: id, Holder: m.id, Born: m.batch.slot}, state: pageLoaded, validAt: m.now}
	p.arrivedAt, p.Generation = m.now, m.catalog.Generation
	m.beginLease(p)
	m.enlist(p)
	m.noteNewPage(p)
	return p
}

func (m *Machine) flushJournal(t *task) {
	for {
		b := m.batch
		t.until(func() bool { return b.used })
		t.wait(func() bool { return m.flushWanted >= b.slot }, b.began+m.cfg.FlushInterval)
		slot := m.cut()
		if mutant.On(mutant.FreeBeforeCommit) {
			inParallel(t, slot.Delayed.Blocks, m.deleteBlock)
		}
		if !m.awaitBlocks(t, b) {
			m.postpone(t, b)
			continue
		}
		m.storeSlot(t, b.slot, &slot)
		m.noteCommitted(b)
		m.reviewStall()
	}
}

// blocksStored reports whether the batch's slot may be written.
func (b *batch) blocksStored() bool {
	for len(b.blocks) > 0 && b.blocks[0].done {
		b.blocks = b.blocks[1:]
	}
	return len(b.blocks) == 0 || mutant.On(mutant.SlotBeforeBlocks)
}

func (m *Machine) storeSlot(t *task, n uint64, slot *fsformat.Slot) {
	slot.Generation = m.catalog.Generation
	data := slot.Encode()
	m.writeSlot(t, n, data)
	m.noteWritten(n, slot.Generation)
	m.recordBalance(slot.Inodes)
	m.stats.SlotsWritten++
	m.commitCarried(slot)
	m.noteCommit(slot, len(data))
}

// cut closes the open batch and returns its slot.
func (m *Machine) cut() fsformat.Slot {
	b, changes := m.closeBatch()
	m.carryNewBlocks(b)
	for _, block := range b.blocks {
		m.sealBlock(block)
	}
	slot := fsformat.Slot{
		Changes: changes, NextBlock: m.nextBlock, Delayed: b.delayed, Due: b.due, Inodes: m.balance,
	}
	m.attachParts(b, &slot)
	return slot
}

// closeBatch opens the next batch. It returns the closed batch and its changes, which are sorted by page.
func (m *Machine) closeBatch() (b *batch, changes []fsformat.PageChange) {
	b = m.batch
	m.batch = &batch{slot: b.slot + 1}
	slices.SortFunc(b.pages, func(a, b *page) int { return a.ID.Compare(b.ID) })
	for _, p := range b.pages {
		change := fsformat.PageChange{Page: p.ID, Created: p.Born == b.slot, Rows: make([]fsformat.Row, 0, len(p.undoOpen))}
		for _, key := range slices.Sorted(maps.Keys(p.undoOpen)) {
			if value := p.Get(key); value != p.undoOpen[key] {
				m.logRow(&change, fsformat.Row{Key: key, Value: value}, p.undoOpen[key])
			}
		}
		changes = append(changes, change)
		p.undoOpen, p.undoFlushing = nil, p.undoOpen
	}
	return b, changes
}

// noteWritten records that slot n is stored.
func (m *Machine) noteWritten(n uint64, g fsformat.Generation) {
	if m.written == 0 {
		m.firstGeneration = g
	}
	m.written, m.lastGeneration = n, g
}

// noteCommitted records that all changes of a closed batch are stored.
func (m *Machine) noteCommitted(b *batch) {
	m.committed = b.slot
	for _, p := range b.pages {
		p.undoFlushing, p.committedIn = nil, b.slot
	}
}

// noteUnlinked records the removal of a name that may be committed ahead of the open batch.
func (m *Machine) noteUnlinked(u unlink) { m.batch.unlinks = append(m.batch.unlinks, u) }

// noteReaped records the deletion of a file's rows, which may be committed ahead of the open batch.
func (m *Machine) noteReaped(ino Ino) { m.batch.reaped = append(m.batch.reaped, ino) }

// writeSlot commits a slot. If the slot already holds a seal, the session is lost.
func (m *Machine) writeSlot(t *task, n uint64, data []byte) {
	key := m.id.SlotKey(n)
	if mutant.On(mutant.UnknownSlotFailed) && t.send(Request{Kind: Swap, Key: key, Data: data, Priority: Essential}).Status == Unavailable {
		for seq := m.committedBlocks; seq < m.nextBlock; seq++ {
			m.deleteBlock(t, fsformat.BlockID{Session: m.id, Seq: seq})
		}
		t.abandon(EIO)
	}
	if _, ok := t.swapInOrder(key, revision{}, data, m.slotOrder()); !ok {
		t.abandon(EIO)
	}
}
