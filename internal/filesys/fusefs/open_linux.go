package fusefs

import (
	"errors"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// The names of the requests that open an inode.
const (
	opOpen    = "open"
	opOpenDir = "opendir"
	opCreate  = "create"
)

// handle is an open file or directory.
type handle struct {
	*mount.Handle
	id     uint64
	file   *openFile
	reader *volume.Reader // reader is nil unless the reads field is set.
	reads  bool           // reads reports that the handle is a readable file, which can use the page cache.
	writes bool           // writes reports that the handle is open for writing.
	direct bool           // direct reports that writes bypass the page cache.

	dropping atomic.Bool // dropping reports that the open has told the kernel to drop the file's pages.
	stamp    uint64      // stamp is the file's Stamp at that open.

	rest atomic.Pointer[appendRest] // rest describes the unsent part of an append that the kernel has split into several requests.

	lister uint32 // lister is the thread that lists the directory, or 0. The handle table's mutex protects it.

	// The node table's mutex protects the following fields.
	owners   []uint64      // owners lists the lock owners that have taken byte-range locks and have not yet closed the handle.
	flocked  bool          // flocked reports that the handle has taken a flock lock.
	released chan struct{} // released is a channel that is closed after the handle's last close(2). It is nil unless a lock may wait for it.
}

// handleTable maps the kernel's file handles to handles. The zero value is empty.
type handleTable struct {
	mu   sync.Mutex
	last uint64
	open map[uint64]*handle
	// listings maps threads to the open directories that they list. It stays empty unless Ganesha uses the mount.
	listings map[uint32]*handle
}

func (t *handleTable) add(h *handle) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open == nil {
		t.open, t.listings = map[uint64]*handle{}, map[uint32]*handle{}
	}
	t.last++
	h.id = t.last
	t.open[h.id] = h
}

func (t *handleTable) get(id uint64) *handle {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.open[id]
}

func (t *handleTable) remove(id uint64) *handle {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.open[id]
	delete(t.open, id)
	if h != nil && t.listings[h.lister] == h {
		delete(t.listings, h.lister)
	}
	return h
}

func readable(flags uint32) bool { return flags&syscall.O_ACCMODE != syscall.O_WRONLY }

func writable(flags uint32) bool { return flags&syscall.O_ACCMODE != syscall.O_RDONLY }

// newHandle registers an open inode and describes it to the kernel.
func (fs *fileSystem) newHandle(opened *mount.Handle, a *mount.Attr, flags uint32, out *fuse.OpenOut) {
	h := &handle{
		Handle: opened,
		reads:  readable(flags) && !a.Ino.IsDir(),
		writes: writable(flags),
		direct: writable(flags) && (!readable(flags) || flags&syscall.O_APPEND != 0),
	}
	if h.reads {
		h.reader = fs.volume.NewReader(opened)
	}
	if fs.nodes.opened(h, a) {
		out.OpenFlags |= fuse.FOPEN_KEEP_CACHE
	}
	if h.direct {
		out.OpenFlags |= fuse.FOPEN_DIRECT_IO
	}
	fs.handles.add(h)
	fs.fenceDataFile(h)
	out.Fh = h.id
}

func (fs *fileSystem) Open(cancel <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	r := fs.begin(opOpen, cancel, &in.InHeader)
	return r.end(r.open(in.Flags, out))
}

func (fs *fileSystem) OpenDir(cancel <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	r := fs.begin(opOpenDir, cancel, &in.InHeader)
	return r.end(r.open(in.Flags, out))
}

func (r *request) open(flags uint32, out *fuse.OpenOut) error {
	fs := r.fs
	state, retrying := fs.retries.take(r.caller.Pid)
	r.describes = r.opensListedEntry(flags)
	var path []mount.Link
	if fs.nodes.cachesNames() && !r.describes && (!state.opening || state.ino != r.ino) {
		path = fs.nodes.path(r.ino)
	}
	h, a, err := r.openInode(r.ino, path)
	if err != nil {
		return err
	}
	if !r.ino.IsDir() {
		// ESTALE makes the kernel look the file up again, which updates the size without a call of probeSize.
		if wrong, _ := fs.nodes.sizeState(&a); wrong && !retrying && r.caller.Pid != 0 {
			fs.finish(nil, func(c *mount.Call) error { return c.Release(h) }, func() {})
			return mount.ESTALE
		}
		r.refresh(h, &a)
	}
	fs.newHandle(h, &a, flags, out)
	return nil
}

// openInode opens an inode if all names in path are current.
func (r *request) openInode(ino mount.Ino, path []mount.Link) (h *mount.Handle, a mount.Attr, err error) {
	open := (*mount.Call).Open
	if r.describes {
		open = (*mount.Call).OpenCached
	}
	err = r.do(func(c *mount.Call) (err error) {
		h, a, err = open(c, ino, path)
		r.noteStaleLink(c, path, err)
		return err
	})
	return h, a, err
}

func (fs *fileSystem) Create(cancel <-chan struct{}, in *fuse.CreateIn, name string, out *fuse.CreateOut) fuse.Status {
	r := fs.begin(opCreate, cancel, &in.InHeader)
	r.trace.SetName(name)
	fs.retries.take(in.Pid)
	n := mount.NewNode{Mode: fsformat.ModeRegular | in.Mode&fsformat.ModePerm, Umask: in.Umask, UID: in.Uid, GID: in.Gid}
	for {
		var h *mount.Handle
		var a mount.Attr
		err := r.do(func(c *mount.Call) (err error) {
			h, a, err = c.CreateFile(r.ino, name, n)
			return err
		})
		if errors.Is(err, mount.EEXIST) && in.Flags&syscall.O_EXCL == 0 {
			if h, a, err = r.openExisting(name, in.Flags); errors.Is(err, mount.ENOENT) {
				continue // The other mount has already removed its file.
			}
		}
		if err == nil {
			fs.entry(link{r.ino, name}, &a, &out.EntryOut)
			fs.newHandle(h, &a, in.Flags, &out.OpenOut)
		}
		return r.end(err)
	}
}

// openExisting opens a file that another mount has created since the kernel looked for it. The kernel assumes that the
// file is new, so it neither checks permissions nor truncates. openExisting therefore succeeds only for a regular file
// to which the caller clearly has access. Otherwise it returns ESTALE, so that the kernel repeats the open and checks
// the permissions itself.
func (r *request) openExisting(name string, flags uint32) (h *mount.Handle, a mount.Attr, err error) {
	err = r.do(func(c *mount.Call) (err error) {
		c.Fresh()
		a, err = c.Lookup(r.ino, name)
		return err
	})
	if err != nil {
		return nil, a, err
	}
	truncate := flags&syscall.O_TRUNC != 0
	var need uint32
	if readable(flags) {
		need |= syscall.S_IRUSR
	}
	if writable(flags) || truncate {
		need |= syscall.S_IWUSR
	}
	permitted := r.caller.Uid == a.UID && (a.UID == 0 || a.Mode&need == need)
	if !permitted || a.Mode&(fsformat.ModeType|syscall.S_ISUID|syscall.S_ISGID) != fsformat.ModeRegular {
		return nil, a, mount.ESTALE
	}
	if truncate {
		file := *r
		file.ino = a.Ino
		if _, err := file.modify(capabilities, func(c *mount.Call) error {
			_, err := c.SetAttr(a.Ino, nil, mount.AttrChange{Size: new(int64)})
			return err
		}); err != nil {
			return nil, a, err
		}
	}
	return r.openInode(a.Ino, nil)
}
