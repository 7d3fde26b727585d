package mirror

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/url"
	"slices"

	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/core/mirrorplan"
)

// A destination that was rolled back, or that has lost some copies, looks exactly like a destination whose clients have
// deleted those copies. Older tags and weaker locks at the destination are ambiguous too: they can also mean that the
// source's change never reached the destination. No comparison can tell these cases apart, so a failback discards
// nothing in the source on its own:
//
//  1. A run reports each such change as [Review], with an ID.
//  2. The administrator confirms the IDs of the changes that clients have made.
//  3. A later run applies those changes.
//
// An ID depends on the source's state, so a confirmation never discards something that the administrator has not seen.

// discard is a change that would destroy or expose something in the source.
type discard struct {
	version *mirrorplan.Local
	// The what field describes the difference, and the state field holds anything else that the confirmation must
	// cover.
	what, state string
	// isMeta reports that the change replaces only tags or metadata.
	isMeta bool
}

// allows reports whether a change may be applied. If it may not, allows reports the change.
func (r *returning) allows(d discard) bool {
	version := d.version.ID.String()
	f := Finding{Key: r.name.Key, Detail: d.what}
	if r.versioned {
		f.Version = version
	}
	if !r.options.Delete {
		f.Kind, f.Detail, f.keepsMeta = Retained, d.what+"; add --delete to follow", d.isMeta
		r.report(f)
		return false
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %s %d %q %q", r.name.Bucket, r.name.Key, version, d.version.Written, d.what, d.state))
	id := fmt.Sprintf("%x", sum[:FindingIDLength/2])
	if r.options.Confirmed != nil && r.options.Confirmed(id) {
		return true
	}
	f.Kind, f.ID = Review, id
	r.report(f)
	return false
}

// FindingIDLength is the number of hex digits in [Finding.ID].
const FindingIDLength = 20

// allowsMeta reports whether a version may get the metadata of its copy. Additional tags need no confirmation. A
// client's later change at the destination needs no confirmation either, provided that the destination is a Foci
// cluster and at least one of the two buckets is unversioned.
func (r *returning) allowsMeta(ctx context.Context, p mirrorplan.Pair, change func([]byte) ([]byte, error)) (bool, error) {
	v, c := &r.Source[p.Source], &r.Copies[p.Copy]
	if r.Exact && !r.versioned && !c.Own && c.Written > v.Written { // The write time shows that the destination's change is newer.
		return true, nil
	}
	stored, err := statVersion(ctx, r.src.Session, r.name, v.ID)
	if err != nil {
		return false, err
	}
	if stored == nil {
		return false, errMoved
	}
	meta, err := change(stored.Meta)
	if err != nil {
		return false, err
	}
	if onlyAddsTags(stored.Meta, meta) {
		return true, nil
	}
	const what = "the destination lacks tags or metadata that this cluster has"
	return r.allows(discard{version: v, what: what, state: string(stored.Meta), isMeta: true}), nil
}

// onlyAddsTags reports whether the next metadata keeps everything that users have stored in the old metadata.
func onlyAddsTags(old, next []byte) bool {
	if len(old) == 0 {
		return true
	}
	from, to := attributesOf(old), objmeta.Decode(next)
	if from == nil || headerSum(from) != headerSum(to) {
		return false
	}
	had, err := url.ParseQuery(from.Tags)
	has, _ := url.ParseQuery(to.Tags) // A malformed tag counts as missing.
	for name, values := range had {
		if !slices.Equal(has[name], values) {
			return false
		}
	}
	return err == nil
}
