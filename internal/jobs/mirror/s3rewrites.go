package mirror

import (
	"context"
	"slices"

	"github.com/foci-store/foci/internal/core/mirrorplan"
	"github.com/foci-store/foci/internal/s3/objmeta"
)

// matchRewritten looks for a copy that has the content of a rewritten object. S3 cannot change a stamp, so matchRewritten
// changes the stamp in memory, and the plan then pairs that copy with the object.
func (k *s3Key) matchRewritten(ctx context.Context) error {
	last := len(k.Source) - 1
	if last < 0 || !k.details[last].rewritten {
		return nil
	}
	v := &k.Source[last]
	i := k.newestOwnCopy()
	if i < 0 || !k.Copies[i].Stamp.Version.Less(v.ID) {
		return nil
	}
	stamp := *k.Copies[i].Stamp // The cache shares the original.
	r, err := k.src.rewritesOf(ctx, k.work.Key)
	if err != nil || !r.covers(stamp.Version) {
		return sourceFailed(err)
	}
	// The sum covers the headers that S3 cannot change in place, and the origin covers the ETag.
	info := objmeta.VersionInfo(k.src.Bucket, &r.Version)
	info.Written = stamp.Version
	earlier, _, a := k.versionOf(&info, stamp.Version)
	want := k.StampFor(&earlier, stamp.High)
	hasHash := a.MD5 != nil || a.Joined != ""
	if want.Sum == stamp.Sum && want.Origin == stamp.Origin && (hasHash || r.lists(stamp.Version)) {
		stamp.Version, stamp.Sum = v.ID, v.Sum
		k.Copies[i].Stamp, k.retagged = &stamp, true
	}
	return nil
}

// newestOwnCopy returns the index of the newest copy that this mirror wrote, or -1.
func (k *s3Key) newestOwnCopy() int {
	for i := range slices.Backward(k.Copies) {
		if k.Owns(&k.Copies[i]) {
			return i
		}
	}
	return -1
}

// mayHaveNewTags reports whether the tags of a pair's version may have changed although the work does not list the version
// as updated. The feed cannot always tell new tags from a new version.
func (k *s3Key) mayHaveNewTags(p mirrorplan.Pair) bool {
	return k.work.Full || k.retagged || slices.Contains(k.work.Added, k.Source[p.Source].ID)
}
