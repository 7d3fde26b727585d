package fusefs

import (
	"syscall"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/core/mount"
)

func (fs *fileSystem) Read(cancel <-chan struct{}, in *fuse.ReadIn, buf []byte) (fuse.ReadResult, fuse.Status) {
	r := fs.begin("read", cancel, &in.InHeader)
	h := fs.handles.get(in.Fh)
	if !h.reads {
		return nil, r.end(mount.EBADF)
	}
	fs.nodes.used(h)
	n := 0
	err := r.wait(func(cancel <-chan struct{}) (err error) {
		n, err = h.reader.ReadAt(&readContext{fuse.Context{Cancel: cancel}, r.trace}, buf[:in.Size], int64(in.Offset))
		return err
	})
	if err != nil {
		return nil, r.end(err)
	}
	return fuse.ReadResultData(buf[:n]), r.end(nil)
}

func (fs *fileSystem) Write(cancel <-chan struct{}, in *fuse.WriteIn, data []byte) (uint32, fuse.Status) {
	r := fs.begin("write", cancel, &in.InHeader)
	if err := r.write(fs.handles.get(in.Fh), in, data); err != nil {
		return 0, r.end(err)
	}
	return uint32(len(data)), r.end(nil)
}

func (r *request) write(h *handle, in *fuse.WriteIn, data []byte) error {
	direct := h.direct && in.WriteFlags&fuse.WRITE_CACHE == 0
	off, size := int64(in.Offset), int64(len(data))
	var lose privileges
	if direct {
		lose = capabilities // The kernel removes capabilities only for a write through the page cache.
	}
	if in.WriteFlags&fuse.WRITE_KILL_SUIDGID != 0 {
		lose |= setID
	}
	end, cleared, err := r.place(h, in, data, lose)
	if err != nil {
		return err
	}
	if cleared != 0 {
		r.fs.dropAttrs(r.ino)
	}
	r.fs.nodes.extended(r.ino, off+size)
	switch misplaced := size > 0 && end-size != off; {
	case direct && misplaced:
		r.fs.bypassed(h.file, min(off, end-size), 0)
		r.fs.grow(r.ino, end, data[size-1])
	case direct:
		r.fs.bypassed(h.file, off, size)
	case misplaced:
		r.fs.dropMisplaced(h.file, min(off, end-size))
	}
	// After a synchronous write through the page cache, the kernel sends fsync itself. O_SYNC includes O_DSYNC.
	if !direct || in.Flags&syscall.O_DSYNC == 0 {
		return nil
	}
	return r.sync(h.Handle)
}

func (r *request) sync(h *mount.Handle) error {
	return r.do(func(c *mount.Call) error { return c.Sync(h) })
}

func (fs *fileSystem) Fsync(cancel <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	r := fs.begin("fsync", cancel, &in.InHeader)
	return r.end(r.sync(fs.handles.get(in.Fh).Handle))
}

func (fs *fileSystem) FsyncDir(cancel <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	r := fs.begin("fsyncdir", cancel, &in.InHeader)
	return r.end(r.sync(fs.handles.get(in.Fh).Handle))
}

func (fs *fileSystem) Fallocate(cancel <-chan struct{}, in *fuse.FallocateIn) fuse.Status {
	r := fs.begin("fallocate", cancel, &in.InHeader)
	h := fs.handles.get(in.Fh)
	lose := capabilities
	if in.Uid != 0 {
		lose |= setID
	}
	cleared, err := r.modify(lose, func(c *mount.Call) error {
		return c.Fallocate(h.Handle, in.Mode, int64(in.Offset), int64(in.Length))
	})
	if err == nil && in.Mode&mount.KeepSize == 0 {
		fs.nodes.extended(r.ino, int64(in.Offset+in.Length))
	}
	if cleared != 0 {
		fs.dropAttrs(r.ino)
	}
	return r.end(err)
}

func (fs *fileSystem) Lseek(cancel <-chan struct{}, in *fuse.LseekIn, out *fuse.LseekOut) fuse.Status {
	r := fs.begin("lseek", cancel, &in.InHeader)
	h := fs.handles.get(in.Fh)
	return r.end(r.do(func(c *mount.Call) error { return seek(c, h.Handle, in, out) }))
}

func seek(c *mount.Call, h *mount.Handle, in *fuse.LseekIn, out *fuse.LseekOut) error {
	switch {
	case in.Whence != unix.SEEK_DATA && in.Whence != unix.SEEK_HOLE:
		return mount.EINVAL
	case int64(in.Offset) < 0:
		return mount.ENXIO
	}
	off, err := c.Seek(h, int64(in.Offset), in.Whence == unix.SEEK_HOLE)
	out.Offset = uint64(off)
	return err
}
