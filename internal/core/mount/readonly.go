package mount

import (
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// follower reads pages for a read-only mount, and follows the journals of the sessions that lease those pages.
type follower struct {
	*env
	incarnation *incarnation
	cache       *pageCache
	catalog     *catalogView
	peers       *peerTable
	pages       *pageStore

	tails       map[fsformat.SessionID]*tail
	accessUntil time.Duration // accessUntil is when the last proof of access expires; see stale.go.
	writeAccess writeAccess
}

// tail is a read-only mount's copy of the slots that another session has not checkpointed yet.
type tail struct {
	slotRange
	validAt    time.Duration // validAt is the time up to which the copy includes all committed slots.
	refreshing bool
}

// run refreshes the journals. A journal must be dropped once its session has ended, even if no call reads one of its
// pages again.
func (f *follower) run(t *task) {
	for {
		t.sleep(f.cfg.Super.TTL)
		for _, id := range slices.Sorted(maps.Keys(f.tails)) {
			f.refreshTail(t, f.peers.get(id), f.now-f.cfg.Super.TTL)
		}
	}
}

// load reads a page for a read-only mount. Such a mount cannot recall a lease, so it applies the
// holder's committed slots to its own copy of the page.
func (f *follower) load(t *task, p *page) {
	since := p.wantSince
	followed := slices.Collect(maps.Keys(f.tails))
	s := f.pages.fetch(t, p.ID, &p.fetched)
	var sessions []fsformat.SessionID
	if holder := f.peers.settle(&s); holder != nil {
		sessions = append(sessions, holder.id)
	} else if s.state == pageMissing {
		// The page may be so new that it exists only in another session's journal. If the mount has dropped that
		// journal during the read, only the second read below finds the page.
		sessions = slices.AppendSeq(followed, maps.Keys(f.tails))
		slices.Sort(sessions)
		sessions = slices.Compact(sessions)
	}
	if len(sessions) == 0 {
		f.cache.install(p, s)
		return
	}
	validAt := s.validAt
	var tails []tail
	for _, id := range sessions {
		tails = append(tails, f.refreshTail(t, f.peers.get(id), since))
	}
	// A checkpoint may have deleted slots that the first read of the page did not include.
	s = f.pages.fetch(t, p.ID, &s)
	for _, tail := range tails {
		holder := f.peers.get(tail.session)
		if s.state == pageMissing && tail.creation(p.ID) != 0 {
			s.state, s.Holder = pageLoaded, tail.session
		}
		if s.state != pageLoaded || s.Holder != tail.session {
			continue
		}
		validAt = min(validAt, tail.validAt)
		switch {
		case holder.damaged:
			s = unusable(p.ID, pageDamaged, s.validAt)
		case holder.record.Disowns(&s.Page) && holder.endedAt <= s.validAt:
			s = unusable(p.ID, pageMissing, s.validAt)
		case tail.apply(&s, &f.limits):
			s.revision = revision{}
		}
	}
	s.validAt = validAt
	f.cache.install(p, s)
}

// refreshTail returns a session's slots as of the given time or later. An ended session has none.
func (f *follower) refreshTail(t *task, p *peer, since time.Duration) tail {
	tl := f.tails[p.id]
	if tl == nil {
		tl = &tail{slotRange: slotRange{session: p.id}, validAt: longAgo}
		f.tails[p.id] = tl
	}
	t.until(func() bool { return !tl.refreshing })
	tl.refreshing = true
	for tl.validAt < since || tl.validAt == longAgo {
		asked := f.now
		end := atEmptySlot
		if tl.first != 0 {
			end = f.peers.readSlots(t, &tl.slotRange)
		}
		// An empty slot is the end of the journal only if no checkpoint or recovery has deleted that slot.
		f.peers.read(t, p)
		p.damaged = p.damaged || end == atDamage && !p.ended
		switch first := p.record.First; {
		case p.ended:
			tl.slots, tl.validAt = nil, asked
			delete(f.tails, p.id)
		case p.damaged:
			tl.validAt = asked
		case first > tl.end():
			tl.first, tl.slots = first, nil
		default:
			tl.first, tl.slots, tl.validAt = first, tl.slots[first-tl.first:], asked
		}
	}
	tl.refreshing = false
	return *tl
}
