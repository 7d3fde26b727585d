package errno

import "golang.org/x/sys/windows"

// Errors for use with errors.Is.
const (
	ConnectionRefused = windows.WSAECONNREFUSED
	AddressInUse      = windows.WSAEADDRINUSE
	AddressNotLocal   = windows.WSAEADDRNOTAVAIL
	DiskFull          = windows.ERROR_DISK_FULL
	QuotaExceeded     = windows.ERROR_DISK_QUOTA_EXCEEDED
)
