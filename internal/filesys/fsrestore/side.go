package fsrestore

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// dirBatch is the number of entries that are read at a time.
const dirBatch = 256

// side is the source or the target of a restore.
type side struct {
	volume *volume.Volume
	saved  bool // saved reports that the side is the source.
	// patience limits each call. It is zero for the source, whose store has its own limits.
	patience time.Duration
}

// ErrDamaged marks a failure that is due to damage in the source.
var ErrDamaged = errors.New("it is damaged in the backup")

// limit applies the side's timeout to a call that may wait for the cluster, and translates its error.
func (s side) limit(ctx context.Context, call func(context.Context) error) error {
	if s.saved {
		err := call(ctx)
		if err == mount.EIO || err == mount.ESTALE { // The source never changes, so only damage can make an inode vanish.
			return ErrDamaged
		}
		return err
	}
	limited, cancel := context.WithTimeout(ctx, s.patience)
	defer cancel()
	err := call(limited)
	if ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded) {
		return &foci.Error{
			Kind: foci.NoQuorum, Msg: fmt.Sprintf("the file system has not responded for %v", s.patience),
			Fix: "check the nodes with foci node ls and the mounts with foci fs stat, and run the command again",
		}
	}
	return err
}

func (s side) do(ctx context.Context, op func(*mount.Call) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return s.limit(ctx, func(ctx context.Context) error { return s.volume.Do(ctx, op) })
}

// get runs an operation that has a result.
func get[T any](ctx context.Context, s side, op func(*mount.Call) (T, error)) (result T, err error) {
	err = s.do(ctx, func(c *mount.Call) (err error) {
		result, err = op(c)
		return err
	})
	return result, err
}

func (s side) attr(ctx context.Context, ino mount.Ino) (mount.Attr, error) {
	return get(ctx, s, func(c *mount.Call) (mount.Attr, error) { return c.GetAttr(ino) })
}

// lookup returns the current attributes of a name, or the zero value if the name does not exist. A dry run passes inode 0
// for a directory that it would have created.
func (s side) lookup(ctx context.Context, dir mount.Ino, name string) (mount.Attr, error) {
	if dir == 0 {
		return mount.Attr{}, nil
	}
	a, err := get(ctx, s, func(c *mount.Call) (mount.Attr, error) {
		c.Fresh()
		return c.Lookup(dir, name)
	})
	if err == mount.ENOENT {
		return mount.Attr{}, nil
	}
	return a, err
}

// entries yields the entries of a directory. It yields nothing after an error.
func (s side) entries(ctx context.Context, dir mount.Ino, prefetch bool) iter.Seq2[mount.DirEntry, error] {
	return func(yield func(mount.DirEntry, error) bool) {
		for after := uint64(0); ; {
			batch, err := get(ctx, s, func(c *mount.Call) ([]mount.DirEntry, error) {
				c.Fresh()
				batch, err := c.ReadDir(dir, after, dirBatch)
				if err == nil && prefetch {
					c.Prefetch(batch)
				}
				return batch, err
			})
			if err != nil {
				yield(mount.DirEntry{}, err)
			}
			if err != nil || len(batch) == 0 {
				return
			}
			for _, e := range batch {
				if !yield(e, nil) {
					return
				}
			}
			after = batch[len(batch)-1].Offset
		}
	}
}

// child returns the attributes of an entry of a directory.
func (s side) child(ctx context.Context, dir mount.Ino, e mount.DirEntry) (mount.Attr, error) {
	a, err := s.attr(ctx, e.Ino)
	if s.saved && err == nil && a.Ino.IsDir() && (a.Parent != dir || a.Ino == fsformat.Root) { // A cycle would never end.
		err = ErrDamaged
	}
	return a, err
}

func (s side) readlink(ctx context.Context, ino mount.Ino) (string, error) {
	return get(ctx, s, func(c *mount.Call) (string, error) { return c.Readlink(ino) })
}

// file is an open regular file.
type file struct {
	side
	handle *mount.Handle
	reader *volume.Reader
}

func (s side) open(ctx context.Context, ino mount.Ino) (*file, error) {
	h, err := get(ctx, s, func(c *mount.Call) (*mount.Handle, error) {
		h, _, err := c.Open(ino, nil)
		return h, err
	})
	if err != nil {
		return nil, err
	}
	return &file{s, h, s.volume.NewReader(h)}, nil
}

// close releases the handle. If that fails, the volume's Close releases it.
func (f *file) close(ctx context.Context) {
	_ = f.do(ctx, func(c *mount.Call) error { return c.Release(f.handle) })
}

// seek returns the offset of the next data or of the next hole, at or after off. It returns [math.MaxInt64] if there is
// none.
func (f *file) seek(ctx context.Context, off int64, hole bool) (int64, error) {
	found, err := get(ctx, f.side, func(c *mount.Call) (int64, error) { return c.Seek(f.handle, off, hole) })
	if err == mount.ENXIO {
		return math.MaxInt64, nil
	}
	return found, err
}

// read returns the bytes at an offset, which are fewer than len(buf) only at the end of the file.
func (f *file) read(ctx context.Context, buf []byte, off int64) (data []byte, err error) {
	err = f.limit(ctx, func(ctx context.Context) error {
		n, err := f.reader.ReadAt(ctx, buf, off)
		data = buf[:n]
		return err
	})
	return data, err
}

// write writes at most one block, and returns the offset after it.
func (f *file) write(ctx context.Context, data []byte, off int64) (int64, error) {
	return get(ctx, f.side, func(c *mount.Call) (int64, error) { return c.Write(f.handle, off, data) })
}

func typeOf(a *mount.Attr) uint32 { return a.Mode & fsformat.ModeType }

// sizeOf returns the size of a regular file, and 0 for any other inode.
func sizeOf(a *mount.Attr) int64 {
	if typeOf(a) != fsformat.ModeRegular {
		return 0
	}
	return a.Size
}
