package indexdir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/foci-store/foci/internal/storage/vfs"
)

// copyBlock is the unit of a copy. Each block is synced, so that no single call takes long on a healthy disk.
const copyBlock = 16 << 20

// errUnreadable marks a failure of the index that is being copied, as opposed to a failure of the destination.
var errUnreadable = errors.New("the index cannot be read")

// source is a closed index that can be copied.
type source struct {
	fs    vfs.FS
	dir   string // dir holds the index's files.
	sizes map[string]int64
	bytes int64
}

// measure lists the index in a backend's directory or an external directory. A missing index has no files.
func measure(fsys vfs.FS, parent string) (source, error) {
	s := source{fs: fsys, dir: fsys.PathJoin(parent, indexName), sizes: map[string]int64{}}
	names, err := fsys.List(s.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return source{}, nil
	}
	if err != nil {
		return source{}, err
	}
	for _, name := range names {
		info, err := fsys.Stat(fsys.PathJoin(s.dir, name))
		if err != nil {
			return source{}, err
		}
		if !info.IsDir() {
			s.sizes[name] = info.Size()
			s.bytes += info.Size()
		}
	}
	return s, nil
}

// copyTo durably copies the index into a new directory. If the index cannot be read, the directory is left empty, and
// the index is rebuilt there.
func (m *mover) copyTo(s source, to vfs.FS, dir string) error {
	if err := m.Device.do(func() error { return vfs.MkdirAll(to, dir) }); err != nil {
		return err
	}
	c := copier{mover: m, from: s, to: to}
	for name := range s.sizes {
		err := c.copyFile(name, to.PathJoin(dir, name))
		if errors.Is(err, errUnreadable) && !errors.Is(err, errCanceled) {
			m.Log.Warn("index cannot be copied, rebuilding it from the log", "dir", s.dir, "reason", err)
			return m.Device.do(func() error { return errors.Join(to.RemoveAll(dir), vfs.MkdirAll(to, dir)) })
		}
		if err != nil {
			return err
		}
	}
	return m.Device.do(func() error { return vfs.SyncDir(to, dir) })
}

type copier struct {
	*mover
	from source
	to   vfs.FS
	done int64
}

func (c *copier) copyFile(name, path string) error {
	d, from, to := &c.Device, c.from, c.to
	in, err := call(d, func() (vfs.File, error) { return from.fs.Open(from.fs.PathJoin(from.dir, name)) })
	if err != nil {
		return fmt.Errorf("%w: %w", errUnreadable, err)
	}
	defer func() { _ = d.do(in.Close) }()
	out, err := call(d, func() (vfs.File, error) { return vfs.Create(to, path) })
	if err != nil {
		return err
	}
	buf := make([]byte, min(from.sizes[name], copyBlock))
	for left := from.sizes[name]; left > 0 && err == nil; left -= copyBlock {
		err = c.copyBlock(in, out, buf[:min(left, copyBlock)])
	}
	return errors.Join(err, d.do(out.Close))
}

func (c *copier) copyBlock(in, out vfs.File, block []byte) error {
	c.Progress(c.done, c.from.bytes)
	if _, err := call(&c.Device, func() (int, error) { return io.ReadFull(in, block) }); err != nil {
		return fmt.Errorf("%w: %w", errUnreadable, err)
	}
	c.done += int64(len(block))
	return c.Device.do(func() error {
		if _, err := out.Write(block); err != nil {
			return err
		}
		return out.Sync()
	})
}
