package volume

import (
	"context"
	"errors"
	"fmt"
	"syscall"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mount"
)

// The errors of this package, besides the values of [mount.Errno]. Test for them with [errors.Is].
var (
	ErrInterrupted   = errors.New("the operation was interrupted")
	ErrClosed        = errors.New("the file system is closed")
	ErrExists        = errors.New("the file system already exists")
	ErrNotFileSystem = errors.New("the bucket does not hold a file system")
	ErrNotFormatted  = errors.New("the file system's creation or removal was interrupted")
)

var errClientClosed = fmt.Errorf("%w, because its client was closed", ErrClosed)

// errnos translates the machine's error numbers, which are those of Linux.
var errnos = map[mount.Errno]syscall.Errno{
	mount.E2BIG: syscall.E2BIG, mount.EACCES: syscall.EACCES, mount.EAGAIN: syscall.EAGAIN,
	mount.EBADF: syscall.EBADF, mount.EDQUOT: syscall.EDQUOT, mount.EEXIST: syscall.EEXIST,
	mount.EFBIG: syscall.EFBIG, mount.EINVAL: syscall.EINVAL, mount.EIO: syscall.EIO,
	mount.EISDIR: syscall.EISDIR, mount.EMLINK: syscall.EMLINK, mount.ENAMETOOLONG: syscall.ENAMETOOLONG,
	mount.ENODATA: syscall.ENODATA, mount.ENOENT: syscall.ENOENT, mount.ENOLCK: syscall.ENOLCK,
	mount.ENOSPC: syscall.ENOSPC, mount.ENOTDIR: syscall.ENOTDIR, mount.ENOTEMPTY: syscall.ENOTEMPTY,
	mount.ENXIO: syscall.ENXIO, mount.EOPNOTSUPP: syscall.EOPNOTSUPP, mount.EPERM: syscall.EPERM,
	mount.ERANGE: syscall.ERANGE, mount.EROFS: syscall.EROFS, mount.ESTALE: syscall.ESTALE,
}

// Errno returns the platform's error number for an error of this package. It returns 0 for nil,
// EINTR for an interruption, and EIO for an error without a better number. A [syscall.Errno] is
// returned unchanged.
func Errno(err error) syscall.Errno {
	if err == nil {
		return 0
	}
	if n, ok := errors.AsType[mount.Errno](err); ok {
		if errno, known := errnos[n]; known {
			return errno
		}
		return syscall.EIO
	}
	// Do not unwrap the error, because a wrapped errno comes from a socket.
	if errno, ok := err.(syscall.Errno); ok {
		return errno
	}
	switch {
	case isInterruption(err):
		return syscall.EINTR
	case foci.KindOf(err) == foci.Denied:
		return syscall.EACCES
	}
	return syscall.EIO
}

func isInterruption(err error) bool {
	return errors.Is(err, ErrInterrupted) || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
}
