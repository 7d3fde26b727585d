package mount

import (
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// loader brings the pages and the leases that calls are waiting for into the cache.
type loader struct {
	*env
	cache     *pageCache
	catalog   *catalogView
	journal   *journal
	session   *session
	peers     *peerTable
	pages     *pageStore
	recovery  *recoverer
	leases    *leaseTable
	recalls   *recaller
	allocator *allocator
	follower  *follower

	neighborhoods
}

// request asks for a page's content as of a time, or for its lease.
func (l *loader) request(p *page, since time.Duration, lease bool) {
	p.wantSince = max(p.wantSince, since)
	p.wantLease = p.wantLease || lease
	if p.loading || !p.wanted() {
		return
	}
	p.loading = true
	l.spawn(func(t *task) {
		l.revalidateInBulk(t, p)
		l.restoreLocally(t, p)
		for p.wanted() {
			switch {
			case l.cfg.Snapshot != 0:
				l.loadFromSnapshot(t, p)
			case l.cfg.ReadOnly:
				l.follower.load(t, p)
			default:
				l.load(t, p)
			}
		}
		p.loading, p.blockedBy = false, 0
	})
}

// wanted reports whether calls are waiting for a read or a lease that can start now.
func (p *page) wanted() bool {
	p.wantLease = p.wantLease && p.pins > 0
	return p.lease == noLease && (p.wantLease || p.wantContent || p.state == pageUnknown || p.validAt < p.wantSince)
}

// load reads a page and takes its lease, for as long as calls are waiting for either. If another session has the lease,
// load recalls it. A reader waits only until that lease has ended, even if the session has taken a new lease since. The
// release has stored every change that was made before the read began.
func (l *loader) load(t *task, p *page) {
	s := p.fetched
	var blocked *fetched // The variable blocked holds the last read that found the page leased.
	polls := 0
	for p.wanted() {
		if p.wantLease && l.now < p.yieldUntil {
			t.await(p.ID.Key(), p.revision.version, p.yieldUntil-l.now)
			p.yieldUntil = 0
		}
		tickets := l.readTickets(p)
		s = l.pages.fetch(t, p.ID, &s)
		if s.state == pageMissing && l.recallJournaled(t, p, polls) {
			polls++
			continue
		}
		holder := l.peers.settle(&s)
		if holder == nil {
			if l.cache.install(p, s); s.state != pageLoaded {
				p.wantLease = false
			} else if p.wanted() && p.wantLease && p.shed == nil && !l.giveWay(t, p, tickets) {
				l.acquire(t, p)
			}
			continue
		}
		if holder.id == l.session.id {
			// The page was unreadable when the mount checked the outcome of a write to it. Only a recovery can
			// determine which changes the page lacks.
			t.abandon(EIO)
		}
		if blocked != nil && s.Tenure > blocked.Tenure {
			released := s
			released.validAt = blocked.validAt
			l.cache.install(p, released)
			polls = 0
		}
		blocked, p.blockedBy = new(s), holder.id
		if !p.wanted() {
			return
		}
		if polls > 0 || holder.checkedAt < l.now-l.cfg.pollInterval() {
			l.recovery.inspect(t, holder)
		}
		switch {
		case holder.ended:
		case holder.damaged:
			l.cache.install(p, unusable(p.ID, pageDamaged, l.now))
			p.wantLease = false
		default:
			l.recall(p, holder.id, s.Tenure)
			t.await(p.ID.Key(), s.revision.version, min(l.cfg.backoff(polls)+2*l.cfg.MinHold, l.cfg.pollInterval()))
			polls++
		}
	}
}

// acquire tries once to take the lease of a page whose cached content is current and not leased.
func (l *loader) acquire(t *task, p *page) {
	// The mount's earlier slots may contain changes from a previous lease. Setting Applied keeps a recovery from
	// replaying them over the changes that other mounts have made since.
	leased := fsformat.Page{
		ID: p.ID, Holder: l.session.id, Tenure: p.Tenure + 1, Applied: l.journal.written,
		Rows: p.Rows, History: p.History,
	}
	asked := l.now
	if rev, ok := t.swap(p.ID.Key(), p.revision, leased.Encode()); ok {
		p.Page, p.revision = leased, rev
		l.leases.begin(p)
		l.leases.beginTurn(p, l.now-asked)
		l.allocator.separateFiles(p)
		l.leases.matchRecalls()
	}
}
