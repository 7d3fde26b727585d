package mount

import (
	"slices"
	"time"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// checkpointer writes pages back, releases leases and trims the journal.
//
// These invariants hold:
//
//  1. A stored page includes only committed slots.
//  2. A new page or a carried block is stored before any page that may refer to it.
//  3. A lease is released only after all changes to its page are committed and stored.
//  4. A new page's lease is released only after the slot that created the page is trimmed. Recovery
//     could otherwise create the page again after another mount has deleted it.
//  5. A slot is trimmed only after its changes are in the stored pages and its garbage is in the trash.
type checkpointer struct {
	*env
	catalog *catalogView
	journal *journal
	stall   *stall
	session *session
	space   *space
	trash   *trash
	pages   *pageStore
	leases  *leaseTable
	uploads *uploader

	unstoredPages []*page // unstoredPages holds the new pages in the order of their creation.

	trimWanted uint64 // trimWanted is the highest slot that a task is waiting to have trimmed.
	trimming   int    // trimming counts the tasks that are deleting slots.

	untrimmed       untrimmed
	committedBlocks uint64 // committedBlocks is the NextBlock of the last committed slot.
}

// untrimmed summarizes the committed slots that no checkpoint has begun to trim.
type untrimmed struct {
	slots, bytes int
	since        time.Duration
	delayed, due fsformat.Garbage
}

// Limits that start a checkpoint early. They bound the time of a recovery and of a recall.
const (
	maxJournalSlots  = 1024
	maxJournalBytes  = 32 << 20
	maxGarbageItems  = 20_000
	maxUnstoredPages = 512
)

func (cp *checkpointer) noteCommit(slot *fsformat.Slot, size int) {
	u := &cp.untrimmed
	if u.slots == 0 {
		u.since = cp.now
	}
	u.slots++
	u.bytes += size
	u.delayed.Add(cp.uploads.dropCarried(slot.Delayed))
	u.due.Add(cp.uploads.dropCarried(slot.Due))
	cp.committedBlocks = slot.NextBlock
}

// noteNewPage queues a page that the store does not have yet.
func (cp *checkpointer) noteNewPage(p *page) { cp.unstoredPages = append(cp.unstoredPages, p) }

// farBehind reports whether changes must wait for the journal to be trimmed.
func (cp *checkpointer) farBehind() bool {
	return cp.untrimmed.bytes > 2*maxJournalBytes || cp.untrimmed.garbageItems() > 2*maxGarbageItems
}

// trimAt returns when the next checkpoint of all pages is due.
func (cp *checkpointer) trimAt() time.Duration {
	u := &cp.untrimmed
	garbage := u.garbageItems()
	switch {
	case u.slots == 0:
		return never
	case cp.trimWanted >= cp.session.stored.First && cp.trimWanted <= cp.journal.committed, cp.uploads.carriesTooMuch(),
		u.slots >= maxJournalSlots, u.bytes >= maxJournalBytes, garbage >= maxGarbageItems,
		len(cp.unstoredPages) >= maxUnstoredPages:
		return longAgo
	case garbage > 0 && cp.space.isShort():
		return u.since + min(cp.cfg.FlushInterval, cp.cfg.CheckpointInterval)
	}
	interval := cp.cfg.CheckpointInterval
	return min(max(u.since, cp.leases.removedAt)+interval, u.since+removalCheckpoints*interval)
}

func (cp *checkpointer) nextWork() time.Duration { return min(cp.leases.nextReview(), cp.trimAt()) }

// run is the checkpoint task.
func (cp *checkpointer) run(t *task) {
	for {
		if at := cp.nextWork(); at > cp.now {
			t.wait(func() bool { return cp.nextWork() < at }, at)
			continue
		}
		if cp.leases.nextReview() <= cp.now {
			cp.release(t, cp.leases.closeDue())
		}
		if cp.trimAt() <= cp.now {
			cp.trim(t)
		}
	}
}

// storeAll waits until all changes so far are in the stored pages.
func (cp *checkpointer) storeAll(t *task) {
	cp.journal.commit(t, cp.journal.lastSlot())
	slot := cp.journal.committed // A stall may have moved the changes to a later slot.
	cp.trimWanted = max(cp.trimWanted, slot)
	t.until(func() bool { return cp.session.stored.First > slot })
}

// release stores pages and gives up their leases.
func (cp *checkpointer) release(t *task, pages []*page) {
	if len(pages) == 0 {
		return
	}
	var changedIn, born uint64
	for _, p := range pages {
		changedIn, born = max(changedIn, p.changedIn), max(born, p.Born)
	}
	if mutant.On(mutant.ReleaseBeforeFlush) {
		changedIn = born
	}
	if !cp.stall.commitUnlessStalled(t, changedIn) {
		cp.leases.requestReview(cp.now)
		return
	}
	if born >= cp.session.stored.First {
		cp.trim(t)
	}
	cp.leases.beginRelease(pages)
	cp.writeBack(t, pages)
}

// image is the committed content of a page, encoded for a checkpoint.
type image struct {
	page    *page
	header  fsformat.Page // header holds the fields other than the rows.
	encoded []byte
	shed    []string // shed holds the keys of the rows that are missing from the encoded field.
	// mustSave reports that snapshots need the stored rows. The rows must first be saved for the generations in the
	// field save.
	mustSave bool
	save     fsformat.Span
}

// committedImage returns a page as of the last committed slot.
func (cp *checkpointer) committedImage(p *page) image {
	content := p.Page
	content.Applied = cp.journal.written
	if p.lease == leaseReleasing {
		content.Holder, content.Applied, content.Born = 0, 0, 0
	}
	if len(p.undoOpen)+len(p.undoFlushing) > 0 && !mutant.On(mutant.CheckpointAhead) {
		content.Rows = slices.Clone(p.Rows)
		for _, undo := range []map[string]string{p.undoOpen, p.undoFlushing} {
			for key, value := range undo {
				content.Set(key, value)
			}
		}
	}
	im := image{page: p, shed: p.shed}
	if p.committedIn > p.Applied {
		im.save, im.mustSave = cp.catalog.advance(&content.History, cp.journal.lastGeneration)
	}
	im.encoded, im.header = content.Encode(), content
	im.header.Rows = nil
	return im
}

// writeBack stores all new pages and then the given pages, as of the last committed slot.
func (cp *checkpointer) writeBack(t *task, pages []*page) {
	var created, changed []image
	for _, p := range pages {
		if p.revision.exists() {
			changed = append(changed, cp.committedImage(p))
		}
	}
	for len(cp.unstoredPages) > 0 && cp.unstoredPages[0].Born <= cp.journal.committed {
		created = append(created, cp.committedImage(cp.unstoredPages[0]))
		cp.unstoredPages = cp.unstoredPages[1:]
	}
	cp.uploads.storeCarried(t, slices.Concat(created, changed))
	if mutant.On(mutant.ParentBeforeChild) {
		created, changed = changed, created
	}
	inParallel(t, created, cp.writeImage)
	inParallel(t, changed, cp.writeImage)
}

func (cp *checkpointer) writeImage(t *task, im image) {
	p := im.page
	if im.mustSave && !mutant.On(mutant.CheckpointWithoutSaving) {
		cp.pages.saveStored(t, p.ID, im.save)
	}
	im.encoded = cp.pages.completeImage(t, im)
	rev, ok := t.swap(p.ID.Key(), p.revision, im.encoded)
	cp.stats.PagesWritten++
	if !ok && p.lease != leaseReleasing {
		t.abandon(EIO) // only a recovery writes a page that has changes in this session's journal
	}
	p.Holder, p.Applied, p.Born, p.revision = im.header.Holder, im.header.Applied, im.header.Born, rev
	p.History = im.header.History
	if p.lease == leaseReleasing {
		// A failed release needs no retry. An earlier attempt succeeded and another mount has taken the lease,
		// or the page was deleted, or a recovery has replayed the changes.
		cp.leases.end(p)
	}
}

// trim stores all changed pages, and then drops the slots that they include from the journal.
func (cp *checkpointer) trim(t *task) {
	first, last, nextBlock, u := cp.session.stored.First, cp.journal.written, cp.committedBlocks, cp.untrimmed
	generation := cp.journal.lastGeneration
	cp.untrimmed = untrimmed{}
	var changed []*page
	for _, p := range cp.leases.pages {
		if p.committedIn > p.Applied {
			changed = append(changed, p)
		}
	}
	cp.writeBack(t, changed)
	cp.trash.write(t, cp.session.id, last, generation, u.delayed, u.due)
	cp.session.recordTrim(last+1, nextBlock)
	t.until(func() bool { return cp.session.stored.First > last })

	cp.trimming++
	cp.spawn(func(t *task) {
		var keys []string
		for n := first; n <= last; n++ {
			keys = append(keys, cp.session.id.SlotKey(n))
		}
		inParallel(t, keys, cp.removeSlot)
		cp.trimming--
	})
}

// removeSlot deletes a trimmed slot. The guessed version (see order.go) is newer than the slot's version, because a
// trim ends with a heartbeat.
func (cp *checkpointer) removeSlot(t *task, key string) {
	t.do(Request{Kind: Remove, Key: key, Priority: Essential, Order: cp.session.guess()})
}
