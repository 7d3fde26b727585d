package mount

import (
	"slices"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// Files that were created together share a page, so mounts that write different files can compete for one lease. In
// format 2, a mount ends that competition by moving the files that it writes to pages of their own.
//
//  1. One slot creates the file's own page, and replaces the file's rows in the shared page with a [fsformat.MovedRow].
//  2. A file never moves back, so a cached MovedRow needs no revalidation.
//  3. The MovedRow and the file's own page stay until the janitor reaps the file.

// separateFiles moves the open files that this mount changes out of a page, if another mount has recently recalled the
// page. Call it right after taking the lease, while no call or task refers to the rows.
func (a *allocator) separateFiles(p *page) {
	if a.now >= p.contendedUntil || p.ID.Kind != fsformat.InodePage || p.ID.IsOwnPage() {
		return
	}
	if !a.catalog.format2() || !a.working() || a.freeze.stopsChanges() || a.space.isLow() {
		return
	}
	var files []Ino
	for _, row := range p.Rows {
		if row.Kind() == fsformat.InodeRow {
			files = append(files, row.Ino(p.ID))
		}
	}
	for _, ino := range files {
		if f := a.files.open[ino]; f != nil && f.changing && len(files) > 1 && a.journal.batch.bytes < maxBatchBytes {
			a.moveToOwnPage(p, ino)
		}
	}
}

func (a *allocator) moveToOwnPage(shared *page, ino Ino) {
	own := a.createPage(ino.OwnPage())
	for _, row := range slices.Clone(shared.WithPrefix(ino.RowPrefix())) {
		a.journal.setRow(own, row.Key, row.Value)
		a.journal.setRow(shared, row.Key, "")
	}
	if mutant.On(mutant.MovedRowWithoutJournal) {
		shared.Set(ino.RowKey(fsformat.MovedRow), fsformat.MovedValue)
	}
	a.journal.setRow(shared, ino.RowKey(fsformat.MovedRow), fsformat.MovedValue)
}

// pageOf returns the page that holds an inode's rows. The obtain function reads or leases a page.
func (c *Call) pageOf(ino Ino, obtain func(fsformat.PageID) *page) *page {
	if p := c.m.cache.page(ino.Page()); p.HasMoved(ino) {
		c.seen = append(c.seen, p)
		return obtain(ino.OwnPage())
	}
	return obtain(ino.Page()) // If obtain has to load the page, the next attempt checks for a move again.
}

// discardPagesOf moves the pages that a reaped file leaves empty to the trash. The mount must lease both the shared
// page and the file's own page, if there is one.
func (a *allocator) discardPagesOf(ino Ino) {
	shared := a.cache.page(ino.Page())
	if shared.HasMoved(ino) {
		a.journal.setRow(shared, ino.RowKey(fsformat.MovedRow), "")
		a.discardIfEmpty(a.cache.page(ino.OwnPage()))
	}
	a.discardIfEmpty(shared)
}
