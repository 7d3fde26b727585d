package mount

import (
	"slices"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// A stored page lists its saved copies, and is not deleted while a snapshot contains the page. A snapshot's reader
// therefore needs at most two reads for a page, however many snapshots there are.

// advance updates the history of a page whose rows change in generation g. If a snapshot needs the stored rows, advance
// returns a span of generations. The caller must first save the rows under that span.
func (v *catalogView) advance(h *fsformat.History, g fsformat.Generation) (save fsformat.Span, needed bool) {
	if g <= h.Generation {
		return save, false
	}
	save = fsformat.Span{From: h.Generation, To: g}
	saved := append(slices.Clone(h.Saved), save)
	*h = fsformat.History{Generation: g, Saved: slices.DeleteFunc(saved, func(s fsformat.Span) bool { return !v.current.Needs(s) })}
	return save, v.current.Needs(save)
}

// save stores a copy of a page for the snapshots in a span. All writers of a copy store the same rows, so the
// write needs no condition.
func (ps *pageStore) save(t *task, id fsformat.PageID, rows []fsformat.Row, s fsformat.Span) {
	saved := fsformat.Page{ID: id, Rows: rows, History: fsformat.History{Generation: s.From}}
	t.do(Request{Kind: Put, Key: id.SavedKey(s), Data: saved.Encode(), Priority: Essential})
	ps.stats.PagesSaved++
}

// saveStored saves a copy of the rows that the store has for a leased page. The mount has already overwritten those
// rows in its memory.
func (ps *pageStore) saveStored(t *task, id fsformat.PageID, s fsformat.Span) {
	// If the generation differs, a recovery has saved and replaced the rows, and the caller's write fails.
	stored := ps.fetch(t, id, nil)
	if stored.state == pageDamaged {
		t.abandon(EIO) // The page must not be replaced while a repair may still bring its rows back.
	}
	if stored.state == pageLoaded && stored.Generation == s.From {
		ps.save(t, id, stored.Rows, s)
	}
}

// maxOverdraft limits the saved pages that a mount adds to full disks. They use the nodes' reserve, which must keep
// enough room for removing a snapshot. Only deletions may use more than a quarter of the limit.
const maxOverdraft = 4 << 20

// reserveCopy accounts for the saved copy that a change of a leased page would cause.
func (c *Call) reserveCopy(p *page) {
	m := c.m
	span := fsformat.Span{From: p.Generation, To: m.catalog.current.Generation}
	if p.reservedIn == span.To || !m.catalog.current.Needs(span) {
		return
	}
	size := int64(fsformat.RowsSize(p.Rows)) + metadataCost
	if p.shed != nil {
		size += p.inlineBytes
	}
	if size > m.space.available && !c.unlocking && !c.overdraw(span, size) {
		c.awaitCatalog() // The user may just have removed the snapshot.
		c.awaitRoom(size)
		c.fail(m.space.refuseCopy())
	}
	m.space.takeForCopy(size)
	p.reservedIn, p.reservedBytes = span.To, size
}

// overdraw reports whether the call may save a copy that exceeds the available space, and accounts for that copy.
func (c *Call) overdraw(span fsformat.Span, size int64) bool {
	s := &c.m.space
	s.noteShortage()
	if s.errno == ENOSPC {
		return s.overdrawDisks(size, c.deleting)
	}
	if !c.deleting && !c.locking && !s.allowsChange(&c.m.catalog.current) {
		return false
	}
	s.noteSavedOverQuota(span, size)
	return true
}

// overdrawDisks takes the size of a saved copy from the overdraft, and reports whether there was room.
func (s *space) overdrawDisks(size int64, deleting bool) bool {
	if s.overdraft >= maxOverdraft || s.overdraft >= maxOverdraft/4 && !deleting {
		return false
	}
	s.overdraft += size
	return true
}

// takeForCopy takes the size of a saved copy from the available space, as far as there is any.
func (s *space) takeForCopy(size int64) { s.available = max(s.available-size, 0) }

// unsavedBytes returns the size of the copies that have been reserved, and that no checkpoint has stored yet.
func (lt *leaseTable) unsavedBytes() (n int64) {
	for _, p := range lt.pages {
		if p.reservedIn > p.Generation {
			n += p.reservedBytes
		}
	}
	return n
}

// loadFromSnapshot reads a page for a mount of a snapshot. Such a mount ignores leases and journals, and never has
// to revalidate a cached page.
func (l *loader) loadFromSnapshot(t *task, p *page) {
	s := l.pages.fetchAt(t, p.ID, l.cfg.Snapshot)
	if s.state == pageLoaded {
		s.validAt = never
	} else {
		l.catalog.confirmSnapshot(t)
		p.validAt = longAgo // A page that has shed its content is cached forever, but this failure must not be.
	}
	l.cache.install(p, s)
}

// fetchAt reads the rows that a page has in a snapshot.
func (ps *pageStore) fetchAt(t *task, id fsformat.PageID, snapshot fsformat.Generation) fetched {
	s := ps.fetch(t, id, nil)
	switch key, existed := s.KeyAt(snapshot); {
	case !existed:
		return unusable(id, pageMissing, s.validAt)
	case key != id.Key() && !mutant.On(mutant.SnapshotReadsLivePage):
		return ps.decode(id, key, t.get(key))
	}
	return s
}

// confirmSnapshot stops a mount of a snapshot that has been removed.
func (v *catalogView) confirmSnapshot(t *task) {
	if v.cfg.Snapshot != 0 && v.read(t) && v.current.Find(v.cfg.Snapshot) == nil {
		v.emit(Event{Kind: SnapshotRemoved})
		t.failMount(ESTALE)
	}
}
