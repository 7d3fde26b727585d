package mount

import (
	"strings"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// The flags of setxattr.
const (
	XattrCreate  = 1 // fail if the attribute exists
	XattrReplace = 2 // fail if the attribute does not exist
)

// maxXattrValue is the limit of Linux, beyond which the error is E2BIG instead of ENOSPC.
const maxXattrValue = 64 << 10

func (c *Call) xattrKey(ino Ino, name string) string {
	c.require(name != "" && len(name) <= fsformat.MaxName, ERANGE)
	c.require(!strings.Contains(name, "\x00"), EINVAL)
	return ino.RowKey(fsformat.XattrRow) + name
}

func (n *node) xattrs() []fsformat.Row { return n.page.WithPrefix(n.ino.RowKey(fsformat.XattrRow)) }

// GetXattr returns the value of an extended attribute.
func (c *Call) GetXattr(ino Ino, name string) (value []byte, err error) {
	defer c.finish(&err)
	c.enter()
	key := c.xattrKey(ino, name)
	row := fsformat.Row{Key: key, Value: c.readNode(ino).page.Get(key)}
	if row.Value == "" {
		return nil, ENODATA
	}
	return []byte(row.XattrValue()), nil
}

// ListXattr returns the names of an inode's extended attributes, in order.
func (c *Call) ListXattr(ino Ino) (names []string, err error) {
	defer c.finish(&err)
	c.enter()
	for _, row := range c.readNode(ino).xattrs() {
		names = append(names, row.XattrName())
	}
	return names, nil
}

// SetXattr sets an extended attribute. It fails with ENOSPC if the names and values of the inode's attributes
// would exceed [fsformat.MaxXattrs]. For an ACL, it calls [Call.SetACL] and ignores the flags, as Linux does.
func (c *Call) SetXattr(ino Ino, name string, value []byte, flags uint32) (err error) {
	if fsformat.IsACL(name) {
		return c.SetACL(ino, name, value, false)
	}
	defer c.finish(&err)
	c.enterToChange()
	key := c.xattrKey(ino, name)
	c.require(flags&^(XattrCreate|XattrReplace) == 0, EINVAL)
	c.require(len(value) <= maxXattrValue, E2BIG)
	n := c.leaseNode(ino)
	exists := n.page.Get(key) != ""
	c.require(flags&XattrCreate == 0 || !exists, EEXIST)
	c.require(flags&XattrReplace == 0 || exists, ENODATA)
	c.reserveXattr(n, name, len(value))
	c.m.journal.setRow(n.page, key, fsformat.EncodeXattr(value))
	c.touch(n)
	return nil
}

// reserveXattr fails the call unless an attribute's new value fits into the inode and into the store.
func (c *Call) reserveXattr(n *node, name string, size int) {
	total := len(name) + size
	for _, row := range n.xattrs() {
		if row.XattrName() != name {
			total += len(row.XattrName()) + len(row.XattrValue())
		}
	}
	c.require(total <= fsformat.MaxXattrs, ENOSPC)
	c.reserve(len(name) + size)
}

// RemoveXattr removes an extended attribute. For an ACL, it calls [Call.SetACL].
func (c *Call) RemoveXattr(ino Ino, name string) (err error) {
	if fsformat.IsACL(name) {
		return c.SetACL(ino, name, nil, false)
	}
	defer c.finish(&err)
	c.enterToChange()
	key := c.xattrKey(ino, name)
	n := c.leaseNode(ino)
	c.require(n.page.Get(key) != "", ENODATA)
	c.m.journal.setRow(n.page, key, "")
	c.touch(n)
	return nil
}
