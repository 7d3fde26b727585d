package beacon

import "syscall"

// reuseAddress lets several sockets bind the same port.
func reuseAddress(fd uintptr) error {
	return syscall.SetsockoptInt(syscall.Handle(fd), syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1)
}
