package fscheck

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// directory is what the check remembers of a directory that has not been removed.
type directory struct {
	nlink  uint32
	size   int64
	parent fsformat.Ino // parent is the parent directory that the inode records.

	reached bool
	// The fields in and name identify the entry through which the walk reached the directory. The field in is 0 if a
	// walk started at the directory.
	in   fsformat.Ino
	name string
}

// addDirectory records the inode in a directory's first page.
func (c *checker) addDirectory(p *fsformat.Page) {
	ino := p.ID.Ino(0)
	if value := p.Get(ino.RowKey(fsformat.InodeRow)); value != "" {
		if n := fsformat.DecodeInode(value); n.Nlink > 0 {
			c.dirs[ino] = &directory{nlink: n.Nlink, size: n.Size, parent: n.Parent}
			c.Directories++
		}
	}
}

// walkTree walks all directories. If a subtree is unreachable from the root, only its top directory is
// reported.
func (c *checker) walkTree() {
	if root := c.dirs[fsformat.Root]; root == nil {
		id := fsformat.Root.Page()
		c.problem(MissingInode, fsformat.Root, id.Key(), "the root directory is %s", c.whyUnusable(id))
	} else {
		if root.parent != fsformat.Root {
			c.problem(WrongParent, fsformat.Root, "", "the parent of the root is inode %d", root.parent)
		}
		c.walk(fsformat.Root)
	}
	for _, ino := range slices.Sorted(maps.Keys(c.dirs)) {
		for !c.dirs[ino].reached && !c.failed() {
			top := c.topOf(ino)
			c.problem(Unreachable, top, top.Page().Key(), "no path leads to the directory, whose parent is inode %d", c.dirs[top].parent)
			c.walk(top)
		}
	}
}

// topOf returns the highest ancestor of an unreached directory. If the ancestors form a cycle, it returns a member of
// that cycle.
func (c *checker) topOf(ino fsformat.Ino) fsformat.Ino {
	for seen := map[fsformat.Ino]bool{}; !seen[ino]; ino = c.dirs[ino].parent {
		seen[ino] = true
		if parent := c.dirs[c.dirs[ino].parent]; parent == nil || parent.reached {
			break
		}
	}
	return ino
}

// walk checks a directory and all directories below it. It does not recurse, because a tree can have
// any depth.
func (c *checker) walk(top fsformat.Ino) {
	c.dirs[top].reached = true
	for todo := []fsformat.Ino{top}; len(todo) > 0 && !c.failed(); {
		ino := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		var entries, subdirs int64
		complete := c.eachPage(ino.Page(), func(id fsformat.PageID, p *fsformat.Page) {
			for _, row := range c.checkDirectoryPage(ino, id, p) {
				entries++
				e := fsformat.DecodeEntry(row.Value)
				if !e.Ino.IsDir() {
					c.checkFileEntry(ino, row.EntryName(), e)
					continue
				}
				if subdirs++; c.checkDirectoryEntry(ino, row.EntryName(), e) {
					todo = append(todo, e.Ino)
				}
			}
		})
		d, key := c.dirs[ino], ino.Page().Key()
		if complete && d.size != entries {
			c.problem(WrongSize, ino, key, "the directory records %d entries, but has %d", d.size, entries)
		}
		if complete && int64(d.nlink) != 2+subdirs {
			c.problem(WrongLinks, ino, key, "the link count is %d, but the directory has %d subdirectories", d.nlink, subdirs)
		}
	}
}

// eachPage calls visit for a directory page and its descendants, with nil for a page that is unusable.
// It reports whether all pages were usable.
func (c *checker) eachPage(id fsformat.PageID, visit func(fsformat.PageID, *fsformat.Page)) (complete bool) {
	p := c.page(id)
	visit(id, p)
	if complete = p != nil; complete && p.IsSplit() {
		for i := range fsformat.Fanout {
			complete = c.eachPage(id.Child(i), visit) && complete
		}
	}
	return complete
}

// checkDirectoryPage checks and claims a page of a directory, and returns its entries.
func (c *checker) checkDirectoryPage(dir fsformat.Ino, id fsformat.PageID, p *fsformat.Page) []fsformat.Row {
	if p == nil {
		c.problem(MissingPage, dir, id.Key(), "a page of the directory's entries is %s", c.whyUnusable(id))
		return nil
	}
	c.pages[id] = claimed
	if c.trashPages[id] {
		c.problem(UsedInTrash, dir, id.Key(), "a page of the directory is in the trash")
	}
	rows := p.WithPrefix(fsformat.EntryPrefix)
	for _, row := range rows {
		if p.IsSplit() || row.EntryHash() != c.snap.Super.NameHash(row.EntryName()) {
			c.entryProblem(WrongHash, dir, row.EntryName(), fsformat.DecodeEntry(row.Value), id, "the entry is not stored where a lookup searches for its name")
		}
	}
	return rows
}

