//go:build unix

package nowait

import "syscall"

// Read is [syscall.Read] for a descriptor that does not block.
func Read(fd uintptr, b []byte) (int, error) {
	if supported {
		return rawRead(fd, b)
	}
	return syscall.Read(int(fd), b)
}
