package vfs

import (
	"errors"
	"os"
	"slices"
	"sync"
	"syscall"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
)

// IsDeviceError reports whether err comes from a failing, lost or read-only device or file system. A full disk, a missing
// file and a lack of permissions or memory are not such errors.
func IsDeviceError(err error) bool {
	code, _ := errors.AsType[syscall.Errno](err)
	return slices.Contains(deviceErrors, code)
}

var deviceErrors = append([]syscall.Errno{
	syscall.EIO, syscall.EROFS, syscall.ENXIO, syscall.ENODEV, syscall.ESTALE, syscall.ENOTCONN, syscall.EBADMSG,
}, systemDeviceErrors...)

// pinnedFile is an open file of a [Pin].
type pinnedFile struct {
	File
	pin  *Pin
	name string

	// mu is read-locked during each call, so that a release waits for the running calls and fails the later calls.
	mu     sync.RWMutex
	closed bool
}

func (f *pinnedFile) do(op func() error) error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if f.closed {
		return &os.PathError{Op: "access", Path: f.name, Err: os.ErrClosed}
	}
	return f.pin.note(f.name, op())
}

func valueOf[T any](f *pinnedFile, op func() (T, error)) (v T, err error) {
	err = f.do(func() (err error) {
		v, err = op()
		return err
	})
	return v, err
}

// noteOn reports the error of a system call on the descriptor of f, which bypasses the methods of f. It returns err.
func noteOn(f File, err error) error {
	switch f := f.(type) {
	case *pinnedFile:
		return f.pin.note(f.name, err)
	case *observedFile:
		return noteOn(f.File, err)
	case *waitingFile:
		return noteOn(f.File, err)
	}
	return err
}

func (f *pinnedFile) Read(p []byte) (int, error) {
	return valueOf(f, func() (int, error) { return f.File.Read(p) })
}

func (f *pinnedFile) ReadAt(p []byte, off int64) (int, error) {
	return valueOf(f, func() (int, error) { return f.File.ReadAt(p, off) })
}

func (f *pinnedFile) Write(p []byte) (int, error) {
	return valueOf(f, func() (int, error) { return f.File.Write(p) })
}

func (f *pinnedFile) WriteAt(p []byte, off int64) (int, error) {
	return valueOf(f, func() (int, error) { return f.File.WriteAt(p, off) })
}

func (f *pinnedFile) Preallocate(off, n int64) error {
	return f.do(func() error { return f.File.Preallocate(off, n) })
}

func (f *pinnedFile) Stat() (pebblevfs.FileInfo, error) { return valueOf(f, f.File.Stat) }

func (f *pinnedFile) Sync() error { return f.do(f.File.Sync) }

func (f *pinnedFile) SyncData() error { return f.do(f.File.SyncData) }

func (f *pinnedFile) SyncTo(n int64) (bool, error) {
	return valueOf(f, func() (bool, error) { return f.File.SyncTo(n) })
}

// Close closes the file unless [Pin.Release] has closed it.
func (f *pinnedFile) Close() error {
	f.mu.Lock()
	wasClosed := f.closed
	f.closed = true
	f.mu.Unlock()
	if wasClosed {
		return nil
	}
	f.pin.mu.Lock()
	delete(f.pin.files, f)
	f.pin.mu.Unlock()
	return f.pin.note(f.name, f.File.Close())
}
