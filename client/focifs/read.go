package focifs

import (
	"io"
	"io/fs"
	"math"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/foci-store/foci/internal/core/mount"
)

// Open opens a file or directory for reading. The result is a [*File].
func (f *FS) Open(name string) (fs.File, error) {
	file, err := f.open(name)
	if err != nil {
		return nil, err
	}
	return file, nil
}

func (f *FS) open(name string) (*File, error) {
	if !fs.ValidPath(name) {
		return nil, pathError("open", name, fs.ErrInvalid)
	}
	return f.OpenFile(name, os.O_RDONLY, 0)
}

// Stat describes a file. It follows symbolic links.
func (f *FS) Stat(name string) (fs.FileInfo, error) { return f.stat("stat", name, follow) }

// Lstat describes a file, or a symbolic link itself.
func (f *FS) Lstat(name string) (fs.FileInfo, error) { return f.stat("lstat", name, noFollow) }

func (f *FS) stat(op, name string, mode walkMode) (fs.FileInfo, error) {
	if !fs.ValidPath(name) {
		return nil, pathError(op, name, fs.ErrInvalid)
	}
	w := walk{path: name, mode: mode}
	if err := f.resolve(cached, func(*mount.Call) error { return nil }, &w); err != nil {
		return nil, pathError(op, name, err)
	}
	return &fileInfo{path.Base(name), w.attr}, nil
}

// ReadLink returns the target of a symbolic link. It implements [fs.ReadLinkFS].
func (f *FS) ReadLink(name string) (string, error) {
	if !fs.ValidPath(name) {
		return "", pathError("readlink", name, fs.ErrInvalid)
	}
	return f.Readlink(name)
}

// Readlink is like [FS.ReadLink], but also accepts a name that is not UTF-8.
func (f *FS) Readlink(name string) (target string, err error) {
	w := walk{path: name, mode: noFollow}
	err = f.resolve(cached, func(c *mount.Call) (err error) {
		if !isSymlink(&w.attr) {
			return mount.EINVAL
		}
		target, err = c.Readlink(w.attr.Ino)
		return err
	}, &w)
	return target, pathError("readlink", name, err)
}

// ReadDir returns all entries of a directory, sorted by name. To read a large directory in bounded
// memory, use [File.ReadDir].
func (f *FS) ReadDir(name string) ([]fs.DirEntry, error) {
	dir, err := f.open(name)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	entries, err := dir.ReadDir(-1)
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return entries, err
}

// maxReadFile is the largest file that ReadFile tries to hold in memory. A sparse file can be far
// larger than any memory, and a failed allocation would end the program.
const maxReadFile = min(16<<30, math.MaxInt-1)

// ReadFile returns the content of a file. It fails with EFBIG if the file has more than 16 GiB.
func (f *FS) ReadFile(name string) ([]byte, error) {
	file, err := f.open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if file.opened.Size > maxReadFile {
		return nil, pathError("read", name, syscall.EFBIG)
	}
	data := make([]byte, 0, file.opened.Size+1) // The extra byte lets the same read detect the end of the file.
	for {
		n, err := file.ReadAt(data[len(data):cap(data)], int64(len(data)))
		if data = data[:len(data)+n]; err == io.EOF {
			return data, nil
		} else if err != nil {
			return data, err
		}
		data = slices.Grow(data, 1)
	}
}
