package fusefs

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// NFS-Ganesha opens files as root, and checks its clients' permissions against the mode alone. If an inode has an ACL,
// the group bits of the mode are the ACL's mask, and the ACL can deny what the other bits allow. The mount therefore
// shows Ganesha a mode that grants nobody more than the ACL does. Other programs see the real mode.
//
// All programs share the kernel's attribute cache, so each stat of such an inode must reach the mount:
//
//  1. Ganesha calls statfs on a file system before it exports that file system.
//  2. From that request on, the kernel may not cache the attributes of inodes that have an ACL.
//  3. Before that request, the kernel may cache those attributes for at most maxACLValid. The response to the statfs
//     waits until the cached attributes have expired.
//
// The kernel keeps the last mode that it has received. A permission check that races with Ganesha's stat can therefore
// use the reduced mode, which may deny access but never grants more.

const (
	// ganeshaProgram is the name of Ganesha's process.
	ganeshaProgram = "ganesha.nfsd"
	// maxACLValid is the longest time for which the kernel may cache the attributes of an inode that has an ACL.
	maxACLValid = time.Second
)

// ganeshaState records whether Ganesha has used the mount. The zero value means that it has not.
type ganeshaState struct {
	seen  atomic.Bool
	first sync.Once
}

// attrTimeout returns how long the kernel may cache attributes.
func (g *ganeshaState) attrTimeout(a *mount.Attr) time.Duration {
	switch {
	case a.ACL == "":
		return a.Valid
	case g.seen.Load():
		return 0
	}
	return min(a.Valid, maxACLValid)
}

func (c caller) isGanesha() bool { return c.status().Program() == ganeshaProgram }

// noticeGanesha applies steps 2 and 3 if a statfs comes from Ganesha.
func (r *request) noticeGanesha() {
	if r.caller.Uid != 0 || !r.caller.isGanesha() {
		return
	}
	g := &r.fs.nodes.ganesha
	g.first.Do(func() {
		g.seen.Store(true)
		r.fs.logger.Info("NFS-Ganesha uses this mount; it does not check ACLs, so it sees reduced modes for files that have an ACL")
		time.Sleep(maxACLValid + time.Duration(aliasGrace)*tick)
	})
}

// reduceMode reduces the mode in a response to GetAttr if the request comes from Ganesha.
func (r *request) reduceMode(a *mount.Attr, mode *uint32) {
	if a.ACL == "" || !r.fs.nodes.ganesha.seen.Load() || !r.caller.isGanesha() {
		return
	}
	acl, _ := fsformat.ParseACL(a.ACL) // The ACL was validated when its page was decoded.
	*mode &^= 0o777 &^ acl.SafeMode(a.UID, a.GID)
}

// To describe an entry of a listing, Ganesha gets the entry's handle, opens that handle and calls fstat. Lookups and opens
// normally see all earlier changes, which costs requests to the cluster for each entry. Like the stat calls of ls -l,
// these calls may use the cache instead. Only the thread that has the listing open gets this exception, because
// Ganesha makes the same calls when a client opens a file.

// noteListing records the thread that reads an open directory.
func (fs *fileSystem) noteListing(in *fuse.ReadIn) {
	if !fs.nodes.ganesha.seen.Load() {
		return
	}
	t := &fs.handles
	t.mu.Lock()
	defer t.mu.Unlock()
	if h := t.open[in.Fh]; h != nil && h.lister == 0 && in.Pid != 0 {
		h.lister, t.listings[in.Pid] = in.Pid, h
	}
}

// listedDir returns the directory that the calling thread is listing, or 0.
func (r *request) listedDir() mount.Ino {
	t := &r.fs.handles
	t.mu.Lock()
	defer t.mu.Unlock()
	if h := t.listings[r.caller.Pid]; h != nil {
		return h.file.ino
	}
	return 0
}

// opensListedEntry reports whether the only purpose of an open is to get the attributes of an entry in a directory
// listing.
func (r *request) opensListedEntry(flags uint32) bool {
	dir := r.listedDir()
	return dir != 0 && !writable(flags) && r.fs.nodes.nameOf(r.ino).dir == dir && r.syscall(time.Millisecond).OpensHandle()
}
