package layout

import (
	"strconv"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// fileSystemRetention is the retention of a file system's bucket. A file system rewrites its metadata
// all the time, and delays the removal of content itself, so history would only use up space.
var fileSystemRetention = compaction.Retention{}

// CreateFileSystem is like [Layout.CreateBucket], and marks the new bucket as a file system. It also
// raises the level to [feature.ObjectModel]. The caller must have checked that all nodes support that level,
// and that the bucket has no objects.
//
// Every request with an older epoch becomes stale, so that all clients learn of the mark.
func (l *Layout) CreateFileSystem(name string, groups []foci.Group) (*Layout, error) {
	next, err := l.CreateBucket(name, groups, nil)
	if err != nil {
		return nil, err
	}
	b := next.Buckets[name]
	if b.Creating != nil {
		b.Creating.FileSystem = true
	} else {
		b.FileSystem = true
		next.switchWholeRing()
	}
	if len(next.Buckets) > MaxBuckets-2 { // Reduced needs two entries
		return nil, refuse(foci.TooLarge, "bucket "+name, "the layout has "+strconv.Itoa(len(l.Buckets))+" buckets including removed ones, which is the limit", "remove buckets that are no longer needed")
	}
	next.Buckets[name] = b
	next.raise(feature.ObjectModel)
	return next.validated()
}

// HasFileSystems reports whether a bucket holds a file system, or is being created for one.
func (l *Layout) HasFileSystems() bool {
	for _, b := range l.Buckets {
		if b.FileSystem || b.Creating != nil && b.Creating.FileSystem {
			return true
		}
	}
	return false
}

// CheckRemoval validates a request to remove a bucket. The request must state correctly whether the bucket
// holds a file system. Any request may cancel a creation.
func (l *Layout) CheckRemoval(name string, fileSystem bool) error {
	switch b, known := l.Buckets[name]; {
	case b.FileSystem == fileSystem || b.Creating != nil:
		return nil
	case b.FileSystem:
		return wire.FileSystemError(name)
	case !known || b.Removed:
		return refuse(foci.NotFound, "file system "+foci.Clip(name), "there is no such file system", "foci fs ls lists the file systems")
	}
	return refuse(foci.Invalid, "bucket "+foci.Clip(name), "the bucket does not hold a file system", "remove it with foci bucket rm")
}

// ErrFileSystemVersioning returns the error for an attempt to give a file system's bucket a versioning state.
func ErrFileSystemVersioning(name string) error {
	return &foci.Error{
		Kind: foci.Invalid, Where: "bucket " + foci.Clip(name), Err: foci.Cause(foci.ErrFileSystem),
		Msg: "the bucket holds a file system, whose objects cannot have versions", Fix: "use foci backup to keep earlier states, and foci mount to reach the files",
	}
}

// DefaultFileSystemFormat returns the format of a new file system in a bucket. A cluster that an older release has
// created may still have hosts that can mount only format 1.
func (l *Layout) DefaultFileSystemFormat(bucket string) int {
	if l.Initial >= feature.Recovery || l.Buckets[bucket].FileSystemFormat != 0 {
		return fsformat.Format2
	}
	return fsformat.Format1
}
