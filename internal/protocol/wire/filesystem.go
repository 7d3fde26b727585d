package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// ChangesObject reports whether storing the record changes what readers of its bucket see. The other
// writes make replicas converge or free unused chunks, so a file system's bucket accepts them from anyone.
func (s *Store) ChangesObject() bool {
	r := &s.Record
	return !s.Repair && !s.Inherited && !r.Confirms() && (r.Op != record.OpChunk || r.Length > 0)
}

// FileSystemError returns the error for an attempt to change the objects of a file system's bucket.
func FileSystemError(bucket string) error {
	bucket = foci.Clip(bucket)
	return &foci.Error{
		Kind: foci.Invalid, Err: foci.Cause(foci.ErrFileSystem),
		Msg: "bucket " + bucket + " holds a file system, and changing its objects directly would damage it",
		Fix: "use foci mount " + bucket + " DIR to change its files, or foci fs rm " + bucket + " to remove it",
	}
}

// ExportError returns the error for an attempt to use an export as a bucket of objects.
func ExportError(bucket string) error {
	return &foci.Error{
		Kind: foci.Invalid, Err: foci.Cause(foci.ErrFileSystem),
		Msg: "bucket " + foci.Clip(bucket) + " is a read-only export of a file system, and stores no objects",
		Fix: "read it through S3 or the console, or mount the file system; foci fs export lists and removes exports",
	}
}
