package bucketfs

import (
	"context"
	"strings"
	"sync"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
)

// identity distinguishes inodes: a directory, or one version of an object.
type identity struct {
	key     string       // key ends in a slash for a directory, and is empty for the root.
	isFile  bool         // isFile distinguishes an object whose key ends in a slash from its directory.
	written foci.Version // written is when the content last changed. It is zero for a directory.
	size    int64        // size detects appends by earlier releases, which do not update written.
}

// entry describes a file or a directory. It never changes.
type entry struct {
	identity
	version   foci.Version
	versionID client.VersionID
	name      string // name is the last element of the entry's path.
}

func (e *entry) isDir() bool { return !e.isFile }

// number returns the entry's st_ino.
func (e *entry) number() uint64 {
	if e.isFile && strings.HasSuffix(e.key, "/") {
		return inodeNumber(e.key + "\x00") // No key has this byte.
	}
	return inodeNumber(e.key)
}

// entryOf describes an item of a listing.
func entryOf(item *client.Item, name string) entry {
	return entry{identity{item.Key, !item.Prefix, item.Written, item.Size}, item.Version, item.VersionID, name}
}

// inode is an entry that the kernel knows.
type inode struct {
	entry
	id, parent uint64
	lookups    uint64    // lookups is the kernel's reference count.
	used       uint64    // used is the value of the table's clock at the inode's last lookup.
	opened     *lastOpen // opened is nil unless the mount has Options.MaxStale.
}

// inodeTable holds the inodes that the kernel knows. The kernel forgets inodes only when the machine
// is short of memory, so the table asks it to forget the oldest inodes when there are too many.
type inodeTable struct {
	limit int
	full  chan struct{} // full wakes trim.

	mu         sync.Mutex // guards the fields below, and the counters of each inode
	byID       map[uint64]*inode
	byIdentity map[identity]*inode
	lastID     uint64
	clock      uint64 // clock counts lookups.
}

func (t *inodeTable) init(limit int) {
	t.limit, t.full, t.lastID = limit, make(chan struct{}, 1), fuse.FUSE_ROOT_ID
	t.byID = map[uint64]*inode{fuse.FUSE_ROOT_ID: {id: fuse.FUSE_ROOT_ID}}
	t.byIdentity = map[identity]*inode{}
}

func (t *inodeTable) count() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.byID)
}

// get returns the entry of an inode. The inode is always in the table, because the kernel refers only to inodes that it
// has not forgotten.
func (t *inodeTable) get(id uint64) *entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	return &t.byID[id].entry
}

// remember counts one lookup of e and returns its node ID.
func (t *inodeTable) remember(parent uint64, e entry) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := t.byIdentity[e.identity]
	if n == nil {
		t.lastID++
		e.key, e.name = strings.Clone(e.key), strings.Clone(e.name) // Substrings could keep a whole listing page in memory.
		n = &inode{entry: e, id: t.lastID}
		t.byID[n.id], t.byIdentity[n.identity] = n, n
		// Inodes in use can keep the table above its limit, so do not start a scan for every new inode.
		if len(t.byID) > t.limit && t.lastID%uint64(t.limit/8+1) == 0 {
			wait.Signal(t.full)
		}
	}
	t.clock++
	n.parent, n.used = parent, t.clock
	n.lookups++
	return n.id
}

func (t *inodeTable) forget(id, lookups uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := t.byID[id]
	if n == nil || id == fuse.FUSE_ROOT_ID {
		return
	}
	if n.lookups -= min(lookups, n.lookups); n.lookups == 0 {
		delete(t.byID, id)
		delete(t.byIdentity, n.identity)
	}
}

// oldest returns copies of the inodes that were not among the most recent lookups.
func (t *inodeTable) oldest() (old []inode) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, n := range t.byIdentity {
		if t.clock-n.used > uint64(t.limit/2) {
			old = append(old, *n)
		}
	}
	return old
}

// pruneBatch is the number of inodes in one request to the kernel.
const pruneBatch = 512

// trim asks the kernel to forget old inodes whenever the table is full, until ctx ends. The kernel
// keeps the inodes that are in use.
func (t *inodeTable) trim(ctx context.Context, kernel *fuse.Server) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.full:
		}
		for old := t.oldest(); len(old) > 0 && ctx.Err() == nil; {
			n := min(len(old), pruneBatch)
			prune(kernel, old[:n])
			old = old[n:]
		}
	}
}

func prune(kernel *fuse.Server, inodes []inode) {
	ids := make([]uint64, len(inodes))
	for i := range inodes {
		ids[i] = inodes[i].id
	}
	if kernel.PruneNotify(ids) != fuse.ENOSYS {
		return
	}
	// An older kernel can only drop names. That would break getcwd in a directory that is in use, so
	// directories stay.
	for i := range inodes {
		if n := &inodes[i]; !n.isDir() {
			kernel.EntryNotify(n.parent, n.name)
		}
	}
}