// entryProblem records damage that affects one name.
func (c *checker) entryProblem(kind Kind, dir fsformat.Ino, name string, e fsformat.Entry, page fsformat.PageID, format string, args ...any) {
	n := len(c.Problems)
	if c.problem(kind, e.Ino, page.Key(), format, args...); len(c.Problems) > n {
		c.Problems[n].Path = c.pathIn(dir, name)
	}
}

func (c *checker) checkFileEntry(dir fsformat.Ino, name string, e fsformat.Entry) {
	f, found := c.files[e.Ino]
	page := e.Ino.Page()
	switch {
	case !found:
		c.entryProblem(MissingInode, dir, name, e, page, "the file's inode is %s", c.whyUnusable(page))
		return
	case f.nlink == 0:
		c.entryProblem(MissingInode, dir, name, e, page, "the entry names a removed file")
		return
	case f.kind != e.Mode:
		c.entryProblem(WrongType, dir, name, e, page, "the entry has type %#o, but the inode has type %#o", e.Mode, f.kind)
	}
	f.entries++
	c.files[e.Ino] = f
}

// checkDirectoryEntry reports whether the entry leads to a directory that has yet to be walked.
func (c *checker) checkDirectoryEntry(dir fsformat.Ino, name string, e fsformat.Entry) bool {
	d, page := c.dirs[e.Ino], e.Ino.Page()
	switch {
	case d == nil && c.pages[page] == unclaimed:
		c.entryProblem(MissingInode, dir, name, e, page, "the entry names a removed directory")
	case d == nil:
		c.entryProblem(MissingInode, dir, name, e, page, "the directory's inode is %s", c.whyUnusable(page))
	case d.reached && c.contains(e.Ino, dir):
		c.entryProblem(Cycle, dir, name, e, page, "the directory contains itself")
	case d.reached:
		c.entryProblem(WrongLinks, dir, name, e, page, "the directory has more than one name")
	default:
		if d.parent != dir {
			c.entryProblem(WrongParent, dir, name, e, page, "the directory's parent is inode %d, but its entry is in inode %d", d.parent, dir)
		}
		d.reached, d.in, d.name = true, dir, strings.Clone(name) // Copy the name, or it would keep its page in memory.
		return true
	}
	return false
}

// contains reports whether the walk has passed through ancestor on its way to dir.
func (c *checker) contains(ancestor, dir fsformat.Ino) bool {
	for dir != 0 && dir != ancestor {
		dir = c.dirs[dir].in
	}
	return dir != 0
}

// checkLinks compares the link count of each file with its entries.
func (c *checker) checkLinks() {
	var wrong []fsformat.Ino
	for ino, f := range c.files {
		if f.nlink != f.entries {
			wrong = append(wrong, ino)
		}
	}
	slices.Sort(wrong)
	for _, ino := range wrong {
		if f := c.files[ino]; f.entries == 0 {
			c.problem(Unreachable, ino, ino.Page().Key(), "the link count is %d, but no directory lists the file", f.nlink)
		} else {
			c.problem(WrongLinks, ino, ino.Page().Key(), "the link count is %d, but the file has %d names", f.nlink, f.entries)
		}
	}
}

// pathIn returns the path of a name in a directory that a walk has reached.
func (c *checker) pathIn(dir fsformat.Ino, name string) string {
	parts := []string{name}
	for ; c.dirs[dir].in != 0; dir = c.dirs[dir].in {
		parts = append(parts, c.dirs[dir].name)
	}
	top := ""
	if dir != fsformat.Root {
		top = inodeName(dir)
	}
	parts = append(parts, top)
	slices.Reverse(parts)
	return strings.Join(parts, "/")
}

func inodeName(ino fsformat.Ino) string { return fmt.Sprintf("inode %d", ino) }

// addPaths gives a path to each problem that has only an inode. It reads the directories again, because
// the names of all files would take too much memory.
func (c *checker) addPaths() {
	paths := map[fsformat.Ino]string{}
	for _, p := range c.Problems {
		if ino := fsformat.Ino(p.Inode); ino != 0 && p.Path == "" {
			paths[ino] = ""
		}
	}
	if len(paths) == 0 {
		return
	}
	paths[fsformat.Root] = "/"
	for _, dir := range slices.Sorted(maps.Keys(c.dirs)) {
		c.eachPage(dir.Page(), func(_ fsformat.PageID, p *fsformat.Page) {
			if p == nil || c.failed() {
				return
			}
			for _, row := range p.WithPrefix(fsformat.EntryPrefix) {
				ino := fsformat.DecodeEntry(row.Value).Ino
				if path, wanted := paths[ino]; wanted && path == "" {
					paths[ino] = c.pathIn(dir, row.EntryName())
				}
			}
		})
	}
	for i := range c.Problems {
		if p := &c.Problems[i]; p.Inode != 0 && p.Path == "" {
			if p.Path = paths[fsformat.Ino(p.Inode)]; p.Path == "" {
				p.Path = inodeName(fsformat.Ino(p.Inode))
			}
		}
	}
}
