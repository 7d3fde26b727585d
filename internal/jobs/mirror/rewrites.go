package mirror

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/objmeta"
)

// New tags or a new ACL store an unversioned object again, under a new version. A copy of an earlier write may then still
// have the right content, and needs only the new attributes.

// rewrites describes the writes that have stored the present content of an unversioned object.
type rewrites struct {
	client.ChangeOutcome
	first foci.Version // first is the oldest such write. It is zero if the key has no unversioned content.
}

func (s *Source) rewritesOf(ctx context.Context, key string) (r rewrites, err error) {
	r.ChangeOutcome, err = s.Session.StatChange(ctx, s.Bucket, client.Change{Key: key})
	if err == nil && r.Exists && r.Version.Latest && !r.Version.DeleteMarker {
		r.first = objmeta.ContentWrite(&r.ChangeOutcome)
	}
	return r, err
}

// covers reports whether an earlier write of the object stored the present content.
func (r *rewrites) covers(write foci.Version) bool {
	return !r.first.IsZero() && !write.Less(r.first) && write.Less(r.Version.Cursor)
}

// lists reports whether the object's recent history names a write. A copy can also stem from a write that the source has
// lost in a restore.
func (r *rewrites) lists(write foci.Version) bool {
	return write == r.first || slices.Contains(r.Earlier, write)
}

// mayBeRewritten reports whether a version is unversioned content that may have been stored again.
func mayBeRewritten(v *client.ObjectVersion) bool {
	return isLive(v) && v.ID == client.NullVersion && objmeta.Decode(v.Meta).Written != 0
}
