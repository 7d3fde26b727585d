package files

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// FS is a file system with native path names. Its methods may be called
// concurrently for different files.
type FS interface {
	Open(name string) (fs.File, error)
	Stat(name string) (fs.FileInfo, error)
	// WriteFile replaces a file atomically. After a crash the file has either the
	// old or the new content. Once WriteFile returns nil, the new content is
	// durable.
	WriteFile(name string, data []byte) error
	// WriteSecret is like WriteFile, but only the owner can read the file. If name
	// is a symbolic link, the link's target is replaced.
	WriteSecret(name string, data []byte) error
	// CheckReplaceable fails if WriteSecret could not create its temporary file, as in a read-only folder.
	CheckReplaceable(name string) error
}

// OS returns the operating system's file system.
func OS() FS { return system{} }

type system struct{}

func (system) Open(name string) (fs.File, error)     { return os.Open(name) }
func (system) Stat(name string) (fs.FileInfo, error) { return os.Stat(name) }

func (system) WriteFile(name string, data []byte) error {
	return replace(name, data, func() (*os.File, error) {
		return os.OpenFile(name+".tmp", os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o666)
	}, "")
}

func (system) WriteSecret(name string, data []byte) error {
	return WriteSecretLike(name, "", data)
}

// WriteSecretLike writes a secret file atomically and durably. The file gets the owner and the permissions of the file model,
// if that exists, so that a node can still read a file that root has changed.
func WriteSecretLike(name, model string, data []byte) error {
	name = resolved(name)
	return replace(name, data, func() (*os.File, error) { return privateTempFor(name) }, model)
}

func (system) CheckReplaceable(name string) error {
	f, err := privateTempFor(resolved(name))
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

// resolved follows the symbolic links in the name of a file, if the file exists.
func resolved(name string) string {
	if target, err := filepath.EvalSymlinks(name); err == nil {
		return target
	}
	return name
}

func privateTempFor(name string) (*os.File, error) {
	return CreatePrivateTemp(filepath.Dir(name), filepath.Base(name)+".*.tmp")
}

// replace writes a temporary file and renames it to name. The argument model is as in [WriteSecretLike], and may be empty.
func replace(name string, data []byte, create func() (*os.File, error), model string) error {
	f, err := create()
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if old, statErr := os.Stat(model); err == nil && statErr == nil {
		err = copyOwner(f, old)
	}
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		_ = os.Remove(f.Name()) // best-effort cleanup
		return err
	}
	return SyncDir(filepath.Dir(name))
}

// ErrTooLong reports that a file exceeds its size limit.
var ErrTooLong = errors.New("file exceeds the size limit")

// ReadFile reads a file. It returns [ErrTooLong] if the file is larger than limit bytes.
func ReadFile(fsys FS, name string, limit int64) ([]byte, error) {
	f, err := fsys.Open(name)
	if err != nil {
		return nil, err
	}
	b, err := Read(f, limit)
	return b, errors.Join(err, f.Close())
}

// Read reads all of f. It returns [ErrTooLong] if f has more than limit bytes.
func Read(f io.Reader, limit int64) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err == nil && int64(len(b)) > limit {
		err = ErrTooLong
	}
	return b, err
}
