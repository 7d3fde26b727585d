package layout

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
)

// CheckMinSize returns an error unless a bucket with the given placement can have a minimum size for erasure coding. A size of
// zero stands for no request, and is always valid.
func (l *Layout) CheckMinSize(bucket string, size int64, p Placement, isFileSystem bool) error {
	switch where := RegroupSubject(bucket); {
	case size == 0:
		return nil
	case !p.IsCoded():
		return refuse(foci.Invalid, where, "a minimum size applies only to a bucket with an erasure code", "give a code too", "--erasure 4+2")
	case isFileSystem:
		return refuse(foci.Invalid, where, "a file system keeps the default minimum size, because it rewrites its small records all the time", "omit the minimum size")
	}
	return erasure.CheckMinSize(size)
}

// checkMinSizes validates the present and the pending minimum size of a bucket.
func (v *validator) checkMinSizes(name string, b *Bucket) error {
	if c := b.Creating; c != nil {
		if err := v.CheckMinSize(name, int64(c.ErasureMinSize), Placement{Code: c.Erasure}, c.FileSystem); err != nil {
			return err
		}
	}
	if e := b.Erasure; e != nil {
		return v.CheckMinSize(name, int64(e.MinSize), Placement{Code: e.Code}, false)
	}
	return nil
}
