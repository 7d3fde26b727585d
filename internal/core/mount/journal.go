package mount

import (
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// journal collects the session's changes in batches, and tracks which slots are stored.
//
// A change goes to the cached page at once, and the open batch notes the row. The [flusher] closes the batch,
// waits for its blocks, and writes the rows' current values as one slot. These invariants hold:
//
//  1. A batch contains only complete operations, and no operation is committed before an earlier one. The only
//     exception is a deletion during a [stall].
//  2. A slot is written only after every block that it refers to has been stored, except for carried blocks, whose data
//     is in the slots themselves.
//  3. Only one slot is in flight, and it is resent until its outcome is known.
//
// A row that changes many times within a batch is therefore written only once.
type journal struct {
	*env
	cache   *pageCache
	catalog *catalogView

	batch       *batch
	committed   uint64 // committed is the last slot whose batch is known to be stored.
	written     uint64 // written is the last slot that is known to be stored. It exceeds the committed field only during a stall.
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
func (j *journal) lastSlot() uint64 {
	if j.batch.used {
		return j.batch.slot
	}
	return j.batch.slot - 1
}

// extendBatch accounts for a change of about n bytes and returns the open batch.
func (j *journal) extendBatch(n int) *batch {
	b := j.batch
	if !b.used {
		b.used, b.began = true, j.now
		j.wake()
	}
	if b.bytes += n; b.bytes > maxBatchBytes/2 {
		j.flushUpTo(b.slot)
	}
	return b
}

// garbage returns the list for the blocks, pages and inodes that a change makes unreachable. They stay readable for the
// grace period unless the due argument is true.
func (j *journal) garbage(due bool) *fsformat.Garbage {
	b := j.extendBatch(garbageBytes)
	if due {
		return &b.due
	}
	return &b.delayed
}

// flushUpTo asks for a slot to be written without waiting for the flush interval.
func (j *journal) flushUpTo(slot uint64) {
	if slot > j.flushWanted {
		j.flushWanted = slot
		j.wake()
	}
}

// commit waits until a slot is stored.
func (j *journal) commit(t *task, slot uint64) {
	j.flushUpTo(slot)
	t.until(func() bool { return j.committed >= slot })
}

// enlist adds a page to the open batch.
func (j *journal) enlist(p *page) {
	if p.undoOpen == nil {
		b := j.extendBatch(pageChangeBytes)
		b.pages = append(b.pages, p)
		p.undoOpen, p.changedIn = map[string]string{}, b.slot
	}
}

// setRow changes a row of a leased page. An empty value deletes the row.
func (j *journal) setRow(p *page, key, value string) {
	invariant.Check(p.held(), "a row changes in a page without a lease")
	j.enlist(p)
	old := p.Set(key, value)
	growth := len(value) - len(old)
	if _, noted := p.undoOpen[key]; noted {
		j.extendBatch(growth)
	} else {
		p.undoOpen[key] = old
		j.extendBatch(len(key) + len(value))
	}
	switch {
	case old == "" && value != "":
		growth += len(key) + rowOverhead
	case old != "" && value == "":
		growth -= len(key) + rowOverhead
	}
	j.cache.resize(p, p.size+int64(growth))
}

// blocksStored reports whether the batch's slot may be written.
func (b *batch) blocksStored() bool {
	for len(b.blocks) > 0 && b.blocks[0].done {
		b.blocks = b.blocks[1:]
	}
	return len(b.blocks) == 0 || mutant.On(mutant.SlotBeforeBlocks)
}

// closeBatch opens the next batch. It returns the closed batch and its changes, which are sorted by page.
func (j *journal) closeBatch() (b *batch, changes []fsformat.PageChange) {
	b = j.batch
	j.batch = &batch{slot: b.slot + 1}
	slices.SortFunc(b.pages, func(a, b *page) int { return a.ID.Compare(b.ID) })
	for _, p := range b.pages {
		change := fsformat.PageChange{Page: p.ID, Created: p.Born == b.slot, Rows: make([]fsformat.Row, 0, len(p.undoOpen))}
		for _, key := range slices.Sorted(maps.Keys(p.undoOpen)) {
			if value := p.Get(key); value != p.undoOpen[key] {
				j.logRow(&change, fsformat.Row{Key: key, Value: value}, p.undoOpen[key])
			}
		}
		changes = append(changes, change)
		p.undoOpen, p.undoFlushing = nil, p.undoOpen
	}
	return b, changes
}

// noteWritten records that slot n is stored.
func (j *journal) noteWritten(n uint64, g fsformat.Generation) {
	if j.written == 0 {
		j.firstGeneration = g
	}
	j.written, j.lastGeneration = n, g
}

// noteCommitted records that all changes of a closed batch are stored.
func (j *journal) noteCommitted(b *batch) {
	j.committed = b.slot
	for _, p := range b.pages {
		p.undoFlushing, p.committedIn = nil, b.slot
	}
}

// noteUnlinked records the removal of a name that may be committed ahead of the open batch.
func (j *journal) noteUnlinked(u unlink) { j.batch.unlinks = append(j.batch.unlinks, u) }

// noteReaped records the deletion of a file's rows, which may be committed ahead of the open batch.
func (j *journal) noteReaped(ino Ino) { j.batch.reaped = append(j.batch.reaped, ino) }

// mergeBatch moves the changes of a closed batch into the open batch. It removes and returns those deletions of
// both batches that may be committed ahead of the other changes.
func (j *journal) mergeBatch(b *batch) (unlinks []unlink, reaped []Ino) {
	next := j.extendBatch(b.bytes)
	for _, p := range b.pages {
		j.enlist(p)
		maps.Copy(p.undoOpen, p.undoFlushing)
		p.undoFlushing = nil
		if p.Born == b.slot {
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

// shrinkBatch removes from the open batch the deletions that an earlier slot has already committed. Any number of files
// can therefore be deleted during a stall, and other mounts can lease the pages that have no further changes.
func (j *journal) shrinkBatch(slot *fsformat.Slot) {
	b := j.batch
	for _, change := range slot.Changes {
		p := j.cache.pages[change.Page]
		for _, row := range change.Rows {
			if p.undoOpen[row.Key] = row.Value; p.Get(row.Key) == row.Value {
				delete(p.undoOpen, row.Key)
			}
		}
		p.committedIn = j.written
		if len(p.undoOpen) == 0 {
			p.undoOpen, p.changedIn = nil, j.committed
		}
	}
	b.pages = slices.DeleteFunc(b.pages, func(p *page) bool { return p.undoOpen == nil })
	b.delayed.Inodes = without(b.delayed.Inodes, slot.Delayed.Inodes)
	b.due.Blocks = without(b.due.Blocks, slot.Due.Blocks)
	b.bytes = garbageBytes * (b.delayed.Len() + b.due.Len())
	for _, p := range b.pages {
		b.bytes += pageChangeBytes
		for key := range p.undoOpen {
			b.bytes += len(key) + len(p.Get(key))
		}
	}
}

func without[T comparable](items, unwanted []T) []T {
	set := setOf(unwanted)
	return slices.DeleteFunc(items, func(item T) bool { return set[item] })
}
