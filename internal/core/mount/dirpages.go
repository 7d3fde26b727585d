package mount

import (
	"fmt"
	"maps"
	"slices"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// This file serves callers that keep their own copy of a large directory, and update the copy page by page.

// ReadDirPage returns all entries of one page of a directory, or reports that the page has split. The page must be the
// directory's first page, or a child of a page that has split.
func (c *Call) ReadDirPage(id fsformat.PageID) (entries []DirEntry, split bool, err error) {
	defer c.finish(&err)
	c.enter()
	dir := id.Ino(0)
	for !c.m.cache.page(id).IsSplit() {
		if p := c.readRecent(id); p.state == pageLoaded {
			first, _ := p.Search(fsformat.EntryKey(0, ""))
			for _, row := range p.Rows[first:] {
				e := fsformat.DecodeEntry(row.Value)
				entries = append(entries, DirEntry{Name: row.EntryName(), Ino: e.Ino, Mode: e.Mode, Offset: row.EntryHash()})
			}
			return entries, false, nil
		}
		c.require(c.readNode(dir).Nlink > 0, ESTALE)
		c.retry(dir, id)
	}
	if id.Depth >= fsformat.MaxDepth {
		c.damaged(id)
	}
	return nil, true, nil
}

// JournaledPages returns a change token for each page of a directory that the journals of other sessions change. Every further
// change of a page gives it a new change token. The mount must be read-only.
//
// If the mount has read a page, the change tokens cover the journal of the session that leases the page. Such a page is
// therefore unchanged as long as its change token and the version of its object both stay the same. Get the change
// tokens before the versions, because a checkpoint moves changes from the journal to the object.
func (c *Call) JournaledPages(dir Ino) (tokens map[fsformat.PageID]string, err error) {
	defer c.finish(&err)
	c.enter()
	c.require(c.m.cfg.ReadOnly, EINVAL)
	f, since := &c.m.follower, c.start
	c.runJob(func(t *task) {
		inParallel(t, slices.Sorted(maps.Keys(f.tails)), func(t *task, id fsformat.SessionID) {
			f.refreshTail(t, f.peers.get(id), since)
		})
	})
	tokens = map[fsformat.PageID]string{}
	for _, id := range slices.Sorted(maps.Keys(f.tails)) {
		c.require(!f.peers.get(id).damaged, EIO)
		for page, slot := range f.tails[id].lastChanges(dir) {
			c.m.limits.spend(1, len(tokens[page]))
			tokens[page] += fmt.Sprintf("%x/%x ", id, slot)
		}
	}
	return tokens, nil
}

// lastChanges returns the last slot that changes each page of a directory.
func (r *slotRange) lastChanges(dir Ino) map[fsformat.PageID]uint64 {
	last := map[fsformat.PageID]uint64{}
	for i := range r.slots {
		for _, change := range r.slots[i].Changes {
			if change.Page.Kind == fsformat.DirectoryPage && change.Page.Ino(0) == dir {
				last[change.Page] = r.first + uint64(i)
			}
		}
	}
	return last
}
