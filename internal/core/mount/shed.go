package mount

import (
	"cmp"
	"container/list"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// shedding drops the inline content of small files from cached pages, so that the cache can hold many more inodes.
//
// A listing visits inode pages in a random order, so nearly every file costs a read unless all those pages stay cached.
// When memory is short, a cached page therefore sheds the inline content of its regular files. The mount reads the
// stored page again when a call or a checkpoint needs the content. These invariants hold:
//
//  1. A mount takes a lease only on a complete page.
//  2. A leased page sheds its content only if no call under this lease could have changed that content. The stored page
//     therefore has the current values of the shed rows.
//  3. A checkpoint copies the shed rows from the stored page that it replaces.
type shedding struct {
	sheddable      list.List // sheddable holds the pages with content and without a lease, least recently used first.
	sheddableBytes int64
}

// pageContent is a page's part of [shedding].
type pageContent struct {
	inlineBytes int64         // inlineBytes is the size of the inline rows when the page was last complete and not leased.
	shedElement *list.Element // shedElement is the page's place in shedding.sheddable.
	touchedAt   time.Duration // touchedAt is when the mount last looked the page up in the cache.
	wantContent bool          // wantContent reports that a call is waiting for a complete read of the page.
	contentUsed bool          // contentUsed reports that a call has needed the content during the current lease.
	restoring   bool          // restoring reports that a task is reading the content of the leased page.
}

// coldAfter is how long a page must be unused before the cache drops the entire page instead of shedding the content of
// other pages.
const coldAfter = time.Minute

// markSheddable records the content of a page without a lease.
func (pc *pageCache) markSheddable(p *page) {
	if pc.unmarkSheddable(p); p.ID.Kind != fsformat.InodePage || p.shed != nil {
		return
	}
	p.inlineBytes, p.wantContent, p.contentUsed = 0, false, false
	for _, row := range p.Rows {
		if row.Kind() == fsformat.InlineRow {
			p.inlineBytes += int64(len(row.Value) + rowOverhead)
		}
	}
	if p.inlineBytes > 0 {
		p.shedElement = pc.sheddable.PushBack(p)
		pc.sheddableBytes += p.inlineBytes
	}
}

func (pc *pageCache) unmarkSheddable(p *page) {
	if p.shedElement != nil {
		pc.sheddable.Remove(p.shedElement)
		pc.sheddableBytes -= p.inlineBytes
		p.shedElement = nil
	}
}

// shedOldest sheds the least recently used content, and reports whether it found any. An eighth of the cache stays
// available for content, so that reading the files of a page one after another reads the page only once.
func (pc *pageCache) shedOldest() bool {
	for e := pc.sheddable.Front(); e != nil && pc.sheddableBytes > pc.cfg.CacheBytes/8; e = e.Next() {
		if p := e.Value.(*page); p.users == 0 && !p.loading {
			pc.unmarkSheddable(p)
			pc.shedContent(p)
			return true
		}
	}
	return false
}

// shedLeased frees memory by shedding the content of one leased page after another. It returns the shortfall in bytes.
func (pc *pageCache) shedLeased(pages []*page, excess int64) int64 {
	for _, p := range pages {
		if excess > 0 && p.inlineBytes > 0 && p.shed == nil && !p.contentUsed {
			before := p.size
			pc.shedContent(p)
			excess -= before - p.size
		}
	}
	return excess
}

// shedContent keeps the targets of symbolic links, because a long listing shows them.
func (pc *pageCache) shedContent(p *page) {
	var kept []fsformat.Row
	regular := false
	for _, row := range p.Rows {
		if row.Kind() == fsformat.InodeRow {
			regular = fsformat.DecodeInode(row.Value).Mode&fsformat.ModeType == fsformat.ModeRegular
		}
		// Copy the remaining rows, because they would otherwise keep the page's whole encoding in memory.
		if key := strings.Clone(row.Key); row.Kind() == fsformat.InlineRow && regular {
			p.shed = append(p.shed, key)
		} else {
			kept = append(kept, fsformat.Row{Key: key, Value: strings.Clone(row.Value)})
		}
	}
	p.Rows = kept
	pc.measure(p)
}

// lacksContent reports whether the inode's page has shed the inode's content.
func (n *node) lacksContent() bool {
	return n.page.shed != nil && slices.Contains(n.page.shed, n.ino.RowKey(fsformat.InlineRow))
}

// readFile returns a regular file whose inline content is in memory.
func (c *Call) readFile(ino Ino) *node {
	n := c.readNode(ino)
	c.requireRegular(n)
	if p := n.page; n.lacksContent() {
		if p.held() {
			c.m.loader.restoreContent(p)
		} else {
			p.wantContent = true
			c.m.loader.request(p, c.since, false)
		}
		c.waitFor(p, slices.Contains(c.leases, p))
	}
	return n
}

// restoreLocally restores a page's shed content from a local copy of the same version. If the waiting calls need only
// that content, the mount then does not have to read the page from the cluster. The copy proves nothing about later
// changes, so validAt does not advance.
func (l *loader) restoreLocally(t *task, p *page) {
	if !l.cfg.LocalPages || !p.wantContent || p.wantLease || p.validAt < p.wantSince || !p.revision.exists() {
		return
	}
	r := t.send(Request{Kind: GetLocal, Key: p.objectKey(), Version: p.revision.version})
	if r.Status != OK || xxhash.Sum64(r.Data) != p.revision.sum {
		return
	}
	if content, err := fsformat.DecodePage(p.ID, r.Data); err == nil {
		complete := p.fetched
		complete.Rows, complete.shed = content.Rows, nil
		l.cache.install(p, complete)
	}
}

func (s *fetched) objectKey() string { return cmp.Or(s.key, s.ID.Key()) }

// InlinePage describes the stored page that holds the content of a small file.
type InlinePage struct {
	Key     string
	Version foci.Version // Version is zero if the mount's rows come from a journal.
	Len     int          // Len is the length of the file's content, or 0 if the file has no inline content.
}

// InlinePage returns the page from which the mount reads an open file's inline content.
func (c *Call) InlinePage(h *Handle) (p InlinePage, err error) {
	defer c.finish(&err)
	c.enter()
	c.useHandle(h)
	n := c.readFile(h.ino)
	return InlinePage{Key: n.page.objectKey(), Version: n.page.revision.version, Len: len(n.inline())}, nil
}

// useContent ends the attempt until a leased page is complete, unless the call ignores content.
func (c *Call) useContent(p *page) {
	if c.ignoresContent {
		return
	}
	if p.contentUsed = true; p.shed != nil {
		c.m.loader.restoreContent(p)
		c.waitFor(p, true)
	}
}

// restoreContent starts to read the rows that a leased page has shed.
func (l *loader) restoreContent(p *page) {
	if p.contentUsed = true; p.restoring {
		return
	}
	p.restoring = true
	l.spawn(func(t *task) {
		tenure, held := p.Tenure, p.held()
		stored := l.pages.fetch(t, p.ID, nil)
		if p.restoring = false; held && p.held() && p.Tenure == tenure {
			l.pages.copyShed(t, &p.Page, &stored, p.shed)
			p.shed = nil
			l.cache.measure(p)
		}
	})
}
