package mount

import (
	"math"
	"strings"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// NewNode describes an inode to create.
type NewNode struct {
	Mode     uint32 // Mode holds the file type and the permissions.
	Umask    uint32 // Umask is cleared from Mode, unless the directory has a default ACL.
	UID, GID uint32
	Rdev     uint64 // Rdev is the number of a device.
	Target   string // Target is the content of a symbolic link.
}

// maxLinks is the number of names that a file may have.
const maxLinks = math.MaxInt32

// Create adds a file of any type, or a directory.
func (c *Call) Create(dir Ino, name string, spec NewNode) (a Attr, err error) {
	defer c.finish(&err)
	return c.create(dir, name, spec), nil
}

// CreateFile creates a file and opens it.
func (c *Call) CreateFile(dir Ino, name string, spec NewNode) (h *Handle, a Attr, err error) {
	defer c.finish(&err)
	a = c.create(dir, name, spec)
	h = c.m.files.newHandle(a.Ino, c.start)
	h.noteChanged()
	return h, a, nil
}

func (c *Call) create(dirIno Ino, name string, spec NewNode) Attr {
	c.enterToChange()
	c.checkName(name)
	c.require(fsformat.ValidMode(spec.Mode), EINVAL)
	fileType := spec.Mode & fsformat.ModeType
	if fileType == fsformat.ModeSymlink {
		c.require(spec.Target != "", ENOENT)
		c.require(len(spec.Target) <= fsformat.MaxTarget, ENAMETOOLONG)
		c.require(!strings.Contains(spec.Target, "\x00"), EINVAL)
	}
	dir := c.leaseDir(dirIno)
	at := c.locate(dirIno, name, c.lease)
	c.require(!at.exists(), EEXIST)
	c.requireNumbers()
	c.reserve(metadataCost + dir.inheritanceCost())

	now := fsformat.TimestampOf(c.m.wall)
	inode := fsformat.Inode{
		Mode: spec.Mode, UID: spec.UID, GID: spec.GID, Nlink: 1,
		Atime: now, Mtime: now, Ctime: now, Writer: c.m.session.id,
	}
	if dir.Mode&fsformat.ModeSetgid != 0 {
		inode.GID = dir.GID
	}
	switch fileType {
	case fsformat.ModeDir:
		inode.Nlink, inode.Parent = 2, dirIno
		inode.Mode |= dir.Mode & fsformat.ModeSetgid
	case fsformat.ModeBlockDevice, fsformat.ModeCharDevice:
		inode.Rdev = spec.Rdev
	}
	n := c.newNode(inode)
	c.inherit(n, dir, spec.Umask)
	c.m.tally.add(1)
	if fileType == fsformat.ModeSymlink {
		c.setInline(n, spec.Target)
		n.Size = int64(len(spec.Target))
	}
	c.setEntry(dir, at, fsformat.Entry{Ino: n.ino, Mode: fileType})
	c.m.allocator.splitIfFull(at.page)
	return c.namedAttr(n, at.page)
}

// Link adds a name for an existing file.
func (c *Call) Link(ino, dirIno Ino, name string) (a Attr, err error) {
	defer c.finish(&err)
	c.enterToChange()
	c.checkName(name)
	dir := c.leaseDir(dirIno)
	at := c.locate(dirIno, name, c.lease)
	c.require(!at.exists(), EEXIST)
	c.require(!ino.IsDir(), EPERM)
	n := c.leaseNode(ino)
	c.require(n.Nlink > 0, ENOENT)
	c.require(n.Nlink < maxLinks, EMLINK)
	c.reserve(metadataCost)

	n.Nlink++
	c.touch(n)
	c.setEntry(dir, at, fsformat.Entry{Ino: ino, Mode: n.Mode & fsformat.ModeType})
	c.m.allocator.splitIfFull(at.page)
	return c.namedAttr(n, at.page), nil
}

// Unlink removes a name of a file.
func (c *Call) Unlink(dir Ino, name string) error { return c.remove(dir, name, false) }

// Rmdir removes an empty directory.
func (c *Call) Rmdir(dir Ino, name string) error { return c.remove(dir, name, true) }

func (c *Call) remove(dirIno Ino, name string, wantDir bool) (err error) {
	defer c.finish(&err)
	c.deleting, c.ignoresContent = true, true
	c.enterToChange()
	c.checkName(name)
	c.awaitNameLeases()
	dir := c.leaseDir(dirIno)
	at := c.locate(dirIno, name, c.lease)
	c.require(at.exists(), ENOENT)
	c.checkSticky(dir, at)
	if mutant.On(mutant.RmdirWithoutLease) && wantDir && at.Ino.IsDir() && !c.m.cache.page(at.Ino.Page()).held() {
		c.require(c.readNode(at.Ino).Size == 0, ENOTEMPTY)
		g := c.m.journal.garbage(false)
		g.Pages = append(g.Pages, at.Ino.Page())
	} else {
		n := c.leaseRemovable(at.Ino, wantDir)
		c.dropName(n)
		c.noteUnlink(Link{dirIno, name, n.ino}, at, n)
		c.m.leases.noteRemoval(at.page, n)
	}
	c.setEntry(dir, at, fsformat.Entry{})
	return nil
}

// leaseRemovable returns the inode of a name that is about to be removed or replaced.
func (c *Call) leaseRemovable(ino Ino, wantDir bool) *node {
	c.require(!wantDir || ino.IsDir(), ENOTDIR)
	c.require(wantDir || !ino.IsDir(), EISDIR)
	n := c.leaseTarget(ino)
	c.require(!wantDir || n.Size == 0, ENOTEMPTY)
	if wantDir {
		c.awaitTreeLeases()
	}
	return n
}

// dropName accounts for a removed name. An inode that loses its last name goes to the trash with all its
// rows, so that mounts which have it open can go on using it.
func (c *Call) dropName(n *node) {
	m := c.m
	c.touch(n)
	if n.ino.IsDir() {
		n.Nlink = 0
		m.tally.add(-1)
		g := m.journal.garbage(false)
		g.Pages = append(g.Pages, n.page.ID)
		return
	}
	if n.Nlink--; n.Nlink > 0 {
		return
	}
	m.tally.add(-1)
	if f := m.files.open[n.ino]; f != nil {
		n.Keeper, f.kept = m.session.id, true
	}
	g := m.journal.garbage(false)
	g.Inodes = append(g.Inodes, n.ino)
}
