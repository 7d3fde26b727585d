package mount

import (
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// DirEntry is a name in a directory.
type DirEntry struct {
	Name string
	Ino  Ino
	Mode uint32 // Mode holds only the file type.
	// Offset continues a listing after this entry. It stays valid while the directory changes.
	Offset uint64
}

// place is the position of a name in a directory.
type place struct {
	fsformat.Entry // Entry is the zero value if the name does not exist.
	page           *page
	key            string
}

func (p *place) exists() bool { return p.Ino != 0 }

func (c *Call) checkName(name string) {
	c.require(len(name) <= fsformat.MaxName, ENAMETOOLONG)
	c.require(name != "", ENOENT)
	c.require(fsformat.ValidName(name), EINVAL)
}

// leaf returns the page of a directory that holds a name hash. The obtain function reads or leases a page.
func (c *Call) leaf(dir Ino, hash uint64, obtain func(fsformat.PageID) *page) *page {
	c.require(dir.IsDir(), ENOTDIR)
	id := dir.Page()
	for {
		p := c.m.cache.page(id)
		if p.IsSplit() {
			c.seen = append(c.seen, p)
		} else {
			p = obtain(id)
		}
		switch {
		case p.IsSplit():
			id = id.Child(id.ChildIndex(hash))
		case p.state == pageLoaded:
			return p
		default:
			// The pages of a directory are deleted only after the directory has been removed.
			c.Fresh()
			c.require(c.readNode(dir).Nlink > 0, ESTALE)
			c.retry(dir, id)
		}
	}
}

func (c *Call) locate(dir Ino, name string, obtain func(fsformat.PageID) *page) place {
	hash := c.m.cfg.Super.NameHash(name)
	p := place{page: c.leaf(dir, hash, obtain), key: fsformat.EntryKey(hash, name)}
	if value := p.page.Get(p.key); value != "" {
		p.Entry = fsformat.DecodeEntry(value)
	}
	return p
}

// readRecent returns a page that is recent enough for the call.
func (c *Call) readRecent(id fsformat.PageID) *page { return c.read(id, c.since) }

// leaseDir returns a directory whose entries the call may change.
func (c *Call) leaseDir(ino Ino) *node {
	c.require(ino.IsDir(), ENOTDIR)
	dir := c.tryLeaseNode(ino)
	c.require(dir != nil, ESTALE)
	c.require(dir.Nlink > 0, ENOENT)
	return dir
}

// setEntry adds, replaces or removes a name. The zero entry removes it. Afterwards, call splitIfFull.
func (c *Call) setEntry(dir *node, at place, e fsformat.Entry) {
	value := ""
	if e.Ino != 0 {
		value = e.Encode()
		dir.Size++
	}
	if at.exists() {
		dir.Size = max(dir.Size-1, 0)
	}
	if e.Ino.IsDir() {
		dir.Nlink++
	}
	if at.Ino.IsDir() {
		dir.Nlink = max(dir.Nlink-1, 2)
	}
	c.m.journal.setRow(at.page, at.key, value)
	c.modify(dir)
	c.continueTurn(dir.page)
}

// Lookup finds a name in a directory. A name that is not found is always checked against the store, because
// a lookup is the first step of an open, which must see files that other mounts have just created. Only
// [Config.MaxStale] relaxes that rule.
func (c *Call) Lookup(dir Ino, name string) (a Attr, err error) {
	defer c.finish(&err)
	c.enter()
	c.checkName(name)
	namesSince := c.namesSince
	if namesSince > c.since && c.certainName(dir, name) != 0 {
		namesSince = longAgo
	}
	for {
		at := c.locate(dir, name, func(id fsformat.PageID) *page { return c.read(id, max(c.since, namesSince)) })
		fresh := at.page.held() || at.page.validAt >= c.start
		if !at.exists() {
			if fresh || at.page.validAt >= c.currentSince() {
				return Attr{}, ENOENT
			}
			c.Current()
			continue
		}
		n := nodeIn(c.pageOf(at.Ino, c.readRecent), at.Ino)
		switch {
		case n == nil:
			c.retry(at.Ino, c.m.cache.pageOf(at.Ino))
		case n.Nlink == 0 && !fresh:
			c.Fresh()
		default:
			if f := c.m.files.open[dir]; f != nil {
				f.lookups++
			}
			return c.namedAttr(n, at.page), nil
		}
	}
}

// ReadDir returns up to limit entries whose offsets are greater than the argument named "after". It returns none at the
// end of the directory, and never returns "." or "..".
func (c *Call) ReadDir(dir Ino, after uint64, limit int) (entries []DirEntry, err error) {
	defer c.finish(&err)
	c.enter()
	c.require(limit > 0, EINVAL)
	if c.isEmptied(dir) {
		return nil, nil
	}
	_, lastHash := dir.Page().HashRange()
	for after = max(after, c.listed); after < lastHash; c.listed = after {
		p := c.leaf(dir, after+1, c.readListing)
		first, _ := p.Search(fsformat.EntryKey(after+1, ""))
		for _, row := range p.Rows[first:min(first+limit, len(p.Rows))] {
			e := fsformat.DecodeEntry(row.Value)
			entries = append(entries, DirEntry{Name: row.EntryName(), Ino: e.Ino, Mode: e.Mode, Offset: row.EntryHash()})
		}
		_, after = p.ID.HashRange()
		if c.prefetchLeaves(dir, after); len(entries) > 0 {
			break
		}
	}
	return entries, nil
}

// isEmptied reports whether a split directory is known to have no entries. Its other pages then need not be read.
func (c *Call) isEmptied(dir Ino) bool {
	empty := func(p *page) bool {
		n := nodeIn(p, dir)
		return p.IsSplit() && n != nil && n.Size == 0
	}
	return empty(c.m.cache.page(dir.Page())) && empty(c.readListing(dir.Page()))
}

// minLookups is the number of lookups in an open directory after which the mount assumes that every entry will be
// looked up.
const minLookups = 16

// ExpectsLookups reports whether a listing of an open directory should load the entries' inodes. In a split directory,
// that is worthwhile only after lookups have begun, because the inodes can be far larger than the names.
func (c *Call) ExpectsLookups(dir Ino) bool {
	f := c.m.files.open[dir]
	return !c.m.cache.page(dir.Page()).IsSplit() || f != nil && f.lookups >= minLookups
}

// listingSince returns the oldest validAt that a listing of a directory accepts. A listing sees all changes
// from before the directory was opened.
func (c *Call) listingSince(dir Ino) time.Duration {
	if f := c.m.files.open[dir]; f != nil {
		return max(c.since, f.openedAt)
	}
	return c.since
}

func (c *Call) readListing(id fsformat.PageID) *page { return c.read(id, c.listingSince(id.Ino(0))) }

// prefetchLeaves starts to read the pages that follow a name hash.
func (c *Call) prefetchLeaves(dir Ino, after uint64) {
	_, lastHash := dir.Page().HashRange()
	for i := 0; i < fsformat.Fanout && after < lastHash; i++ {
		id := c.m.cache.leaf(dir, after+1)
		c.prefetch(id, c.listingSince(dir))
		_, after = id.HashRange()
	}
}

// Prefetch starts to read the inodes of directory entries, for lookups that are about to follow.
func (c *Call) Prefetch(entries []DirEntry) {
	if m := c.m; m.session.ready && m.working() {
		for _, e := range entries {
			c.prefetch(m.cache.pageOf(e.Ino), c.since)
		}
	}
}
