package vfs

import (
	"os"
	"unsafe"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/core/diskhealth"
)

// Cached reports whether the byte of a file at a position is in the page cache, or
// this is unknown. It does not read: even a read that must not wait has the disk fetch the
// page, and gets it if the disk is fast.
func Cached(f File, off int64) bool {
	fd := f.Fd()
	if fd == pebblevfs.InvalidFd {
		return true
	}
	defer beginOn(f, diskhealth.Read).end()
	page, err := unix.Mmap(int(fd), off-off%int64(os.Getpagesize()), 1, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return true
	}
	defer func() { _ = unix.Munmap(page) }() // fails only for what is not mapped
	var resident byte
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&page[0])), 1, uintptr(unsafe.Pointer(&resident)))
	return errno != 0 || resident&1 != 0
}

// DropCache drops a range of a file from the page cache, but for what is not yet
// written to the disk. It is a hint.
func DropCache(f File, off, n int64) {
	if fd := f.Fd(); fd != pebblevfs.InvalidFd {
		defer beginOn(f, diskhealth.Read).end()
		_ = unix.Fadvise(int(fd), off, n, unix.FADV_DONTNEED)
	}
}

// Truncate gives back what a file has behind its first n bytes. It is a hint.
func Truncate(f File, n int64) {
	if fd := f.Fd(); fd != pebblevfs.InvalidFd {
		defer beginOn(f, diskhealth.Write).end()
		_ = unix.Ftruncate(int(fd), n)
	}
}
