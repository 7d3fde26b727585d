package focifs

import (
	"io/fs"
	"os"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

const (
	accessFlags = os.O_RDONLY | os.O_WRONLY | os.O_RDWR
	knownFlags  = accessFlags | os.O_APPEND | os.O_CREATE | os.O_EXCL | os.O_SYNC | os.O_TRUNC
)

// Create creates or truncates a file, and opens it for reading and writing. A new file has the mode 0o644.
func (f *FS) Create(name string) (*File, error) {
	return f.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
}

// OpenFile opens a file as [os.OpenFile] does. It supports the flags that package os defines, and
// refuses any other flag with EINVAL. O_APPEND and O_EXCL are atomic across mounts. Opening a FIFO,
// socket or device node fails with ENXIO.
func (f *FS) OpenFile(name string, flag int, perm fs.FileMode) (*File, error) {
	file := &File{f, &openFile{name: name, flag: flag, lockOwner: f.lockOwners.Add(1)}}
	switch access := flag & accessFlags; {
	case flag&^knownFlags != 0, access == accessFlags, access == os.O_RDONLY && flag&os.O_TRUNC != 0:
		return nil, pathError("open", name, mount.EINVAL)
	}
	created, err := file.open(perm)
	if err != nil {
		return nil, pathError("open", name, err)
	}
	file.reader = f.volume.NewReader(file.handle)
	if flag&os.O_TRUNC != 0 && !created {
		if err := file.truncate(0); err != nil {
			_ = file.Close() // Nothing was written.
			return nil, pathError("open", name, err)
		}
	}
	return file, nil
}

// open opens or creates the file's handle.
func (f *File) open(perm fs.FileMode) (created bool, err error) {
	w := walk{path: f.name}
	switch f.flag & (os.O_CREATE | os.O_EXCL) {
	case os.O_CREATE | os.O_EXCL:
		w.mode = parentOnly
	case os.O_CREATE:
		w.mode = followOrAbsent
	}
	create := func(c *mount.Call) (err error) {
		if w.attr.Ino != 0 {
			return mount.EEXIST
		}
		f.handle, f.opened, err = c.CreateFile(w.dir, w.name, f.fs.newNode(fsformat.ModeRegular, perm))
		return err
	}
	if f.flag&os.O_CREATE != 0 && !f.fs.volume.ReadOnly() {
		if err := f.fs.resolve(currentNames, create, &w); err != mount.EEXIST {
			return true, err
		}
	}
	want := current // Leases on directory entry names need file system format 2.
	if f.fs.volume.Superblock().Format2 {
		want = currentNames
	}
	err = f.fs.resolve(want, func(c *mount.Call) (err error) {
		switch created = w.attr.Ino == 0; {
		case created:
			if err = create(c); err == mount.EEXIST && w.mode != parentOnly { // Another caller was faster, so resolve the path again.
				return mount.ESTALE
			}
		case w.mode == parentOnly:
			err = mount.EEXIST
		case w.attr.Ino.IsDir() && (f.writable() || f.flag&os.O_CREATE != 0):
			err = mount.EISDIR
		case !w.attr.Ino.IsDir() && w.attr.Mode&fsformat.ModeType != fsformat.ModeRegular:
			err = mount.ENXIO
		case f.writable() && f.fs.volume.ReadOnly():
			err = mount.EROFS
		default:
			f.handle, f.opened, err = c.Open(w.attr.Ino, nil)
		}
		return err
	}, &w)
	return created, err
}
