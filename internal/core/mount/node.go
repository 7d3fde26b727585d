package mount

import (
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// node is an inode as one attempt sees it.
type node struct {
	fsformat.Inode
	ino     Ino
	page    *page
	changed bool // changed makes the attempt save the inode when it ends.
}

// Attr describes a file or a directory.
type Attr struct {
	Ino                   Ino
	Mode, Nlink, UID, GID uint32
	Rdev                  uint64
	Size                  int64 // Size is in bytes, or the number of entries of a directory.
	Used                  int64 // Used counts the bytes that are not holes.
	Atime, Mtime, Ctime   Timestamp
	Parent                Ino // Parent is set for a directory.
	// ACL is the encoded access ACL, or empty if the mode alone decides about access.
	ACL string
	// Stamp changes when another mount has changed the content, or this mount has lost changes. Content that
	// was cached under another stamp must be dropped.
	Stamp uint64
	Valid time.Duration // Valid is how much longer the result may be cached.
	// NameValid applies to the name that the call has found or created. The name is certain to refer to the inode
	// for this long, unless this mount changes the name. [Config.MaxStale] weakens that certainty.
	NameValid time.Duration
}

// AttrChange lists the attributes to set. A nil field leaves its attribute unchanged.
type AttrChange struct {
	Mode, UID, GID *uint32
	Size           *int64
	Atime, Mtime   *Timestamp
}

// nodeIn returns the inode from its page, or nil if the page lacks it.
func nodeIn(p *page, ino Ino) *node {
	value := p.Get(ino.RowKey(fsformat.InodeRow))
	if value == "" {
		return nil
	}
	return &node{Inode: fsformat.DecodeInode(value), ino: ino, page: p}
}

// readNode returns an inode for reading, or fails with ESTALE.
func (c *Call) readNode(ino Ino) *node {
	n := nodeIn(c.pageOf(ino, c.readRecent), ino)
	if n == nil {
		n = nodeIn(c.pageOf(ino, func(id fsformat.PageID) *page { return c.read(id, c.start) }), ino)
	}
	c.require(n != nil, ESTALE)
	return n
}

// tryLeaseNode returns an inode that the call may change, or nil if the inode does not exist. Within an
// attempt it returns the same node for the same number.
func (c *Call) tryLeaseNode(ino Ino) *node {
	for _, n := range c.nodes {
		if n.ino == ino {
			return n
		}
	}
	n := nodeIn(c.pageOf(ino, c.lease), ino)
	if n != nil {
		c.nodes = append(c.nodes, n)
	}
	return n
}

// leaseNode is like tryLeaseNode, but fails with ESTALE. A removed directory counts as missing, because its
// page may be deleted at any time.
func (c *Call) leaseNode(ino Ino) *node {
	if f := c.m.files.open[ino]; f != nil {
		f.changing = true
	}
	n := c.tryLeaseNode(ino)
	c.require(n != nil && (n.Nlink > 0 || !ino.IsDir()), ESTALE)
	return n
}

// leaseTarget returns the inode that a leased directory entry refers to.
func (c *Call) leaseTarget(ino Ino) *node {
	n := c.tryLeaseNode(ino)
	if n == nil || n.Nlink == 0 {
		c.damaged(c.m.cache.pageOf(ino))
	}
	return n
}

func (c *Call) saveNodes() {
	m := c.m
	for _, n := range c.nodes {
		if !n.changed {
			continue
		}
		m.journal.setRow(n.page, n.ino.RowKey(fsformat.InodeRow), n.Encode())
		f := m.files.open[n.ino]
		if f != nil && !n.ino.IsDir() {
			f.changedIn = m.journal.batch.slot
		}
		if f == nil || n.ino.IsDir() || !f.closeDue {
			c.beyondClose = true
		}
	}
}

func (n *node) is(fileType uint32) bool { return n.Mode&fsformat.ModeType == fileType }

// touch records a change of the inode's attributes.
func (c *Call) touch(n *node) { n.Ctime, n.changed = fsformat.TimestampOf(c.m.wall), true }

// modify records a change of the inode's content.
func (c *Call) modify(n *node) {
	c.touch(n)
	c.m.session.countChange(&n.Inode)
}

func (c *Call) attr(n *node) Attr {
	// The odd factors spread the three counters over the stamp, so that changes of two counters cannot cancel out.
	stamp := n.Epoch*0x9e3779b97f4a7c15 + c.m.session.restarts*0xc2b2ae3d27d4eb4f
	if n.Writer != c.m.session.id {
		stamp += n.Changes + 1
	}
	return Attr{
		Ino: n.ino, Mode: n.Mode, Nlink: n.Nlink, UID: n.UID, GID: n.GID, Rdev: n.Rdev, Size: n.Size, Used: n.Used,
		Atime: n.Atime, Mtime: n.Mtime, Ctime: n.Ctime, Parent: n.Parent, Stamp: stamp, Valid: c.timeLeft(n.page),
		ACL: n.encodedACL(fsformat.AccessACL),
	}
}

// GetAttr describes an inode.
func (c *Call) GetAttr(ino Ino) (a Attr, err error) {
	defer c.finish(&err)
	c.enter()
	return c.attr(c.readNode(ino)), nil
}

// Readlink returns the target of a symbolic link.
func (c *Call) Readlink(ino Ino) (target string, err error) {
	defer c.finish(&err)
	c.enter()
	n := c.readNode(ino)
	c.require(n.is(fsformat.ModeSymlink), EINVAL)
	return n.inline(), nil
}

// SetAttr changes attributes. The handle may be nil.
func (c *Call) SetAttr(ino Ino, h *Handle, change AttrChange) (a Attr, err error) {
	defer c.finish(&err)
	c.enterToChange()
	if h != nil {
		c.useHandle(h)
	}
	for _, t := range []*Timestamp{change.Atime, change.Mtime} {
		c.require(t == nil || t.Nsec < 1e9, EINVAL)
	}
	n := c.leaseNode(ino)
	if change.Size != nil {
		c.truncate(n, *change.Size)
	}
	if change.Size != nil || change.UID != nil || change.GID != nil {
		c.dropPrivileges(n)
	}
	if h != nil {
		h.noteChanged()
	}
	c.touch(n)
	if change.Mode != nil {
		c.chmod(n, *change.Mode)
	}
	assign(&n.UID, change.UID)
	assign(&n.GID, change.GID)
	assign(&n.Atime, change.Atime)
	assign(&n.Mtime, change.Mtime)
	return c.attr(n), nil
}

func assign[T any](field, value *T) {
	if value != nil {
		*field = *value
	}
}
