package mount

import (
	"slices"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// Files that were created together share a page, so mounts that write different files can compete for one lease. In
// format 2, a mount ends that competition by moving the files that it writes to pages of their own.
//
//  1. One slot creates the own page, and replaces the file's rows in the shared page with a [fsformat.MovedRow].
//  2. A file never moves back, so a cached MovedRow needs no revalidation.
//  3. The MovedRow and the own page stay until the janitor reaps the file.

// separateFiles moves the open files that this mount changes out of a page, if another mount has recently recalled
// the page. The mount must just have taken the lease, so that no call or task refers to the rows.
func (m *Machine) separateFiles(p *page) {
	if m.now >= p.contendedUntil || p.ID.Kind != fsformat.InodePage || p.ID.IsOwnPage() {
		return
	}
	if !m.format2() || !m.working() || m.changesFrozen() || m.spaceIsLow() {
		return
	}
	var files []Ino
	for _, row := range p.Rows {
		if row.Kind() == fsformat.InodeRow {
			files = append(files, row.Ino(p.ID))
		}
	}
	for _, ino := range files {
		if f := m.files[ino]; f != nil && f.changing && len(files) > 1 && m.batch.bytes < maxBatchBytes {
			m.moveToOwnPage(p, ino)
		}
	}
}

func (m *Machine) moveToOwnPage(shared *page, ino Ino) {
	own := m.createPage(ino.OwnPage())
	for _, row := range slices.Clone(shared.WithPrefix(ino.RowPrefix())) {
		m.setRow(own, row.Key, row.Value)
		m.setRow(shared, row.Key, "")
	}
	if mutant.On(mutant.MovedRowWithoutJournal) {
		shared.Set(ino.RowKey(fsformat.MovedRow), fsformat.MovedValue)
	}
	m.setRow(shared, ino.RowKey(fsformat.MovedRow), fsformat.MovedValue)
}

// cachedPageOf returns the page that holds an inode's rows, as far as the cached pages show.
func (m *Machine) cachedPageOf(ino Ino) fsformat.PageID {
	if p := m.pages[ino.Page()]; p != nil && p.HasMoved(ino) {
		return ino.OwnPage()
	}
	return ino.Page()
}

// pageOf returns the page that holds an inode's rows. obtain reads or leases a page.
func (c *Call) pageOf(ino Ino, obtain func(fsformat.PageID) *page) *page {
	if p := c.m.page(ino.Page()); p.HasMoved(ino) {
		c.seen = append(c.seen, p)
		return obtain(ino.OwnPage())
	}
	return obtain(ino.Page()) // If obtain has to load the page, the next attempt checks for a move again.
}

// discardPagesOf moves the pages that a reaped file leaves empty to the trash. The mount must lease both the shared
// page and the file's own page, if there is one.
func (m *Machine) discardPagesOf(ino Ino) {
	shared := m.page(ino.Page())
	if shared.HasMoved(ino) {
		m.setRow(shared, ino.RowKey(fsformat.MovedRow), "")
		m.discardIfEmpty(m.page(ino.OwnPage()))
	}
	m.discardIfEmpty(shared)
}
