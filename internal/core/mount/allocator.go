package mount

import (
	"math"
	"slices"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// allocator hands out the session's page and inode numbers, and decides which page holds an inode or a name.
type allocator struct {
	*env
	cache       *pageCache
	catalog     *catalogView
	journal     *journal
	session     *session
	space       *space
	freeze      *freezeView
	leases      *leaseTable
	checkpoints *checkpointer
	files       *openFiles

	pagesCreated uint32
	// inodePage is the page for the next new file. The mount adds inodes to a page only during the page's first
	// lease, so a mount that finds the page empty may delete it.
	inodePage *page
	nextIndex int
}

// requireNumbers fails the call if the session has used up its page numbers. A new session has new numbers.
func (c *Call) requireNumbers() {
	c.require(c.m.allocator.pagesCreated < math.MaxUint32-fsformat.MaxBlockSize, ENOSPC)
}

func (a *allocator) newPage(kind fsformat.PageKind) *page {
	a.pagesCreated++
	return a.createPage(fsformat.PageID{Kind: kind, Num: fsformat.PageNumber(a.session.id, a.pagesCreated)})
}

// createPage adds an empty page, which starts out leased to the mount.
func (a *allocator) createPage(id fsformat.PageID) *page {
	p := a.cache.page(id)
	empty := fsformat.Page{ID: id, Holder: a.session.id, Born: a.journal.batch.slot}
	p.fetched = fetched{Page: empty, state: pageLoaded, validAt: a.now}
	p.arrivedAt, p.Generation = a.now, a.catalog.current.Generation
	a.leases.begin(p)
	a.journal.enlist(p)
	a.checkpoints.noteNewPage(p)
	return p
}

// newInode returns an unused inode number and its leased page.
func (a *allocator) newInode(isDir bool) (*page, Ino) {
	if isDir {
		p := a.newPage(fsformat.DirectoryPage)
		return p, p.ID.Ino(0)
	}
	if p := a.inodePage; p == nil || p.lease != leaseHeld || p.Tenure != 0 || a.nextIndex == int(a.cfg.Super.PageInodes) {
		a.inodePage, a.nextIndex = a.newPage(fsformat.InodePage), 0
	}
	p, ino := a.inodePage, a.inodePage.ID.Ino(a.nextIndex)
	p.usedAt = a.now
	a.nextIndex++
	return p, ino
}

// newNode allocates an inode, which the attempt saves when it ends.
func (c *Call) newNode(inode fsformat.Inode) *node {
	n := &node{Inode: inode, changed: true}
	n.page, n.ino = c.m.allocator.newInode(n.is(fsformat.ModeDir))
	c.nodes = append(c.nodes, n)
	return n
}

// splitIfFull moves the entries of a full directory page into new pages.
func (a *allocator) splitIfFull(p *page) {
	entries := p.WithPrefix(fsformat.EntryPrefix)
	if len(entries) <= int(a.cfg.Super.PageEntries) || p.ID.Depth == fsformat.MaxDepth {
		return
	}
	var children [fsformat.Fanout]*page
	for i := range children {
		children[i] = a.createPage(p.ID.Child(i))
	}
	entries = slices.Clone(entries)
	for _, row := range entries {
		a.journal.setRow(children[p.ID.ChildIndex(row.EntryHash())], row.Key, row.Value)
	}
	for _, row := range slices.Backward(entries) {
		a.journal.setRow(p, row.Key, "")
	}
	p.Rows = slices.Clone(p.Rows) // frees the unused capacity
	a.journal.setRow(p, fsformat.SplitKey, fsformat.SplitValue)
}

// discardIfEmpty moves a leased inode page to the trash if it has no inodes left.
func (a *allocator) discardIfEmpty(p *page) {
	if p.state != pageLoaded || len(p.Rows) > 0 {
		return
	}
	if a.inodePage == p {
		a.inodePage = nil
	}
	g := a.journal.garbage(true)
	g.Pages = append(g.Pages, p.ID)
}
