package mirror

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
)

// Changing the tags or the ACL of an unversioned object stores the object again, under a new version. A copy of an
// earlier write may then still have the right content, and needs only the new attributes. A mirror keeps such a copy in
// three steps:
//
//  1. The object's metadata must claim that the content is not new; see [objmeta.ContentWrite].
//  2. The content must equal the copy's content. Any client can write that metadata, so the claim alone proves nothing.
//  3. Once the copy has the new attributes, the ledger records the match, so that later comparisons read no content.

// rewrites describes the writes that claim to have stored the present content of an unversioned object.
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

// covers reports whether an earlier write of the object may have stored the present content.
func (r *rewrites) covers(write foci.Version) bool {
	return !r.first.IsZero() && !write.Less(r.first) && write.Less(r.Version.Cursor)
}

// mayBeRewritten reports whether a version is unversioned content that may have been stored again.
func mayBeRewritten(v *client.ObjectVersion) bool {
	return isLive(v) && v.ID == client.NullVersion && objmeta.Decode(v.Meta).Written != 0
}
