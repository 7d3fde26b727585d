package mount

import (
	"errors"
	"fmt"
)

// ErrWait reports that a call cannot complete yet. Repeat it with the same arguments after the next [Machine.Run].
var ErrWait = errors.New("the call must wait for the object store")

// Errno is a POSIX error, with its number on Linux.
type Errno uint16

// The errors that calls return.
const (
	EPERM        Errno = 1
	ENOENT       Errno = 2
	EIO          Errno = 5
	ENXIO        Errno = 6
	E2BIG        Errno = 7
	EBADF        Errno = 9
	EAGAIN       Errno = 11
	EACCES       Errno = 13
	EEXIST       Errno = 17
	ENOTDIR      Errno = 20
	EISDIR       Errno = 21
	EINVAL       Errno = 22
	EFBIG        Errno = 27
	ENOSPC       Errno = 28
	EROFS        Errno = 30
	EMLINK       Errno = 31
	ERANGE       Errno = 34
	ENAMETOOLONG Errno = 36
	ENOLCK       Errno = 37
	ENOTEMPTY    Errno = 39
	ENODATA      Errno = 61
	EOPNOTSUPP   Errno = 95
	ESTALE       Errno = 116
	EDQUOT       Errno = 122
)

var errnoTexts = map[Errno]string{
	EPERM: "operation not permitted", ENOENT: "no such file or directory", EIO: "input/output error",
	ENXIO: "no such device or address", E2BIG: "argument list too long", EBADF: "bad file descriptor",
	EAGAIN: "resource temporarily unavailable", EACCES: "permission denied", EEXIST: "file exists",
	ENOTDIR: "not a directory", EISDIR: "is a directory", EINVAL: "invalid argument", EFBIG: "file too large",
	ENOSPC: "no space left on device", EROFS: "read-only file system", EMLINK: "too many links",
	ERANGE: "numerical result out of range", ENAMETOOLONG: "file name too long", ENOLCK: "no locks available",
	ENOTEMPTY: "directory not empty", ENODATA: "no data available", EOPNOTSUPP: "operation not supported",
	ESTALE: "stale file handle", EDQUOT: "disk quota exceeded",
}

func (e Errno) Error() string {
	if text, ok := errnoTexts[e]; ok {
		return text
	}
	return fmt.Sprintf("errno %d", uint16(e))
}

// asError returns nil for the zero Errno.
func (e Errno) asError() error {
	if e == 0 {
		return nil
	}
	return e
}
