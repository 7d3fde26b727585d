package fusefs

import (
	"hash/maphash"
	"math"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/internal/core/mount"
)

// unknownPages marks a page cache that must be dropped before it is used.
const unknownPages = math.MaxUint64

// openFile is the state that the handles of one inode share. The node table's mutex protects it.
type openFile struct {
	ino       mount.Ino
	refs      int    // refs counts the handles and the background tasks.
	readers   int    // readers counts the handles that can use the page cache.
	mappers   int    // mappers counts the handles that can have a writable shared mapping.
	misplaced int    // misplaced counts the appends that the kernel has cached at a wrong offset.
	stamp     uint64 // stamp is the Stamp of the oldest pages that the readers can see.
	// ends is the range of file sizes that the kernel might still use instead of node.size after another mount has
	// changed the file. The kernel discards attributes that race with a write, and a write may have chosen its offset
	// before the new attributes arrived.
	ends sizeRange

	// closed is a channel that is closed once every close(2) in progress has dropped its locks. It may be nil.
	closed chan struct{}
	// unlocking is the last handle that was closed while it still held locks, and unlockingAt is the time.
	unlocking   *handle
	unlockingAt time.Time
}

var fingerprintSeed = maphash.MakeSeed()

// fingerprint returns a hash of the attributes.
func fingerprint(a *mount.Attr) uint32 {
	lasting := *a
	lasting.Valid, lasting.NameValid = 0, 0
	return uint32(maphash.Comparable(fingerprintSeed, lasting))
}

func fold(stamp uint64) uint32 { return uint32(stamp ^ stamp>>32) }

// update calls f under the table's mutex if the kernel knows the inode.
func (t *nodeTable) update(ino mount.Ino, f func(n *node)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := t.nodes[ino]; n != nil {
		f(n)
	}
}

// opened attaches a new handle to its file, and reports whether the kernel may keep the file's pages.
func (t *nodeTable) opened(h *handle, a *mount.Attr) (keep bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h.file = t.files[a.Ino]
	if h.file == nil {
		h.file = &openFile{ino: a.Ino}
		t.files[a.Ino] = h.file
	}
	h.file.refs++
	if !h.reads {
		return true
	}
	if h.writes {
		h.file.mappers++
	}
	if h.file.readers++; h.file.readers == 1 {
		h.file.stamp = a.Stamp
	}
	if n := t.nodes[a.Ino]; n != nil && n.pages == a.Stamp && h.file.misplaced == 0 {
		return true
	}
	h.stamp = a.Stamp
	h.dropping.Store(true)
	return false
}

// used records a request on a handle. The kernel drops a file's pages after it receives the response to the open, so
// only a later request proves that the pages are gone. Until then, the responses to concurrent opens must also tell the
// kernel to drop the pages.
func (t *nodeTable) used(h *handle) {
	if h.dropping.Load() && h.dropping.Swap(false) {
		t.update(h.file.ino, func(n *node) { n.pages = h.stamp })
	}
}

// released detaches a handle from its file.
func (t *nodeTable) released(h *handle) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if h.reads {
		h.file.readers--
	}
	if h.reads && h.writes {
		h.file.mappers--
	}
	t.unref(h.file)
}

func (t *nodeTable) unref(f *openFile) {
	if f.refs--; f.refs == 0 {
		delete(t.files, f.ino)
		delete(t.dataFiles, f)
	}
}

// accessOf returns a hash of the attributes that decide a permission check.
func accessOf(a *mount.Attr) uint32 {
	return uint32(maphash.Comparable(fingerprintSeed, [...]uint32{a.Mode, a.UID, a.GID}))
}

// pagesOutdated reports whether an open file may return older content than the attributes describe. The caller
// must hold the mutex.
func (t *nodeTable) pagesOutdated(a *mount.Attr) bool {
	f := t.files[a.Ino]
	return f != nil && f.readers > 0 && f.stamp != a.Stamp
}

// sending records that the kernel is about to receive attributes, and returns how long it may cache them. While the
// kernel's pages or ACL of a file are outdated, the kernel may not cache the attributes. Every stat then causes a
// GetAttr, which gets rid of the outdated data.
func (t *nodeTable) sending(a *mount.Attr) time.Duration {
	valid := t.ganesha.attrTimeout(a)
	t.update(a.Ino, func(n *node) {
		if f := t.files[a.Ino]; f != nil && n.size != a.Size && n.sized != fold(a.Stamp) {
			f.ends.add(n.size)
			f.ends.add(a.Size)
		}
		if n.size, n.access = a.Size, accessOf(a); t.pagesOutdated(a) || t.acls[a.Ino].changed {
			valid = 0
		}
		if a.Ino.IsDir() && n.dir == 0 { // The kernel may have a wrong parent, which followMove corrects.
			valid = 0
		}
	})
	return valid
}

