package vfs

import (
	"errors"
	"sync/atomic"
	"syscall"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
)

// Faults is a file system that remembers the first error that its device has caused in opening, reading, writing or
// syncing a file.
type Faults struct {
	FS
	first atomic.Pointer[error]
}

// NoteFaults wraps fs.
func NoteFaults(fs FS) *Faults { return &Faults{FS: fs} }

// First returns the first error, or nil.
func (fs *Faults) First() error {
	if err := fs.first.Load(); err != nil {
		return *err
	}
	return nil
}

func (fs *Faults) note(err error) error {
	if err == nil {
		return nil
	}
	switch code, _ := errors.AsType[syscall.Errno](err); code {
	case 0, syscall.ENOENT, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM: // These errors say nothing about the device.
	default:
		fs.first.CompareAndSwap(nil, new(err))
	}
	return err
}

func (fs *Faults) wrap(f File, err error) (File, error) {
	if err != nil {
		return nil, fs.note(err)
	}
	return &faultsFile{f, fs}, nil
}

// Create implements [FS].
func (fs *Faults) Create(name string, c pebblevfs.DiskWriteCategory) (File, error) {
	return fs.wrap(fs.FS.Create(name, c))
}

// Open implements [FS].
func (fs *Faults) Open(name string, o ...OpenOption) (File, error) {
	return fs.wrap(fs.FS.Open(name, o...))
}

// Unwrap implements [FS].
func (fs *Faults) Unwrap() FS { return fs.FS }

type faultsFile struct {
	File
	fs *Faults
}

func (f *faultsFile) Read(p []byte) (int, error) {
	n, err := f.File.Read(p)
	return n, f.fs.note(err)
}

func (f *faultsFile) ReadAt(p []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(p, at)
	return n, f.fs.note(err)
}

func (f *faultsFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	return n, f.fs.note(err)
}

func (f *faultsFile) Sync() error { return f.fs.note(f.File.Sync()) }

func (f *faultsFile) SyncData() error { return f.fs.note(f.File.SyncData()) }
