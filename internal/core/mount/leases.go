package mount

import (
	"cmp"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// leaseTable holds the session's leases on pages, and decides when each lease should end. The [loader] takes the
// leases, and the [checkpointer] releases them.
type leaseTable struct {
	*env
	cache   *pageCache
	stall   *stall
	session *session

	pages      []*page           // pages holds the pages whose leases are held or closing.
	recallList []fsformat.Recall // recallList holds the recalls that other mounts have sent to this session.

	reviewWanted bool
	reviewAt     time.Duration // reviewAt is when a lease may next be due for release.

	bulkRemoval
}

// begin records that the mount has taken the lease of a page.
func (lt *leaseTable) begin(p *page) {
	lt.cache.keepLeased(p)
	p.lease, p.heldSince, p.usedAt, p.wantLease = leaseHeld, lt.now, lt.now, false
	p.changedIn, p.committedIn, p.emptying, p.turn = 0, 0, false, turn{}
	lt.pages = append(lt.pages, p)
	lt.requestReview(lt.now + lt.cfg.IdleRelease)
}

// beginRelease records that the writes which release the leases of some pages are about to start.
func (lt *leaseTable) beginRelease(pages []*page) {
	for _, p := range pages {
		p.lease, p.validAt = leaseReleasing, min(lt.now, lt.session.leaseEnd())
		p.releasedTenure = p.Tenure
	}
	lt.pages = slices.DeleteFunc(lt.pages, func(p *page) bool { return p.lease == leaseReleasing })
}

// end records that the mount has released the lease of a page.
func (lt *leaseTable) end(p *page) {
	if p.promised {
		p.yieldUntil = lt.now + lt.cfg.MinHold
		if p == lt.cache.firstPage(p) {
			p.lastHolder = lt.session.id
		}
	}
	p.lease, p.recalled, p.promised = noLease, false, false
	lt.cache.allowEviction(p)
}

// requestReview makes the checkpoint task look for leases to release, at the given time or earlier.
func (lt *leaseTable) requestReview(at time.Duration) {
	if !lt.reviewWanted || at < lt.reviewAt {
		lt.reviewWanted, lt.reviewAt = true, at
		lt.wake()
	}
}

// nextReview returns when the checkpoint task must look for leases to release.
func (lt *leaseTable) nextReview() time.Duration {
	if lt.reviewWanted {
		return lt.reviewAt
	}
	return never
}

// relieveCache starts the release of leases because their pages take too much memory. It does nothing if
// all leases are pinned or already closing.
func (lt *leaseTable) relieveCache() {
	releasable := func(p *page) bool { return p.lease == leaseHeld && p.pins == 0 && !p.recalled && !lt.stall.holds(p) }
	if slices.ContainsFunc(lt.pages, releasable) {
		lt.requestReview(lt.now)
	}
}

// maxReleases limits the leases that one round releases, so that a recall does not wait behind many idle leases.
const maxReleases = 256

// closeDue closes the leases that are recalled, idle or over the memory limit, and returns those that no
// call has pinned.
func (lt *leaseTable) closeDue() (unpinned []*page) {
	lt.reviewWanted = false
	lt.endTurns()
	var optional []*page
	for _, p := range lt.pages {
		switch due := lt.holdUntil(p); {
		case lt.stall.holds(p):
			p.lease = leaseHeld
		case p.lease == leaseClosing || p.recalled && due <= lt.now:
			p.lease = leaseClosing
			if p.pins == 0 {
				unpinned = append(unpinned, p)
			}
		case p.recalled:
			lt.requestReview(due)
		case p.pins == 0:
			p.usedAt = lt.lastUse(p)
			optional = append(optional, p)
		default:
			lt.requestReview(lt.now + lt.cfg.IdleRelease)
		}
	}
	slices.SortStableFunc(optional, func(a, b *page) int { return cmp.Compare(a.usedAt, b.usedAt) })
	var excess int64
	if lt.cache.leasedBytes > lt.cfg.CacheBytes {
		excess = lt.cache.shedLeased(optional, lt.cache.leasedBytes-lt.cfg.CacheBytes*7/8)
	}
	for _, p := range optional {
		if idleAt := p.usedAt + lt.cfg.IdleRelease; idleAt > lt.now && excess <= 0 {
			// The added delay lets several leases become idle, so that they are released together.
			lt.requestReview(idleAt + lt.cfg.IdleRelease/4)
			break
		}
		if len(unpinned) >= maxReleases {
			lt.requestReview(lt.now)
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
func (lt *leaseTable) lastUse(p *page) time.Duration {
	if p.emptying {
		return max(p.usedAt, min(lt.removedAt, p.heldSince+removalIdleTimes*lt.cfg.IdleRelease))
	}
	if first := lt.cache.firstPage(p); first != nil && first.held() {
		return max(p.usedAt, first.usedAt)
	}
	return p.usedAt
}

// giveUp schedules the release of a lease.
func (lt *leaseTable) giveUp(p *page) {
	p.recalled = true
	lt.requestReview(lt.holdUntil(p))
}

// watchRecalls reads the mount's own recall list whenever the list changes.
func (lt *leaseTable) watchRecalls(t *task) {
	var seen foci.Version
	for {
		version := t.await(lt.session.id.RecallKey(), seen, lt.cfg.Super.TTL)
		if version == seen {
			continue
		}
		obj := t.get(lt.session.id.RecallKey())
		seen = foci.Later(version, obj.version)
		lt.recallList, _ = fsformat.DecodeRecalls(obj.data)
		lt.matchRecalls()
	}
}

// matchRecalls marks the leases that the recall list names. It also runs after the mount has taken a lease,
// because a recall can arrive before the response to the write that took the lease.
func (lt *leaseTable) matchRecalls() {
	for _, r := range lt.recallList {
		p := lt.cache.pages[r.Page]
		if p == nil || p.lease == noLease || p.Tenure != r.Tenure {
			continue
		}
		p.promised = p.promised || r.Write
		if !p.recalled {
			lt.stats.RecallsReceived++
			p.contendedUntil = lt.now + lt.cfg.IdleRelease
			lt.giveUp(p)
		}
	}
}
