//go:build !race

package nowait

import (
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// supported is false under the race detector, which learns from ordinary calls what the kernel
// has written, and that a write precedes its read.
const supported = true

// maxParts is how many parts one call writes.
const maxParts = 16

func rawRead(fd uintptr, b []byte) (int, error) {
	armMonitor()
	return result(unix.RawSyscall(unix.SYS_READ, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b))))
}

func rawWrite(fd uintptr, parts [][]byte) (int, error) {
	armMonitor()
	var vectors [maxParts]unix.Iovec
	n := min(len(parts), maxParts)
	for i, part := range parts[:n] {
		vectors[i] = vector(part)
	}
	return result(unix.RawSyscall(unix.SYS_WRITEV, fd, uintptr(unsafe.Pointer(&vectors)), uintptr(n)))
}

func rawReadAt(fd uintptr, b []byte, off int64) (int, error) {
	armMonitor()
	v := vector(b)
	// The offset is passed in two halves. A 64-bit kernel takes all of it from the first.
	return result(unix.RawSyscall6(unix.SYS_PREADV2, fd, uintptr(unsafe.Pointer(&v)), 1, uintptr(off), uintptr(off>>32), unix.RWF_NOWAIT))
}

// cached reports whether the page cache has all of n bytes at an offset. It is false where the
// kernel does not tell: before Linux 6.5, and in some containers.
func cached(fd uintptr, off int64, n int) bool {
	span := unix.CachestatRange{Off: uint64(off), Len: uint64(n)}
	var stat unix.Cachestat_t
	_, _, errno := unix.RawSyscall6(unix.SYS_CACHESTAT, fd, uintptr(unsafe.Pointer(&span)), uintptr(unsafe.Pointer(&stat)), 0, 0, 0)
	page := uint64(os.Getpagesize())
	return errno == 0 && stat.Cache > (span.Off+span.Len-1)/page-span.Off/page
}

func vector(b []byte) unix.Iovec {
	v := unix.Iovec{Base: unsafe.SliceData(b)}
	v.SetLen(len(b))
	return v
}

func result(n, _ uintptr, errno unix.Errno) (int, error) {
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
