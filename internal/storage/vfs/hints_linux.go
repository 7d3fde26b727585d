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

// OverwritesInPlace reports whether f's file system is known to overwrite a block without changing any metadata. Any
// flush of the disk then makes a written page durable.
func OverwritesInPlace(f File) bool {
	_, ok := ext4OrXFS(f)
	return ok
}

// ext4OrXFS reports whether f is on ext4 or XFS, and returns the block size.
func ext4OrXFS(f File) (blockSize int64, ok bool) {
	defer beginOn(f, diskhealth.Read).end()
	var fs unix.Statfs_t
	if fd := f.Fd(); fd == pebblevfs.InvalidFd || unix.Fstatfs(int(fd), &fs) != nil {
		return 0, false
	}
	return int64(fs.Bsize), fs.Type == unix.EXT4_SUPER_MAGIC || fs.Type == unix.XFS_SUPER_MAGIC
}

// StartWriteback starts to write f's dirty pages to the disk. It is best effort, and makes nothing durable. It does not
// wait for the writes, so their errors are left for the next sync to report.
func StartWriteback(f File) {
	if fd := f.Fd(); fd != pebblevfs.InvalidFd {
		defer beginOn(f, diskhealth.Write).end()
		_ = unix.SyncFileRange(int(fd), 0, 0, unix.SYNC_FILE_RANGE_WRITE)
	}
}
