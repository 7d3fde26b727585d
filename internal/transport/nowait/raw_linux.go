//go:build !race

package nowait

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// supported reports whether raw calls are used. It is false under the race
// detector, which relies on ordinary calls to see the kernel's memory writes
// and the ordering of a write before its read.
const supported = true

// maxParts is the maximum number of buffers that one system call writes.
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
