package fusefs

import (
	"errors"
	"syscall"
	"unique"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// sentACL is an inode's access ACL as of the last attributes that were sent to the kernel.
//
// The kernel fetches the mode and the ACL with separate requests. If it combined a mode and an ACL from different
// times, it could grant access that neither state allows. For example, once an ACL is removed, the mask in the old mode
// would count as the permissions of the owning group. Two rules prevent that:
//
//  1. A request for the access ACL returns the sentACL, even if the volume has a newer ACL.
//  2. After the sentACL has changed, the kernel may not cache attributes until it sends GetAttr. The kernel drops its
//     cached ACL before that request, but keeps the ACL when it finds the inode under a new name.
type sentACL struct {
	encoded unique.Handle[string] // encoded is interned, because most inodes of a tree have the same ACL.
	changed bool                  // changed reports that the kernel may have cached an earlier ACL.
}

// noteACL records the ACL of attributes that the kernel is about to receive. Call noteACL under the volume's lock, so
// that a slow request cannot bring back an older ACL.
func (t *nodeTable) noteACL(a *mount.Attr) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.knowsACL(a.Ino) {
		t.replaceACL(a, true)
	} else {
		t.acls[a.Ino] = sentACL{encoded: unique.Make(a.ACL)}
	}
}

// knowsACL is false only for the root, which the kernel can use before it has received any attributes. The caller
// must hold the mutex.
func (t *nodeTable) knowsACL(ino mount.Ino) bool {
	return t.nodes[ino] != nil || t.acls[ino] != sentACL{}
}

// replaceACL is like noteACL, but the caller must hold the mutex. If the known argument is false, the inode is new to
// the kernel.
func (t *nodeTable) replaceACL(a *mount.Attr, known bool) {
	if a.ACL != t.acls[a.Ino].value() {
		t.acls[a.Ino] = sentACL{unique.Make(a.ACL), known}
	}
}

func (s sentACL) value() string {
	if s == (sentACL{}) {
		return ""
	}
	return s.encoded.Value()
}

// droppedACL records that the kernel has dropped its cached ACL.
func (t *nodeTable) droppedACL(ino mount.Ino) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.acls[ino]; s.changed {
		t.acls[ino] = sentACL{encoded: s.encoded}
	}
}

func (t *nodeTable) aclOf(ino mount.Ino) (acl string, known bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.acls[ino].value(), t.knowsACL(ino)
}

// kernelOffers reports whether the kernel has one of the capabilities that mountOptions asks for.
func (fs *fileSystem) kernelOffers(capability uint64) bool { return fs.capabilities&capability != 0 }

// kernelMode returns the mode that the kernel receives. If the kernel cannot enforce ACLs, only the owner may use an
// inode that has an ACL, because the ACL can deny access that the mode allows.
func (fs *fileSystem) kernelMode(a *mount.Attr) uint32 {
	if a.ACL != "" && !fs.kernelOffers(fuse.CAP_POSIX_ACL) {
		return a.Mode &^ (syscall.S_IRWXG | syscall.S_IRWXO)
	}
	return a.Mode
}

// getAccessACL copies the inode's sentACL into the caller's buffer.
func (r *request) getAccessACL(dest []byte) (size uint32, err error) {
	acl, known := r.fs.nodes.aclOf(r.ino)
	if !known {
		a, err := r.getAttr()
		if err != nil {
			return 0, err
		}
		acl = a.ACL
	}
	if acl == "" {
		return 0, mount.ENODATA
	}
	return copyValue(dest, []byte(acl))
}

// dropsSetgid reports whether the caller's new ACL clears the setgid bit.
func (r *request) dropsSetgid(c *mount.Call, flags uint32) (bool, error) {
	if r.fs.kernelOffers(fuse.CAP_SETXATTR_EXT) { // The flags exist since Linux 5.13.
		return flags&fuse.SETXATTR_ACL_KILL_SGID != 0, nil
	}
	c.Fresh()
	a, err := c.GetAttr(r.ino)
	return a.Mode&syscall.S_ISGID != 0 && !r.caller.inGroup(a.GID), err
}

// setACL replaces an ACL, or removes the ACL if the value is empty.
func (r *request) setACL(name string, value []byte, flags uint32) error {
	fs := r.fs
	if !fs.kernelOffers(fuse.CAP_POSIX_ACL) {
		return mount.EOPNOTSUPP // Without ACL support, the kernel has not checked that the caller owns the inode.
	}
	format2 := false
	err := r.commit(func(c *mount.Call) error {
		drop, err := r.dropsSetgid(c, flags)
		if err != nil {
			return err
		}
		format2 = c.Format2()
		return c.SetACL(r.ino, name, value, drop)
	})
	if errors.Is(err, mount.EOPNOTSUPP) && !format2 && !fs.upgradeHinted.Swap(true) {
		fs.logger.Warn("refused to set an ACL, because the file system has format 1; ACLs work once the nodes have upgraded it")
	}
	if err == nil && name == fsformat.AccessACL {
		// The notification makes the kernel discard the old mode, including the mode in responses that are still in
		// flight. The sentACL may change only after that. If getAttr fails, the kernel's next GetAttr updates the
		// sentACL.
		fs.dropAttrs(r.ino)
		_, _ = r.getAttr()
	}
	return err
}
