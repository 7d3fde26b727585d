package mount

import (
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// RenameFlags holds the flags of renameat2.
type RenameFlags uint32

// The flags, which exclude each other.
const (
	NoReplace RenameFlags = 1 << iota // fail if the new name exists
	Exchange                          // swap the two names
)

var renamePage = fsformat.PageID{Kind: fsformat.RenamePage}

// Rename moves a name. It returns the inode that was moved, and the inode that was replaced or exchanged, if any.
// The first rename of a file that lost writes after it was closed fails, and so reports that loss.
func (c *Call) Rename(fromIno Ino, fromName string, toIno Ino, toName string, flags RenameFlags) (moved, other Ino, err error) {
	defer c.finish(&err)
	c.enterToChange()
	c.require(flags <= Exchange, EINVAL)
	c.checkName(fromName)
	c.checkName(toName)
	c.awaitNameLeases()
	fromDir := c.leaseDir(fromIno)
	from := c.locate(fromIno, fromName, c.lease)
	c.require(from.exists(), ENOENT)
	toDir := c.leaseDir(toIno)
	to := c.locate(toIno, toName, c.lease)
	c.require(flags != NoReplace || !to.exists(), EEXIST)
	c.require(flags != Exchange || to.exists(), ENOENT)
	if from.Ino == to.Ino {
		return from.Ino, to.Ino, nil
	}
	if from.Ino.IsDir() || to.Ino.IsDir() {
		c.awaitTreeLeases()
	}
	if fromIno != toIno {
		c.require(!c.contains(from.Ino, toIno), EINVAL)
		if c.contains(to.Ino, fromIno) {
			c.require(flags != Exchange, EINVAL)
			c.fail(ENOTEMPTY)
		}
	}
	c.checkSticky(fromDir, from)
	c.checkSticky(toDir, to)
	source := c.leaseTarget(from.Ino)
	if errno := c.m.files.takeIncomplete(from.Ino); errno != 0 {
		c.fail(errno)
	}
	switch {
	case flags == Exchange:
		c.move(c.leaseTarget(to.Ino), fromIno)
		c.setEntry(fromDir, from, to.Entry)
	case to.exists():
		c.dropName(c.leaseRemovable(to.Ino, from.Ino.IsDir()))
		fallthrough
	default:
		c.setEntry(fromDir, from, fsformat.Entry{})
	}
	c.move(source, toIno)
	c.setEntry(toDir, to, from.Entry)
	c.m.allocator.splitIfFull(to.page)
	return from.Ino, to.Ino, nil
}

func (c *Call) move(n *node, parent Ino) {
	c.touch(n)
	if n.ino.IsDir() {
		n.Parent = parent
	}
}

// maxTreeDepth ends the search for an ancestor if damaged parents form a cycle.
const maxTreeDepth = 1 << 14

// contains reports whether ancestor is the directory dir or is above it.
//
// Two mounts that each move one directory into the other could both pass this check and create a cycle. The
// check therefore takes the rename lease, without which no directory gets a new parent. Every parent that
// was read after the mount took that lease is current.
func (c *Call) contains(ancestor, dir Ino) bool {
	if !ancestor.IsDir() {
		return false
	}
	since := c.start
	if !mutant.On(mutant.MoveWithoutRenameLease) {
		lock := c.lease(renamePage)
		if lock.state != pageLoaded {
			c.damaged(renamePage)
		}
		since = lock.heldSince
	}
	for depth := 0; dir != ancestor; depth++ {
		if dir == fsformat.Root {
			return false
		}
		n := nodeIn(c.read(dir.Page(), since), dir)
		if n == nil || depth == maxTreeDepth {
			c.damaged(dir.Page())
		}
		dir = n.Parent
	}
	return true
}
