package mount

import (
	"container/list"
	"time"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// pageCache holds the pages that the mount has read or leased, and decides which of them stay in memory.
type pageCache struct {
	*env

	pages     map[fsformat.PageID]*page
	evictable list.List // evictable holds the pages without a lease, least recently used first.
	// bytes is the memory of all pages, and leasedBytes is the part that is in pages with a lease.
	bytes, leasedBytes int64

	shedding
}

type pageState uint8

const (
	pageUnknown pageState = iota
	pageLoaded
	pageMissing
	pageDamaged
)

// fetched is the result of reading a page's object.
type fetched struct {
	fsformat.Page
	key      string // key names the object that was read, which may be a saved copy. It is empty for a new page.
	revision revision
	state    pageState
	// validAt is the time as of which the rows are current. They include every change that any mount made to the page
	// before that time.
	validAt time.Duration
	// replayed holds the blocks that the rows refer to but that may exist only in the lease holder's journal.
	replayed map[fsformat.BlockID][]byte
	shed     []string // shed holds the keys of the inline rows that Rows lacks; see [shedding].
}

type leaseState uint8

const (
	noLease        leaseState = iota
	leaseHeld                 // any call may change the page
	leaseClosing              // only calls that have pinned the page may change it
	leaseReleasing            // the write that releases the lease has begun
)

// page is a cached page. While the mount has the lease, the rows include the changes that are not
// committed yet, and Applied and revision describe the stored object.
type page struct {
	fetched

	// These fields serve the [pageCache].
	pageContent
	arrivedAt time.Duration // arrivedAt is when the mount last received different content.
	size      int64
	element   *list.Element // element is the page's place in pageCache.evictable.
	// users counts the waiting calls that have used the page. The page is not evicted while it has users.
	users int

	// These fields serve the [loader].
	loading   bool
	wantSince time.Duration // wantSince is the minimum validAt that the waiting calls need.
	wantLease bool
	blockedBy fsformat.SessionID // blockedBy is the session whose lease the load is waiting for, or 0.
	// lastHolder is the session whose recall list may have tickets for this page, or 0. Only a directory's first page has tickets.
	lastHolder fsformat.SessionID

	// These fields serve the [leaseTable].
	lease leaseState
	// pins counts the waiting calls that need the lease. The lease is not released while the page has pins.
	pins               int
	heldSince, usedAt  time.Duration
	recalled, promised bool          // promised reports that the recall came from a mount that wants the lease.
	yieldUntil         time.Duration // yieldUntil is the time until which this mount leaves the released lease for the recalling mount to take.
	contendedUntil     time.Duration // contendedUntil is the time until which the last recall counts as recent.
	releasedTenure     uint64        // releasedTenure is the Tenure of the mount's last lease.
	turn               turn          // turn is used only in the first page of a directory.
	emptying           bool          // emptying reports that the lease is part of a [bulkRemoval].

	// These fields serve the [journal] and the parts that store its changes.
	changedIn     uint64              // changedIn is the slot of the last change.
	committedIn   uint64              // committedIn is the slot of the last committed change.
	reservedIn    fsformat.Generation // reservedIn is the last generation in which space was reserved for a saved copy.
	reservedBytes int64               // reservedBytes is the size of that copy.
	// undoOpen holds the previous value of each row that the open batch has changed. undoFlushing does the same for the
	// batch that is being flushed.
	undoOpen, undoFlushing map[string]string
	// carried holds the blocks whose first part was committed after the page was last written.
	carried []*block
}

// Estimates of the memory that a page, a row and a shed row take besides their content.
const (
	pageOverhead = 512
	rowOverhead  = 48
	shedOverhead = 20
)

// held reports whether the mount has the page's lease, which means that the cached rows are current.
func (p *page) held() bool { return p.lease == leaseHeld || p.lease == leaseClosing }

// page returns the cache entry of a page, and creates the entry if necessary.
func (pc *pageCache) page(id fsformat.PageID) *page {
	p := pc.pages[id]
	switch {
	case p == nil:
		p = &page{fetched: fetched{Page: fsformat.Page{ID: id}, validAt: longAgo}, wantSince: longAgo}
		pc.pages[id] = p
		p.element = pc.evictable.PushBack(p)
		pc.resize(p, pageOverhead)
	case p.element != nil:
		pc.evictable.MoveToBack(p.element)
	}
	p.touchedAt = pc.now
	if p.shedElement != nil {
		pc.sheddable.MoveToBack(p.shedElement)
	}
	return p
}

func (pc *pageCache) resize(p *page, size int64) {
	pc.bytes += size - p.size
	if p.lease != noLease {
		pc.leasedBytes += size - p.size
	}
	p.size = size
}

// install replaces the cached content of a page that the mount does not lease.
func (pc *pageCache) install(p *page, s fetched) {
	if s.revision != p.revision || !s.revision.exists() {
		p.arrivedAt = pc.now
	}
	s.validAt = max(s.validAt, p.validAt)
	p.fetched = s
	pc.measure(p)
	pc.markSheddable(p)
}

func (pc *pageCache) measure(p *page) {
	pc.resize(p, int64(pageOverhead+fsformat.RowsSize(p.Rows)+rowOverhead*len(p.Rows)+shedOverhead*len(p.shed)+p.replayedBytes()))
}

// keepLeased exempts a page from eviction when its lease begins.
func (pc *pageCache) keepLeased(p *page) {
	pc.evictable.Remove(p.element)
	pc.unmarkSheddable(p)
	p.element = nil
	pc.leasedBytes += p.size
}

// allowEviction undoes keepLeased when the lease has ended.
func (pc *pageCache) allowEviction(p *page) {
	p.element = pc.evictable.PushBack(p)
	pc.leasedBytes -= p.size
	pc.markSheddable(p)
}

// evict drops the least recently used content and pages until the cache fits its limit. Leased pages cannot be
// dropped, so they count for at most half of the limit.
func (pc *pageCache) evict() {
	limit := pc.cfg.CacheBytes + max(pc.leasedBytes-pc.cfg.CacheBytes/2, 0)
	for e := pc.evictable.Front(); e != nil && pc.bytes > limit; {
		p, next := e.Value.(*page), e.Next()
		if p.touchedAt > pc.now-coldAfter && pc.shedOldest() {
			continue
		}
		if p.users == 0 && !p.loading {
			pc.unmarkSheddable(p)
			pc.evictable.Remove(e)
			delete(pc.pages, p.ID)
			pc.bytes -= p.size
		}
		e = next
	}
}

// leaf follows the cached split pages of a directory towards a name hash. A split is permanent, so these
// pages need no revalidation.
func (pc *pageCache) leaf(dir Ino, hash uint64) fsformat.PageID {
	id := dir.Page()
	for pc.page(id).IsSplit() {
		id = id.Child(id.ChildIndex(hash))
	}
	return id
}

// pageOf returns the page that holds an inode's rows, as far as the cached pages show.
func (pc *pageCache) pageOf(ino Ino) fsformat.PageID {
	if p := pc.pages[ino.Page()]; p != nil && p.HasMoved(ino) {
		return ino.OwnPage()
	}
	return ino.Page()
}

// timeLeft returns how much longer the attribute timeout allows a page's cached content to be used.
func (pc *pageCache) timeLeft(p *page) time.Duration {
	if p.held() || p.validAt == never || pc.cfg.MaxStale > 0 && mutant.On(mutant.KernelRestartsStaleness) {
		return pc.cfg.AttrTimeout
	}
	return max(p.validAt+pc.cfg.AttrTimeout-pc.now, 0)
}
