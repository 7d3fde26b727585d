package mount

import (
	"container/list"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// cache holds the pages that the mount has read or leases.
type cache struct {
	pages      map[fsformat.PageID]*page
	evictable  list.List // evictable holds the pages without a lease, least recently used first.
	cacheBytes int64

	leased      []*page // leased holds the pages whose leases are held or closing.
	leasedBytes int64

	shedding
	neighborhoods
	bulkRemoval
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
	revision revision
	state    pageState
	// validAt says how recent the rows are. They include every change that any mount made to the page before
	// that time.
	validAt time.Duration
	// replayed holds the blocks that the rows refer to, and that may exist only in the holder's journal.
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
	pageContent
	arrivedAt time.Duration // arrivedAt is when the mount last received different content.
	size      int64
	element   *list.Element // element is the page's place in cache.evictable.
	// users counts the waiting calls that have used the page. The page is not evicted while it has users.
	users int

	loading   bool
	wantSince time.Duration // wantSince is the validAt that calls are waiting for.
	wantLease bool
	blockedBy fsformat.SessionID // blockedBy is the session whose lease the load is waiting for, or 0.

	lease leaseState
	// pins counts the waiting calls that need the lease. The lease is not released while the page has pins.
	pins               int
	heldSince, usedAt  time.Duration
	recalled, promised bool          // promised reports that the recall came from a mount that wants the lease.
	yieldUntil         time.Duration // yieldUntil is how long that mount has to take the released lease.
	contendedUntil     time.Duration // contendedUntil is how long the last recall counts as recent.
	emptying           bool          // emptying reports that the lease is part of a [bulkRemoval].

	changedIn   uint64              // changedIn is the slot of the last change.
	committedIn uint64              // committedIn is the slot of the last committed change.
	reservedIn  fsformat.Generation // reservedIn is the last generation in which space was reserved for a saved copy.
	// undoOpen and undoFlushing map the keys that the open batch and the batch being flushed have changed to
	// their previous values.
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

// held reports whether the page's rows are the current ones because the mount has the lease.
func (p *page) held() bool { return p.lease == leaseHeld || p.lease == leaseClosing }

// page returns the cache entry of a page, and creates the entry if necessary.
func (m *Machine) page(id fsformat.PageID) *page {
	p := m.pages[id]
	switch {
	case p == nil:
		p = &page{fetched: fetched{Page: fsformat.Page{ID: id}, validAt: longAgo}, wantSince: longAgo}
		m.pages[id] = p
		p.element = m.evictable.PushBack(p)
		m.resize(p, pageOverhead)
	case p.element != nil:
		m.evictable.MoveToBack(p.element)
	}
	if p.touchedAt = m.now; p.shedElement != nil {
		m.sheddable.MoveToBack(p.shedElement)
	}
	return p
}

func (m *Machine) resize(p *page, size int64) {
	m.cacheBytes += size - p.size
	if p.lease != noLease {
		m.leasedBytes += size - p.size
	}
	p.size = size
}

// install replaces the cached content of a page that the mount does not lease.
func (m *Machine) install(p *page, s fetched) {
	if s.revision != p.revision || !s.revision.exists() {
		p.arrivedAt = m.now
	}
	s.validAt = max(s.validAt, p.validAt)
	p.fetched = s
	m.measure(p)
	m.markSheddable(p)
}

func (m *Machine) measure(p *page) {
	m.resize(p, int64(pageOverhead+fsformat.RowsSize(p.Rows)+rowOverhead*len(p.Rows)+shedOverhead*len(p.shed)+p.replayedBytes()))
}

// keepLeased exempts a page from eviction when its lease begins.
func (m *Machine) keepLeased(p *page) {
	m.evictable.Remove(p.element)
	m.unmarkSheddable(p)
	p.element = nil
	m.leasedBytes += p.size
}

// allowEviction undoes keepLeased when the lease has ended.
func (m *Machine) allowEviction(p *page) {
	p.element = m.evictable.PushBack(p)
	m.leasedBytes -= p.size
	m.markSheddable(p)
}

// beginLease records that the mount has taken the lease of a page.
func (m *Machine) beginLease(p *page) {
	m.keepLeased(p)
	p.lease, p.heldSince, p.usedAt, p.wantLease = leaseHeld, m.now, m.now, false
	p.changedIn, p.committedIn, p.emptying = 0, 0, false
	m.leased = append(m.leased, p)
	m.reviewLeasesAt(m.now + m.cfg.IdleRelease)
}

// beginRelease records that the writes which release the leases of some pages are about to start.
func (m *Machine) beginRelease(pages []*page) {
	for _, p := range pages {
		p.lease, p.validAt = leaseReleasing, min(m.now, m.leaseEnd())
	}
	m.leased = slices.DeleteFunc(m.leased, func(p *page) bool { return p.lease == leaseReleasing })
}

// endLease records that the mount has released the lease of a page.
func (m *Machine) endLease(p *page) {
	if p.promised {
		p.yieldUntil = m.now + m.cfg.MinHold
	}
	p.lease, p.recalled, p.promised = noLease, false, false
	m.allowEviction(p)
}

// evict drops the least recently used content and pages until the cache fits its limit. Leased pages cannot be
// dropped, so they count for at most half of the limit.
func (m *Machine) evict() {
	limit := m.cfg.CacheBytes + max(m.leasedBytes-m.cfg.CacheBytes/2, 0)
	for e := m.evictable.Front(); e != nil && m.cacheBytes > limit; {
		p, next := e.Value.(*page), e.Next()
		if p.touchedAt > m.now-coldAfter && m.shedOldest() {
			continue
		}
		if p.users == 0 && !p.loading {
			m.unmarkSheddable(p)
			m.evictable.Remove(e)
			delete(m.pages, p.ID)
			m.cacheBytes -= p.size
		}
		e = next
	}
}
