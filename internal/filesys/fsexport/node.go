package fsexport

import (
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// These are the permission bits in an ACL entry and in each octal digit of a mode.
const (
	mayRead   = 4
	maySearch = 1
)

// node is an inode as the user of an export sees it. Unlike [mount.Attr], it keeps no page in memory.
type node struct {
	version
	fileType             uint32
	mtime, ctime         fsformat.Timestamp
	readable, searchable bool
}

// version identifies the content of a file or directory within one incarnation of a file system. The stamp counts the
// changes, so it differs even if a writer restores the size and the times.
type version struct {
	ino   mount.Ino
	stamp uint64
	size  int64
}

func versionOf(a *mount.Attr) version { return version{a.Ino, a.Stamp, a.Size} }

func (e *export) nodeOf(a *mount.Attr) node {
	return node{
		version: versionOf(a), fileType: a.Mode & fsformat.ModeType, mtime: a.Mtime, ctime: a.Ctime,
		readable: e.may(a, mayRead), searchable: e.may(a, maySearch),
	}
}

func (n *node) isFile() bool { return n.fileType == fsformat.ModeRegular }
func (n *node) isDir() bool  { return n.fileType == fsformat.ModeDir }

// isListable reports whether the user may read a directory's names and the attributes of its files.
func (n *node) isListable() bool { return n.isDir() && n.readable && n.searchable }

// may reports whether the user has one permission for an inode. Like Linux, it ignores an ACL whose mask is empty.
func (e *export) may(a *mount.Attr, permission uint32) bool {
	switch {
	case e.UID == 0:
		return true
	case e.UID == a.UID:
		return a.Mode>>6&permission != 0
	case a.ACL != "" && a.Mode&0o070 != 0:
		return e.aclPermissions(a)&permission != 0
	case e.GID == a.GID:
		return a.Mode>>3&permission != 0
	}
	return a.Mode&permission != 0
}

// aclPermissions returns the permissions that an inode's ACL gives the user. The user must not be the inode's owner. A
// malformed ACL gives none.
func (e *export) aclPermissions(a *mount.Attr) uint32 {
	acl, _ := fsformat.ParseACL(a.ACL)
	mask := a.Mode >> 3 & 7
	var ofGroups uint32
	inGroup := false
	for _, entry := range acl { // The entries are sorted by tag.
		switch {
		case entry.Tag == fsformat.ACLUser && entry.ID == e.UID:
			return uint32(entry.Perm) & mask
		case entry.Tag == fsformat.ACLOwningGroup && a.GID == e.GID, entry.Tag == fsformat.ACLGroup && entry.ID == e.GID:
			inGroup = true
			ofGroups |= uint32(entry.Perm)
		case entry.Tag == fsformat.ACLOther && !inGroup:
			return uint32(entry.Perm)
		}
	}
	return ofGroups & mask
}
