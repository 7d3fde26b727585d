package mount

import (
	"cmp"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// checkpoints holds the state of the task that writes pages back, releases leases and trims the journal.
//
// These invariants hold:
//
//  1. A stored page includes only committed slots.
//  2. A new page or a carried block is stored before any page that may refer to it.
//  3. A lease is released only after all changes to its page are committed and stored.
//  4. A new page's lease is released only after the slot that created the page is trimmed. Recovery
//     could otherwise create the page again after another mount has deleted it.
//  5. A slot is trimmed only after its changes are in the stored pages and its garbage is in the trash.
type checkpoints struct {
	unstoredPages []*page // unstoredPages holds the new pages in the order of their creation.
	recallList    []fsformat.Recall

	reviewWanted bool
	reviewAt     time.Duration // reviewAt is when a lease may next be due for release.
	trimWanted   uint64        // trimWanted is the last slot whose trimming a task is waiting for.
	trimming     int           // trimming counts the tasks that are deleting slots.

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

func (m *Machine) noteCommit(slot *fsformat.Slot, size int) {
	u := &m.untrimmed
	if u.slots == 0 {
		u.since = m.now
	}
	u.slots++
	u.bytes += size
	u.delayed.Add(m.dropCarried(slot.Delayed))
	u.due.Add(m.dropCarried(slot.Due))
	m.committedBlocks = slot.NextBlock
}

// noteNewPage queues a page that the store does not have yet.
func (m *Machine) noteNewPage(p *page) { m.unstoredPages = append(m.unstoredPages, p) }

// farBehind reports whether changes must wait for the journal to be trimmed.
func (m *Machine) farBehind() bool {
	return m.untrimmed.bytes > 2*maxJournalBytes || m.untrimmed.garbageItems() > 2*maxGarbageItems
}

// trimAt returns when the next checkpoint of all pages is due.
func (m *Machine) trimAt() time.Duration {
	u := &m.untrimmed
	garbage := u.garbageItems()
	switch {
	case u.slots == 0:
		return never
	case m.trimWanted >= m.stored.First && m.trimWanted <= m.committed, m.carriesTooMuch(),
		u.slots >= maxJournalSlots, u.bytes >= maxJournalBytes, garbage >= maxGarbageItems, len(m.unstoredPages) >= maxUnstoredPages:
		return longAgo
	case garbage > 0 && m.shortOfSpace():
		return u.since + min(m.cfg.FlushInterval, m.cfg.CheckpointInterval)
	}
	return min(max(u.since, m.removedAt)+m.cfg.CheckpointInterval, u.since+removalCheckpoints*m.cfg.CheckpointInterval)
}

// reviewLeasesAt makes the checkpoint task look for leases to release, at the given time or earlier.
func (m *Machine) reviewLeasesAt(at time.Duration) {
	if !m.reviewWanted || at < m.reviewAt {
		m.reviewWanted, m.reviewAt = true, at
		m.wake()
	}
}

// relieveCache starts the release of leases because their pages take too much memory. It does nothing if
// all leases are pinned or already closing.
func (m *Machine) relieveCache() {
	if slices.ContainsFunc(m.leased, func(p *page) bool { return p.lease == leaseHeld && p.pins == 0 && !p.recalled && !m.heldByStall(p) }) {
		m.reviewLeasesAt(m.now)
	}
}

// nextReview returns when the checkpoint task must look for leases to release.
func (m *Machine) nextReview() time.Duration {
	if m.reviewWanted {
		return m.reviewAt
	}
	return never
}

func (m *Machine) nextCheckpointWork() time.Duration { return min(m.nextReview(), m.trimAt()) }

func (m *Machine) runCheckpoints(t *task) {
	for {
		if at := m.nextCheckpointWork(); at > m.now {
			t.wait(func() bool { return m.nextCheckpointWork() < at }, at)
			continue
		}
		if m.nextReview() <= m.now {
			m.release(t, m.closeLeases())
		}
		if m.trimAt() <= m.now {
			m.trim(t)
		}
	}
}

// checkpointAll waits until all changes so far are in the stored pages.
func (m *Machine) checkpointAll(t *task) {
	m.commit(t, m.lastSlot())
	slot := m.committed // A stall may have moved the changes to a later slot.
	m.trimWanted = max(m.trimWanted, slot)
	t.until(func() bool { return m.stored.First > slot })
}

// maxReleases limits the leases that one round releases, so that a recall does not wait behind many idle leases.
const maxReleases = 256

// closeLeases closes the leases that are recalled, idle or over the memory limit, and returns those that no
// call has pinned.
func (m *Machine) closeLeases() (unpinned []*page) {
	m.reviewWanted = false
	var optional []*page
	for _, p := range m.leased {
		switch due := p.heldSince + m.cfg.MinHold; {
		case m.heldByStall(p):
			p.lease = leaseHeld
		case p.lease == leaseClosing || p.recalled && due <= m.now:
			if p.lease = leaseClosing; p.pins == 0 {
				unpinned = append(unpinned, p)
			}
		case p.recalled:
			m.reviewLeasesAt(due)
		case p.pins == 0:
			p.usedAt = m.lastUse(p)
			optional = append(optional, p)
		default:
			m.reviewLeasesAt(m.now + m.cfg.IdleRelease)
		}
	}
	slices.SortStableFunc(optional, func(a, b *page) int { return cmp.Compare(a.usedAt, b.usedAt) })
	var excess int64
	if m.leasedBytes > m.cfg.CacheBytes {
		excess = m.shedLeased(optional, m.leasedBytes-m.cfg.CacheBytes*7/8)
	}
	for _, p := range optional {
		if idleAt := p.usedAt + m.cfg.IdleRelease; idleAt > m.now && excess <= 0 {
			// The added delay lets several leases become idle, so that they are released together.
			m.reviewLeasesAt(idleAt + m.cfg.IdleRelease/4)
			break
		}
		if len(unpinned) >= maxReleases {
			m.reviewLeasesAt(m.now)
			break
		}
		p.lease = leaseClosing
		excess -= p.size
		unpinned = append(unpinned, p)
	}
	return unpinned
}

// lastUse returns when a leased page was last used. All pages of a directory count as used while the directory
// changes. In a large directory, each single page changes rarely. If its lease were released, the next change
// would have to take the lease again. Changes would then become slower, and even more pages would look idle.
func (m *Machine) lastUse(p *page) time.Duration {
	if p.emptying {
		return max(p.usedAt, min(m.removedAt, p.heldSince+removalIdleTimes*m.cfg.IdleRelease))
	}
	if p.ID.Kind == fsformat.DirectoryPage && p.ID.Depth > 0 {
		if first := m.pages[p.ID.Ino(0).Page()]; first != nil && first.held() {
			return max(p.usedAt, first.usedAt)
		}
	}
	return p.usedAt
}

// release stores pages and gives up their leases.
func (m *Machine) release(t *task, pages []*page) {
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
	if !m.commitUnlessStalled(t, changedIn) {
		m.reviewLeasesAt(m.now)
		return
	}
	if born >= m.stored.First {
		m.trim(t)
	}
	m.beginRelease(pages)
	m.writeBack(t, pages)
}

// image is the committed content of a page, encoded for a checkpoint.
type image struct {
	page    *page
	header  fsformat.Page // header holds the fields other than the rows.
	encoded []byte
	shed    []string // shed holds the keys of the rows that encoded lacks.
	// mustSave reports that snapshots need the stored rows, which must first be saved under the span save.
	mustSave bool
	save     fsformat.Span
}

// committedImage returns a page as of the last committed slot.
func (m *Machine) committedImage(p *page) image {
	content := p.Page
	content.Applied = m.written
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
		im.save, im.mustSave = m.advance(&content.History, m.lastGeneration)
	}
	im.encoded, im.header = content.Encode(), content
	im.header.Rows = nil
	return im
}

// writeBack stores all new pages and then the given pages, as of the last committed slot.
func (m *Machine) writeBack(t *task, pages []*page) {
	var created, changed []image
	for _, p := range pages {
		if p.revision.exists() {
			changed = append(changed, m.committedImage(p))
		}
	}
	for len(m.unstoredPages) > 0 && m.unstoredPages[0].Born <= m.committed {
		created = append(created, m.committedImage(m.unstoredPages[0]))
		m.unstoredPages = m.unstoredPages[1:]
	}
	m.storeCarried(t, slices.Concat(created, changed))
	if mutant.On(mutant.ParentBeforeChild) {
		created, changed = changed, created
	}
	inParallel(t, created, m.writeImage)
	inParallel(t, changed, m.writeImage)
}

func (m *Machine) writeImage(t *task, im image) {
	p := im.page
	if im.mustSave && !mutant.On(mutant.CheckpointWithoutSaving) {
		m.saveStored(t, p.ID, im.save)
	}
	im.encoded = m.completeImage(t, im)
	rev, ok := t.swap(p.ID.Key(), p.revision, im.encoded)
	m.stats.PagesWritten++
	if !ok && p.lease != leaseReleasing {
		t.abandon(EIO) // only a recovery writes a page that has changes in this session's journal
	}
	p.Holder, p.Applied, p.Born, p.revision = im.header.Holder, im.header.Applied, im.header.Born, rev
	p.History = im.header.History
	if p.lease == leaseReleasing {
		// A failed release needs no retry. An earlier attempt succeeded and another mount has taken the lease,
		// or the page was deleted, or a recovery has replayed the changes.
		m.endLease(p)
	}
}

// trim stores all changed pages, and then drops the slots that they include from the journal.
func (m *Machine) trim(t *task) {
	first, last, nextBlock, u := m.stored.First, m.written, m.committedBlocks, m.untrimmed
	generation := m.lastGeneration
	m.untrimmed = untrimmed{}
	var changed []*page
	for _, p := range m.leased {
		if p.committedIn > p.Applied {
			changed = append(changed, p)
		}
	}
	m.writeBack(t, changed)
	m.writeTrash(t, m.id, last, generation, u.delayed, u.due)
	m.recordTrim(last+1, nextBlock)
	t.until(func() bool { return m.stored.First > last })

	m.trimming++
	m.spawn(func(t *task) {
		var keys []string
		for n := first; n <= last; n++ {
			keys = append(keys, m.id.SlotKey(n))
		}
		inParallel(t, keys, m.removeSlot)
		m.trimming--
	})
}
