// Package fsexport presents a directory of a file system as a read-only bucket. The S3 gateway and the console use it.
//
// A [Pool] opens file systems on demand. [Pool.Stat] finds a file by its key, [File.Range] reads the file, and
// [Pool.List] lists keys in order. The pool's volumes are read-only, so they have no session and take no leases. They
// are also limited (see [volume.Options]), because the pool runs inside nodes and anyone who can write to the file
// system can store malicious objects.
//
// Each call sees all changes that were committed to a journal before the call began.
//
// # Keys
//
// A key is the path of a regular file below the export's directory. The export's user must be allowed to read the file.
// A path has no key if it is not a valid key of a bucket, or if one of its elements is .snapshots or a symbolic link.
// Following links would let the writers of one directory publish the files of another directory, bypassing a policy
// that protects that directory's prefix. Every call resolves the path of the export's directory again. The user has no
// supplementary groups, and the user 0 may read everything.
//
// # Errors
//
// The errors are of type [foci.Error]. NotFound means that no file has the key, and Denied means that the user lacks a
// permission. [ErrChanged] and [ErrUnavailable] are the other errors that callers should expect.
//
// # Goroutines and locks
//
// A [Reader] runs one goroutine for each stripe that it reads ahead. Reads of fragmented stripes and of large directories
// start a few goroutines and wait for them. A timer closes idle file systems. The pool and its cache of directories each
// have a mutex, which is never held during I/O or while another lock is taken.
package fsexport

import (
	"errors"

	"github.com/foci-store/foci"
)

var (
	// ErrChanged is the cause of an error of kind Gone. The file was changed or deleted after [Pool.Stat] had found it.
	ErrChanged = errors.New("the file changed during the read")
	// ErrUnavailable is the cause of an error of kind NotReady. The export's file system or directory does not exist, or
	// exceeds a limit. An export in that state must not look empty, or a synchronizing client would delete its copies.
	ErrUnavailable = errors.New("the export is unavailable")
)

var (
	errNoFile  = foci.Errorf(foci.NotFound, "the export has no file with this key")
	errDenied  = foci.Errorf(foci.Denied, "the file permissions deny access to the user of the export")
	errChanged = &foci.Error{Kind: foci.Gone, Msg: ErrChanged.Error(), Fix: "read the file again", Err: foci.Cause(ErrChanged)}
)

func unavailable(why, fix string) error {
	return &foci.Error{Kind: foci.NotReady, Msg: why, Fix: fix, Err: foci.Cause(ErrUnavailable)}
}
