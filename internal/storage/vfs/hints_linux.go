package vfs

import (
	"os"
	"unsafe"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/core/diskhealth"
)

// Cached reports whether the byte at off is in the page cache. It returns true if that is
// unknown. It uses mincore because even a non-blocking read starts to fetch the page, and
// succeeds on a fast disk.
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
	defer func() { _ = unix.Munmap(page) }() // fails only if the memory is not mapped
	var resident byte
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&page[0])), 1, uintptr(unsafe.Pointer(&resident)))
	return errno != 0 || resident&1 != 0
}

// DropCache evicts the clean pages of a file range from the page cache. It is best effort.
func DropCache(f File, off, n int64) {
	if fd := f.Fd(); fd != pebblevfs.InvalidFd {
		defer beginOn(f, diskhealth.Read).end()
		_ = unix.Fadvise(int(fd), off, n, unix.FADV_DONTNEED)
	}
}

// Truncate shortens a file to n bytes. It is best effort.
func Truncate(f File, n int64) {
	if fd := f.Fd(); fd != pebblevfs.InvalidFd {
		defer beginOn(f, diskhealth.Write).end()
		_ = unix.Ftruncate(int(fd), n)
	}
}
