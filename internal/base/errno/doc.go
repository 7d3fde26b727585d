// Package errno names the system errors that have different codes on Unix and Windows.
// On Windows, constants such as syscall.ECONNREFUSED exist, but no system call returns them.
//
// It owns no state, starts no goroutine and takes no lock.
package errno
