package mount

import (
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// The machine maintains POSIX ACLs by the rules of ext4, and leaves their enforcement to the kernel. An ACL is an
// extended attribute in the inode's page, so it changes atomically with the mode. Two invariants hold:
//
//  1. An access ACL is stored only if the mode alone cannot express it.
//  2. The permission bits of the mode equal the Mode of the access ACL.

// modeAccess masks the read, write and execute bits of a mode.
const modeAccess = 0o777

func (n *node) aclKey(name string) string { return n.ino.RowKey(fsformat.XattrRow) + name }

// encodedACL returns one of the inode's ACLs, or "" if there is none.
func (n *node) encodedACL(name string) string {
	row := fsformat.Row{Value: n.page.Get(n.aclKey(name))}
	if row.Value == "" {
		return ""
	}
	return row.XattrValue()
}

// acl returns a copy of one of the inode's ACLs, or nil if there is none.
func (n *node) acl(name string) fsformat.ACL {
	acl, _ := fsformat.ParseACL(n.encodedACL(name)) // The ACL was validated when its page was decoded.
	return acl
}

func (c *Call) storeACL(n *node, name string, acl fsformat.ACL) {
	c.m.journal.setRow(n.page, n.aclKey(name), fsformat.EncodeXattr(acl.Encode()))
}

// SetACL replaces [fsformat.AccessACL] or [fsformat.DefaultACL]. An empty value removes the ACL, if there is one.
//
// An access ACL also sets the mode, and clears the setgid bit if dropSetgid is true. In format 1, SetACL fails
// with EOPNOTSUPP if it would have to store an ACL.
func (c *Call) SetACL(ino Ino, name string, value []byte, dropSetgid bool) (err error) {
	defer c.finish(&err)
	c.enterToChange()
	c.require(len(value) <= fsformat.MaxACL, E2BIG)
	c.require(!fsformat.UnknownACLVersion(string(value)), EOPNOTSUPP)
	acl, valid := fsformat.ParseACL(string(value))
	c.require(valid && fsformat.IsACL(name), EINVAL)
	n := c.leaseNode(ino)
	c.require(!n.is(fsformat.ModeSymlink), EOPNOTSUPP)
	isDefault := name == fsformat.DefaultACL
	c.require(!isDefault || acl == nil || ino.IsDir(), EACCES)

	switch old := n.encodedACL(name); {
	case acl.Extended() || isDefault && acl != nil:
		c.require(c.Format2(), EOPNOTSUPP)
		if len(value) > len(old) { // Revoking access must work on full disks, just as a chmod does.
			c.reserveXattr(n, name, len(value))
		}
		c.storeACL(n, name, acl)
		c.touch(n)
	case old != "":
		c.m.journal.setRow(n.page, n.aclKey(name), "")
		c.touch(n)
	}
	if isDefault || acl == nil {
		return nil
	}
	mode := n.Mode&^modeAccess | acl.Mode()
	if dropSetgid {
		mode &^= fsformat.ModeSetgid
	}
	if mode != n.Mode {
		n.Mode = mode
		c.touch(n)
	}
	return nil
}

// chmod sets the permissions in an inode's mode and in its access ACL.
func (c *Call) chmod(n *node, perm uint32) {
	n.Mode = n.Mode&fsformat.ModeType | perm&fsformat.ModePerm
	if acl := n.acl(fsformat.AccessACL); acl != nil {
		acl.SetMode(perm)
		c.storeACL(n, fsformat.AccessACL, acl)
	}
}

// inheritanceCost returns the maximum size of the ACLs that a new inode inherits from the directory.
func (n *node) inheritanceCost() int { return 2 * len(n.encodedACL(fsformat.DefaultACL)) }

// inherit limits the permissions of a new inode by its directory's default ACL, or else by the umask.
func (c *Call) inherit(n, dir *node, umask uint32) {
	if n.is(fsformat.ModeSymlink) {
		return
	}
	acl := dir.acl(fsformat.DefaultACL)
	if acl == nil {
		n.Mode &^= umask & modeAccess
		return
	}
	if n.ino.IsDir() {
		c.storeACL(n, fsformat.DefaultACL, acl)
	}
	n.Mode &^= modeAccess &^ acl.Mode()
	if acl.Extended() {
		acl.SetMode(n.Mode)
		c.storeACL(n, fsformat.AccessACL, acl)
	}
}
