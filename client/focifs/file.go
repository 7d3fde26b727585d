package focifs

import (
	"cmp"
	"context"
	"io"
	"io/fs"
	"os"
	"path"
	"sync/atomic"

	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// File is an open file or directory. Its methods behave like those of [os.File]. It is safe for
// concurrent use and must be closed.
type File struct {
	fs *FS
	*openFile
}

// openFile is the state that the views of a file share.
type openFile struct {
	name      string
	flag      int
	lockOwner uint64
	handle    *mount.Handle
	reader    *volume.Reader
	opened    mount.Attr // opened holds the attributes that the file had when it was opened.
	closed    atomic.Bool

	mu wait.Mutex // guards the field below
	// offset is the position of Read and Write. In a directory, it is the offset of the last entry returned.
	offset int64
}

var (
	_ fs.ReadDirFile     = (*File)(nil)
	_ io.ReadWriteSeeker = (*File)(nil)
	_ io.ReaderAt        = (*File)(nil)
	_ io.WriterAt        = (*File)(nil)
)

// Name returns the name with which the file was opened.
func (f *File) Name() string { return f.name }

// WithContext returns a view of the same open file whose operations fail when ctx ends.
func (f *File) WithContext(ctx context.Context) *File {
	return &File{f.fs.WithContext(ctx), f.openFile}
}

func (f *File) writable() bool { return f.flag&(os.O_WRONLY|os.O_RDWR) != 0 }

// do runs an operation on the handle. Each attempt checks that the file is still open.
func (f *File) do(op func(c *mount.Call) error) error {
	return f.fs.do(func(c *mount.Call) error {
		if f.closed.Load() {
			return fs.ErrClosed
		}
		return op(c)
	})
}

// Read reads up to len(p) bytes. At the end of the file it returns 0 and [io.EOF].
func (f *File) Read(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, err := f.ReadAt(p, f.offset)
	if f.offset += int64(n); n > 0 && err == io.EOF {
		err = nil
	}
	return n, err
}

// ReadAt implements [io.ReaderAt].
func (f *File) ReadAt(p []byte, off int64) (n int, err error) {
	switch {
	case f.closed.Load():
		err = fs.ErrClosed
	case f.flag&os.O_WRONLY != 0:
		err = mount.EBADF
	case f.opened.Ino.IsDir():
		err = mount.EISDIR
	case off < 0:
		err = mount.EINVAL
	case f.fs.ctx.Err() != nil:
		err = f.fs.ctx.Err()
	default:
		n, err = f.reader.ReadAt(f.fs.ctx, p, off)
		if err == nil && n < len(p) {
			return n, io.EOF
		}
		if err != nil && f.closed.Load() {
			err = fs.ErrClosed
		}
	}
	return n, pathError("read", f.name, err)
}

// Write writes p at the file's offset, or at its end if it was opened with O_APPEND. Up to 4 MiB are
// written atomically. Write blocks while too much written data waits to be stored.
func (f *File) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	off := f.offset
	if f.flag&os.O_APPEND != 0 {
		off = mount.AtEnd
	}
	n, end, err := f.write(p, off)
	if n > 0 {
		f.offset = end
	}
	return n, pathError("write", f.name, err)
}

// WriteString is like [File.Write].
func (f *File) WriteString(s string) (int, error) { return f.Write([]byte(s)) }

// WriteAt implements [io.WriterAt]. It fails with EINVAL if the file was opened with O_APPEND.
func (f *File) WriteAt(p []byte, off int64) (int, error) {
	if off < 0 || f.flag&os.O_APPEND != 0 {
		return 0, pathError("write", f.name, mount.EINVAL)
	}
	n, _, err := f.write(p, off)
	return n, pathError("write", f.name, err)
}

// write returns the number of bytes written, and the offset after the last of them.
func (f *File) write(p []byte, off int64) (n int, end int64, err error) {
	for first := true; first || n < len(p); first = false {
		part := p[n:min(len(p), n+fsformat.MaxBlockSize)]
		err := f.do(func(c *mount.Call) error {
			if !f.writable() {
				return mount.EBADF
			}
			if len(part) == 0 {
				return nil
			}
			c.Unprivileged()
			next, err := c.Write(f.handle, off, part)
			if err == nil {
				end = next
			}
			return err
		})
		if err != nil {
			return n, end, err
		}
		if n += len(part); off != mount.AtEnd {
			off = end
		}
	}
	if f.flag&os.O_SYNC != 0 {
		err = f.sync()
	}
	return n, end, err
}

// Seek implements [io.Seeker]. In a directory, only Seek(0, io.SeekStart) is allowed, which restarts
// the listing.
func (f *File) Seek(offset int64, whence int) (int64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var base int64
	err := f.do(func(c *mount.Call) error {
		switch {
		case f.opened.Ino.IsDir() && (offset != 0 || whence != io.SeekStart):
			return mount.EISDIR
		case whence == io.SeekCurrent:
			base = f.offset
		case whence == io.SeekEnd:
			attr, err := c.GetAttr(f.opened.Ino)
			if err != nil {
				return err
			}
			base = attr.Size
		case whence != io.SeekStart:
			return mount.EINVAL
		}
		if base+offset < 0 { // An overflow also gives a negative sum.
			return mount.EINVAL
		}
		return nil
	})
	if err != nil {
		return 0, pathError("seek", f.name, err)
	}
	f.offset = base + offset
	return f.offset, nil
}

// Truncate sets the size of the file. It does not change the offset.
func (f *File) Truncate(size int64) error { return pathError("truncate", f.name, f.truncate(size)) }

func (f *File) truncate(size int64) error {
	return f.do(func(c *mount.Call) error {
		if !f.writable() {
			return mount.EINVAL
		}
		c.Unprivileged()
		_, err := c.SetAttr(f.opened.Ino, f.handle, mount.AttrChange{Size: &size})
		return err
	})
}

// Stat describes the file, even after it was renamed or removed.
func (f *File) Stat() (fs.FileInfo, error) {
	info := &fileInfo{name: path.Base(f.name)}
	err := f.do(func(c *mount.Call) (err error) {
		info.attr, err = c.GetAttr(f.opened.Ino)
		return err
	})
	if err != nil {
		return nil, pathError("stat", f.name, err)
	}
	return info, nil
}

// Sync waits until the file, its name and all earlier changes through the same [FS] are durable. It
// fails if an earlier write to the file was lost.
func (f *File) Sync() error { return pathError("sync", f.name, f.sync()) }

func (f *File) sync() error { return f.do(func(c *mount.Call) error { return c.Sync(f.handle) }) }

// Close waits until the file's content and name are durable, and releases its locks. It fails if a write
// to the file was lost. With Options.WriteBack, Close waits only if the file system is nearly full.
// If the context ends while Close waits, the locks are released in the background.
func (f *File) Close() error {
	if f.closed.Swap(true) {
		return pathError("close", f.name, fs.ErrClosed)
	}
	v, ctx := f.fs.volume, f.fs.ctx
	flush := func(c *mount.Call) error { return c.Flush(f.handle, f.lockOwner) }
	release := func(c *mount.Call) error { return c.Release(f.handle) }
	var first error
	for steps := []func(*mount.Call) error{flush, release}; len(steps) > 0; steps = steps[1:] {
		err := v.Do(ctx, steps[0])
		if first = cmp.Or(first, err); err != nil && err == ctx.Err() {
			go func() {
				for _, step := range steps {
					_ = v.DoCancel(nil, step) // The caller already has an error.
				}
			}()
			break
		}
	}
	return pathError("close", f.name, first)
}
