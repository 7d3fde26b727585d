//go:build unix

package errno

import "syscall"

// Errors for use with errors.Is.
const (
	ConnectionRefused = syscall.ECONNREFUSED
	AddressInUse      = syscall.EADDRINUSE
	AddressNotLocal   = syscall.EADDRNOTAVAIL
	DiskFull          = syscall.ENOSPC
	QuotaExceeded     = syscall.EDQUOT
)