// revealChange drops outdated pages before GetAttr responds, so that a program which has seen the new attributes
// reads the new content. For a directory, it updates the parent.
//
// Dropping the pages requires a notification to the kernel. After that notification, the kernel passes the GetAttr
// response on to a stat, but does not cache the response. In two cases the kernel must cache the response, so
// revealChange leaves the notification to the next request. First, if the size has changed, the kernel needs the new
// size, and then drops the pages itself. Second, if the mode or an owner has changed, a permission check must see the
// new values.
func (r *request) revealChange(a *mount.Attr) {
	if a.Ino.IsDir() {
		r.followMove(a)
		return
	}
	t := r.fs.nodes
	var overwritten, sameAccess bool
	t.update(a.Ino, func(n *node) {
		overwritten, sameAccess = t.pagesOutdated(a) && n.size == a.Size, n.access == accessOf(a)
	})
	if overwritten && (sameAccess || r.inStat()) {
		r.fs.refreshPages(a)
	}
}

// refresh updates all that the kernel has cached about a file, for an open or a lock.
func (r *request) refresh(h *mount.Handle, a *mount.Attr) {
	r.fs.refreshPages(a)
	r.refreshSize(h, a)
	r.fs.refreshAttrs(a)
}

// refreshAttrs makes the kernel ask for an inode's attributes again, unless it has the current ones.
func (fs *fileSystem) refreshAttrs(a *mount.Attr) {
	sum, outdated := fingerprint(a), false
	fs.nodes.update(a.Ino, func(n *node) { outdated = n.attrs != sum })
	if outdated {
		fs.dropAttrs(a.Ino)
		fs.nodes.update(a.Ino, func(n *node) { n.attrs = sum })
	}
}

// refreshPages drops an open file's cached pages if another mount has changed the file.
func (fs *fileSystem) refreshPages(a *mount.Attr) {
	outdated := false
	fs.nodes.update(a.Ino, func(n *node) { outdated = fs.nodes.pagesOutdated(a) })
	if outdated {
		fs.dropPages(a.Ino, 0, 0)
		fs.nodes.update(a.Ino, func(n *node) {
			n.pages = a.Stamp
			if f := fs.nodes.files[a.Ino]; f != nil {
				f.stamp = a.Stamp
			}
		})
	}
}

// bypassed is called after a write has bypassed the page cache, and makes the cache consistent with that write. A
// length of 0 extends to the end of the file.
func (fs *fileSystem) bypassed(f *openFile, off, length int64) {
	inUse := false
	fs.nodes.update(f.ino, func(n *node) {
		if inUse = f.readers > 0; !inUse {
			n.pages = unknownPages
		}
	})
	if inUse {
		fs.dropPages(f.ino, off, length)
	}
}

// dropMisplaced drops the pages from off on, after an append was stored at a different offset than the kernel assumed.
// The writing thread keeps such a page locked until the write request has returned, so the pages are dropped in the
// background.
func (fs *fileSystem) dropMisplaced(f *openFile, off int64) {
	t := fs.nodes
	t.mu.Lock()
	defer t.mu.Unlock()
	f.refs++
	f.misplaced++
	go func() {
		fs.dropPages(f.ino, off, 0)
		t.mu.Lock()
		defer t.mu.Unlock()
		f.misplaced--
		t.unref(f)
	}()
}

// dropAttrs expires the attributes in the kernel. It never waits for another request.
func (fs *fileSystem) dropAttrs(ino mount.Ino) { fs.dropPages(ino, -1, 0) }

// dropPages drops the attributes and a range of pages in the kernel. It waits for requests on these pages.
func (fs *fileSystem) dropPages(ino mount.Ino, off, length int64) {
	// ENOENT means that the kernel has nothing cached.
	if status := fs.server.InodeNotify(fs.nodeID(ino), off, length); !status.Ok() && status != fuse.ENOENT {
		fs.logger.Warn("could not invalidate the kernel's cache", "inode", uint64(ino), "error", status)
	}
}
