package fusefs

import (
	"cmp"
	"errors"
	"sync/atomic"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// snapshotHandle is an open file or directory in a snapshot, or the open directory of snapshots.
type snapshotHandle struct {
	// file is set by the first read. A later read replaces it if its view has been closed.
	file      atomic.Pointer[viewFile]
	snapshots atomic.Pointer[[]fsformat.Snapshot] // snapshots is the list that is being read.
}

// viewFile is a file or directory that is open in a view.
type viewFile struct {
	snapshotNode
	view   *volume.Volume
	handle *mount.Handle
	reader *volume.Reader
}

// close releases the handle. That never waits in a snapshot, and fails only if the view has ended.
func (f *viewFile) close() {
	_ = f.view.DoCancel(noWait, func(c *mount.Call) error { return c.Release(f.handle) })
}

func (s *snapshotFS) handle(id uint64) *snapshotHandle {
	h, _ := s.handles.Load(id)
	return h.(*snapshotHandle)
}

func (s *snapshotFS) open(r *request, flags uint32, out *fuse.OpenOut) error {
	s.live.retries.take(r.caller.Pid)
	if writable(flags) || flags&syscall.O_TRUNC != 0 {
		return mount.EROFS
	}
	if flags&fuse.FMODE_EXEC != 0 {
		if err := s.do(r, refusePrivileges); err != nil {
			return err
		}
	}
	out.Fh, out.OpenFlags = s.lastHandle.Add(1), fuse.FOPEN_KEEP_CACHE
	s.handles.Store(out.Fh, &snapshotHandle{})
	return nil
}

// refusePrivileges fails with EACCES for a program that gains privileges when it runs. Otherwise the snapshot's copy of
// a vulnerable program would stay exploitable after the live copy has been patched. The file keeps its mode and
// capabilities, so that a copy restores them.
func refusePrivileges(c *mount.Call, n snapshotNode) error {
	a, err := c.GetAttr(n.ino)
	if err == nil && a.Mode&(syscall.S_ISUID|syscall.S_ISGID) == 0 {
		if _, err = c.GetXattr(n.ino, mount.CapabilityXattr); errors.Is(err, mount.ENODATA) {
			return nil
		}
	}
	return cmp.Or[error](err, mount.EACCES)
}

func (s *snapshotFS) release(id uint64) {
	if f := s.handle(id).file.Load(); f != nil {
		f.close()
	}
	s.handles.Delete(id)
}

// withFile passes a handle's file to the use function, which must be repeatable. The file stays open during the call.
func (s *snapshotFS) withFile(r *request, handle uint64, use func(cancel <-chan struct{}, f *viewFile) error) error {
	n, err := s.ids.node(uint64(r.ino))
	if err != nil {
		return err
	}
	h := s.handle(handle)
	return s.live.volume.View(n.snapshot, func(view *volume.Volume) error {
		if old := h.file.Load(); old == nil || old.view != view {
			f := &viewFile{snapshotNode: n, view: view}
			if err := r.doIn(n.snapshot, func(c *mount.Call) (err error) {
				f.handle, _, err = c.Open(n.ino, nil)
				return err
			}); err != nil {
				return err
			}
			if f.reader = view.NewReader(f.handle); !h.file.CompareAndSwap(old, f) {
				f.close() // A concurrent request has opened the file in the same view.
			}
		}
		return r.wait(func(cancel <-chan struct{}) error { return use(cancel, h.file.Load()) })
	})
}

func (s *snapshotFS) read(r *request, in *fuse.ReadIn, buf []byte) (n int, err error) {
	err = s.withFile(r, in.Fh, func(cancel <-chan struct{}, f *viewFile) (err error) {
		n, err = f.reader.ReadAt(&readContext{fuse.Context{Cancel: cancel}, r.trace}, buf[:in.Size], int64(in.Offset))
		return err
	})
	return n, err
}

// doOpen is like do for a request that addresses a handle.
func (s *snapshotFS) doOpen(r *request, handle uint64, op func(c *mount.Call, f *viewFile) error) error {
	return s.withFile(r, handle, func(cancel <-chan struct{}, f *viewFile) error {
		return r.attemptIn(f.view, cancel, func(c *mount.Call) error { return op(c, f) })
	})
}

func (s *snapshotFS) seek(r *request, in *fuse.LseekIn, out *fuse.LseekOut) error {
	return s.doOpen(r, in.Fh, func(c *mount.Call, f *viewFile) error { return seek(c, f.handle, in, out) })
}

// lockInSnapshot returns the result of a lock request. Programs such as SQLite need shared locks to read a file. The
// mount need not track shared locks, because it refuses all exclusive locks.
func lockInSnapshot(in *fuse.LkIn) error {
	if in.Lk.Typ == syscall.F_WRLCK {
		return mount.ENOLCK
	}
	return nil
}
