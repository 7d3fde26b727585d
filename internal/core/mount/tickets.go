package mount

import (
	"slices"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// Mounts that wait for the same directory get their turns in rotation. If they raced for each released lease, the
// mount with the slowest network could lose any number of times.
//
//  1. A mount that waits for the lease of a directory's first page adds a ticket to the holder's recall list. A ticket
//     is a recall that names the tenure of the waiting mount's own last lease. That is not the current tenure, so the
//     holder ignores the ticket.
//  2. Before a mount takes the released lease, it reads the former holder's recall list. If a ticket's tenure is lower
//     than the mount's own last tenure, the ticket's owner has gone longer without the lease. The mount then leaves the
//     lease to that owner until the page changes.
//  3. The owner of the ticket may have stopped waiting, so a mount gives way only once, for at most the longest turn.

// longestTurn is the longest time for which a mount keeps a directory despite a recall.
func (c *Config) longestTurn() time.Duration { return turnPauses * maxPauseHolds * c.MinHold }

// firstPage returns the cached first page of p's directory. It returns nil if p belongs to no directory.
func (pc *pageCache) firstPage(p *page) *page {
	if p.ID.Kind != fsformat.DirectoryPage {
		return nil
	}
	return pc.pages[p.ID.Ino(0).Page()]
}

// recall asks the holder of a page to release the lease with the given tenure, and applies rule 1.
func (l *loader) recall(p *page, holder fsformat.SessionID, tenure uint64) {
	l.recalls.add(holder, fsformat.Recall{Page: p.ID, Tenure: tenure, Write: p.wantLease})
	first := l.cache.firstPage(p)
	if first == nil {
		return
	}
	first.lastHolder = holder // Creating a file begins with a lookup, which may wait for a leaf and not for the first page.
	if first == p && p.wantLease {
		l.recalls.add(holder, fsformat.Recall{Page: p.ID, Tenure: p.releasedTenure, Write: true})
	}
}

// ticketList is a read of the recall list that may hold the tickets for a page.
type ticketList struct {
	reading *task
	recalls []fsformat.Recall
}

// readTickets starts the read for rule 2, which runs in parallel with the page's read. It returns nil if the mount does
// not want the lease, or has met no other mount in the directory.
func (l *loader) readTickets(p *page) *ticketList {
	if !p.wantLease || p.lastHolder == 0 {
		return nil
	}
	list, key := &ticketList{}, p.lastHolder.RecallKey()
	list.reading = l.spawn(func(t *task) {
		list.recalls, _ = fsformat.DecodeRecalls(t.get(key).data) // A missing or damaged list has no tickets.
	})
	return list
}

// giveWay applies rules 2 and 3 to a page that is not leased, and reports whether the mount has given way.
func (l *loader) giveWay(t *task, p *page, list *ticketList) bool {
	if list == nil {
		return false
	}
	t.until(func() bool { return list.reading.done })
	p.lastHolder = 0
	// Without a recall of the lease that has just ended, the list's entries for the page belong to an earlier lease.
	current := slices.ContainsFunc(list.recalls, func(r fsformat.Recall) bool { return r.Page == p.ID && r.Tenure == p.Tenure })
	older := slices.ContainsFunc(list.recalls, func(r fsformat.Recall) bool { return r.Page == p.ID && r.Tenure < p.releasedTenure })
	if !current || !older {
		return false
	}
	t.await(p.ID.Key(), p.revision.version, l.cfg.longestTurn())
	return true
}
