package fusefs

import (
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/internal/core/mount"
)

// releaseDelay is how long the kernel may take to send the release request after a close.
const releaseDelay = 100 * time.Millisecond

func (r *request) lockOf(in *fuse.LkIn) mount.Lock {
	l := mount.Lock{Owner: in.Owner, Start: in.Lk.Start, End: in.Lk.End, PID: in.Lk.Pid, Type: mount.Unlock}
	l.Name = r.fs.nodes.linkOf(r.ino).name
	switch in.Lk.Typ {
	case syscall.F_RDLCK:
		l.Type = mount.ReadLock
	case syscall.F_WRLCK:
		l.Type = mount.WriteLock
	}
	if in.LkFlags&fuse.LK_FLOCK != 0 {
		// The handle serves as the lock owner, because the kernel may reuse its own owner ID for a new handle
		// before the old handle is released.
		l.Flock, l.Owner = true, in.Fh
	}
	return l
}

// locked records that a lock was taken through a handle.
func (t *nodeTable) locked(h *handle, l mount.Lock) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case l.Flock:
		h.flocked = true
	case !slices.Contains(h.owners, l.Owner):
		h.owners = append(h.owners, l.Owner)
	}
}

// awaitCloses waits until all closes of a file that are in progress have dropped their locks.
func (r *request) awaitCloses(f *openFile) error {
	r.fs.nodes.mu.Lock()
	closed := f.closed
	r.fs.nodes.mu.Unlock()
	return r.wait(func(cancel <-chan struct{}) error { return await(closed, cancel) })
}

// awaitRelease waits briefly if another handle with locks has just been closed, and reports whether that
// handle is gone. The kernel sends the release request in the background, so a program that closes a file
// and locks it again could otherwise conflict with itself.
func (t *nodeTable) awaitRelease(h *handle) bool {
	t.mu.Lock()
	other, left := h.file.unlocking, releaseDelay-time.Since(h.file.unlockingAt)
	t.mu.Unlock()
	if other == nil || other == h || left <= 0 {
		return false
	}
	select {
	case <-other.released:
		return true
	case <-time.After(left):
		return false
	}
}

func (fs *fileSystem) GetLk(cancel <-chan struct{}, in *fuse.LkIn, out *fuse.LkOut) fuse.Status {
	r := fs.begin("getlk", cancel, &in.InHeader)
	h := fs.handles.get(in.Fh)
	if err := r.awaitCloses(h.file); err != nil {
		return r.end(err)
	}
	return r.end(r.do(func(c *mount.Call) error {
		l, found, err := c.GetLock(h.Handle, r.lockOf(in))
		out.Lk = fuse.FileLock{Start: l.Start, End: l.End, Pid: l.PID, Typ: syscall.F_RDLCK}
		if !found {
			out.Lk.Typ = syscall.F_UNLCK
		} else if l.Type == mount.WriteLock {
			out.Lk.Typ = syscall.F_WRLCK
		}
		return err
	}))
}

func (fs *fileSystem) SetLk(cancel <-chan struct{}, in *fuse.LkIn) fuse.Status {
	r := fs.begin("setlk", cancel, &in.InHeader)
	h := fs.handles.get(in.Fh)
	err := r.setLock(h, r.lockOf(in), false)
	if errors.Is(err, mount.EAGAIN) && fs.nodes.awaitRelease(h) {
		err = r.setLock(h, r.lockOf(in), false)
	}
	return r.end(err)
}

func (fs *fileSystem) SetLkw(cancel <-chan struct{}, in *fuse.LkIn) fuse.Status {
	r := fs.begin("setlkw", cancel, &in.InHeader)
	l := r.lockOf(in)
	if l.Type != mount.Unlock {
		r.interruptible = true // Programs expect a signal to end this wait, and the kernel honors SA_RESTART for it.
	}
	return r.end(r.setLock(fs.handles.get(in.Fh), l, true))
}

func (r *request) setLock(h *handle, l mount.Lock, wait bool) error {
	fs := r.fs
	fs.nodes.used(h)
	if err := r.awaitCloses(h.file); err != nil {
		return err
	}
	r.publishMappedWrites(h, l)
	var a mount.Attr
	err := r.do(func(c *mount.Call) (err error) {
		a, err = c.SetLock(h.Handle, l, wait)
		return err
	})
	if err != nil || l.Type == mount.Unlock {
		return err
	}
	fs.nodes.locked(h, l)
	r.interruptible = false // The caller now holds the lock, so it must not see an outdated file size.
	r.refresh(h.Handle, &a)
	// On a read-only mount, SQLite does not use the shared memory, and only locks a byte of it for each transaction.
	if l.OpensSharedMemory(a.Size) || fs.readOnly && l.DataFiles() != nil {
		return r.refreshDataFiles(h, l)
	}
	return nil
}

// publishMappedWrites makes the kernel write a file's dirty pages before an exclusive lock ends. The kernel does so by
// itself only at a close.
func (r *request) publishMappedWrites(h *handle, l mount.Lock) {
	fs, needed := r.fs, false
	if fs.readOnly {
		return
	}
	// If the volume is closed, the lock request reports the error.
	_ = fs.volume.DoCancel(nil, func(c *mount.Call) error {
		needed = c.PublishesMappedWrites(h.Handle, l)
		return nil
	})
	if needed && fs.nodes.isMappable(h.file) {
		fs.dropPages(h.Ino(), 0, 0)
	}
}

// isMappable reports whether an open file can have a writable shared mapping.
func (t *nodeTable) isMappable(f *openFile) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return f.mappers > 0
}
