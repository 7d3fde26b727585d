package layout

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/feature"
)

// MinSizeAction names the setting in the error for a cluster below [feature.Autonomy].
const MinSizeAction = "a minimum size for erasure coding"

// CheckMinSize returns an error unless a bucket with the given placement can have a minimum size for erasure coding. A size of
// zero stands for no request, and is always valid.
func (s *StoredLevel) CheckMinSize(bucket string, size int64, p Placement, isFileSystem bool) error {
	switch where := RegroupSubject(bucket); {
	case size == 0:
		return nil
	case !s.Allows(feature.Autonomy):
		return feature.Autonomy.Refuse(MinSizeAction)
	case !p.IsCoded():
		return refuse(foci.Invalid, where, "a minimum size applies only to a bucket with an erasure code", "give a code too, such as --erasure 4+2")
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

// clearMinSize hides the minimum size from older clients. They need not know it, because a node decodes the shards of an
// object for every client.
func (b *Bucket) clearMinSize() {
	if b.Creating != nil {
		b.Creating.ErasureMinSize = 0
	}
	if b.Erasure != nil {
		e := *b.Erasure
		e.MinSize = 0
		b.Erasure = &e
	}
}
