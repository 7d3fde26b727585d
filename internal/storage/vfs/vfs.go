package vfs

import (
	"errors"
	"io"
	"os"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci/internal/base/files"
)

// FS is a tree of files.
type FS = pebblevfs.FS

// File is an open file or directory. Write and Sync must not run concurrently. ReadAt may run
// concurrently with either.
type File = pebblevfs.File

// OpenOption changes how a file is opened.
type OpenOption = pebblevfs.OpenOption

// Op describes one file system operation to the inject function of [WithErrors].
type Op = errorfs.Op

// WithErrors returns fs with inject called before every operation. If inject returns
// an error, the operation fails with it and does not happen.
func WithErrors(fs FS, inject func(Op) error) FS {
	return errorfs.Wrap(fs, errorfs.InjectorFunc(inject))
}

// Create makes a new, empty file for writing and reading.
func Create(fs FS, name string) (File, error) {
	return fs.Create(name, pebblevfs.WriteCategoryUnspecified)
}

// CreatePrivate is [Create] for a file that only its owner may read.
func CreatePrivate(fs FS, name string) (File, error) {
	f, err := Create(fs, name)
	if err != nil || f.Fd() == pebblevfs.InvalidFd { // the file is in memory
		return f, err
	}
	if err := files.MakePrivate(name); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// WriteAll writes the parts in order, and may modify the slice. No part may be empty. On Linux
// it calls writev on the descriptor, bypassing any wrappers of f. The page cache then allocates
// long contiguous runs, which the disk writes faster than single pages.
func WriteAll(f File, parts [][]byte) error {
	for len(parts) > 0 {
		n, err := writeSome(f, parts)
		if err != nil {
			return err
		}
		if n == 0 {
			return io.ErrShortWrite
		}
		for len(parts) > 0 && n >= len(parts[0]) {
			n, parts = n-len(parts[0]), parts[1:]
		}
		if n > 0 {
			parts[0] = parts[0][n:]
		}
	}
	return nil
}

// ReadFile returns the content of a small file, up to limit bytes.
func ReadFile(fs FS, name string, limit int64) ([]byte, error) {
	f, err := fs.Open(name)
	if err != nil {
		return nil, err
	}
	b, err := files.Read(f, limit)
	return b, errors.Join(err, f.Close())
}

// WriteFile atomically and durably replaces a small file. After a crash, the file has either the
// old or the new content. Once WriteFile has returned nil, it has the new content.
func WriteFile(fs FS, name string, data []byte) error {
	return Replace(fs, name, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}

// Replace is like [WriteFile] but calls write to produce the content.
func Replace(fs FS, name string, write func(io.Writer) error) error {
	tmp := name + ".tmp"
	f, err := Create(fs, tmp)
	if err != nil {
		return err
	}
	if err = write(f); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		_ = fs.Remove(tmp)
		return err
	}
	if err := fs.Rename(tmp, name); err != nil {
		return err
	}
	return SyncDir(fs, fs.PathDir(name))
}

// MkdirAll makes a directory and its missing parents, durably.
func MkdirAll(fs FS, dir string) error {
	// After all directories exist, sync every directory that gained an entry.
	var gained []string
	for d := dir; ; d = fs.PathDir(d) {
		if _, err := fs.Stat(d); err == nil || d == fs.PathDir(d) {
			break
		}
		gained = append(gained, fs.PathDir(d))
	}
	if err := fs.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for _, d := range gained {
		if err := SyncDir(fs, d); err != nil {
			return err
		}
	}
	return nil
}

// SyncDir makes creations, renames and removals in a directory durable.
func SyncDir(fs FS, dir string) error {
	d, err := fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// Free is the space available on the disk of dir, in bytes. ok is false where the
// file system does not report it.
func Free(fs FS, dir string) (bytes uint64, ok bool) {
	u, err := fs.GetDiskUsage(dir)
	return u.AvailBytes, err == nil
}

// Cause strips the operation and the path from an error of package os.
func Cause(err error) error {
	if p, ok := errors.AsType[*os.PathError](err); ok {
		return p.Err
	}
	return err
}
