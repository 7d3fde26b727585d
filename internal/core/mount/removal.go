package mount

import (
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// bulkRemoval limits how often the removal of many small files writes their inode pages. An unlink changes a few
// bytes, but each write of the page carries the content of all its files. The mount aims for two writes, which take
// and release the lease:
//
//  1. While files are being removed from a split directory, their pages are not idle and checkpoints are rarer.
//  2. A page is released when its last name is removed, so that a checkpoint does not write the page first.
//  3. The janitor deletes such a page without a lease.
type bulkRemoval struct {
	removedAt time.Duration // removedAt is when a file in a bulky page was last removed from a split directory.
}

const (
	// removalCheckpoints and removalIdleTimes limit step 1, in units of Config.CheckpointInterval and Config.IdleRelease.
	removalCheckpoints, removalIdleTimes = 8, 24
	// inodesPerItem is the number of removed files that count as one item towards maxGarbageItems. The janitor needs
	// one request for each block, but fewer for files, because files share their pages.
	inodesPerItem = 8
)

// garbageItems returns the amount of garbage, for comparison with maxGarbageItems.
func (u *untrimmed) garbageItems() int {
	inodes := len(u.delayed.Inodes)
	return u.delayed.Len() + u.due.Len() - inodes + (inodes+inodesPerItem-1)/inodesPerItem
}

// noteRemoval performs steps 1 and 2 after a name of a file was removed from a directory page.
func (lt *leaseTable) noteRemoval(from *page, n *node) {
	p, g := n.page, &lt.cfg.Super.Geometry
	if bulky := p.inlineBytes > int64(g.PageInodes)*int64(g.InlineSize)/8; !bulky {
		return
	}
	if from.ID.Depth > 0 {
		p.emptying, lt.removedAt = true, lt.now
	}
	inUse := func(i fsformat.Inode) bool { return i.Nlink > 0 || i.Keeper != 0 }
	for _, row := range slices.Backward(p.Rows) {
		if row.Kind() == fsformat.InodeRow && row.Ino(p.ID) != n.ino && inUse(fsformat.DecodeInode(row.Value)) {
			return
		}
	}
	if !inUse(n.Inode) {
		lt.giveUp(p)
	}
}

// deleteWithPages deletes each inode page whose files are all among the given files. It returns the remaining files.
func (j *janitor) deleteWithPages(t *task, files []Ino) (left []Ino) {
	byPage := map[fsformat.PageID][]Ino{}
	for _, ino := range files {
		byPage[ino.Page()] = append(byPage[ino.Page()], ino)
	}
	inParallel(t, slices.SortedFunc(maps.Keys(byPage), fsformat.PageID.Compare), func(t *task, id fsformat.PageID) {
		if id.Kind != fsformat.InodePage || !j.deleteWithPage(t, id, byPage[id]) {
			left = append(left, byPage[id]...)
		}
	})
	return left
}

// deleteWithPage performs step 3, and reports whether it has deleted the page. The deletion is conditional, because a
// mount that still has one of the files open may take the lease.
func (j *janitor) deleteWithPage(t *task, id fsformat.PageID, files []Ino) bool {
	var p *page
	err := j.call(t, id, func(c *Call) (err error) {
		defer c.finish(&err)
		c.enter()
		p = c.read(id, c.start)
		return nil
	})
	// The cached catalog lists every snapshot that needs the files, unless there is a freeze or the page is newer.
	catalog := j.catalog.current
	if err != nil || j.freeze.current.Owner != 0 || p.Generation > catalog.Generation ||
		holders(catalog.Snapshots).needPage(p) {
		return false
	}
	if !j.peers.isSettled(p) || !j.holdsOnly(p, files) {
		return false
	}
	j.deleting++
	r, _ := t.do(Request{Kind: Remove, Key: id.Key(), Version: p.revision.version, Priority: Essential})
	j.deleting--
	return r.Status == OK
}

// holdsOnly reports whether the inodes of a page are exactly the given files, are unused, and refer to no other objects.
func (j *janitor) holdsOnly(p *page, files []Ino) bool {
	for _, row := range p.Rows {
		switch ino := row.Ino(p.ID); row.Kind() {
		case fsformat.InlineRow, fsformat.XattrRow:
		case fsformat.InodeRow:
			n := fsformat.DecodeInode(row.Value)
			if n.Nlink > 0 || n.Keeper != 0 || j.files.open[ino] != nil || !slices.Contains(files, ino) {
				return false
			}
		default:
			return false
		}
	}
	return !slices.ContainsFunc(files, func(ino Ino) bool { return nodeIn(p, ino) == nil })
}
