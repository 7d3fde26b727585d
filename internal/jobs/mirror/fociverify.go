package mirror

import (
	"context"
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// maxDifferences limits the findings for one key.
const maxDifferences = 1000

// fociVerifier compares one key.
type fociVerifier struct {
	*fociKey
	content bool
	found   []Difference
}

// Verify implements [Target].
func (t *fociTarget) Verify(ctx context.Context, key string, content bool) (found []Difference, err error) {
	for range fociAttempts {
		v := &fociVerifier{fociKey: t.key(key), content: content}
		if t.isVersioned() {
			err = v.versions(ctx)
		} else {
			err = v.object(ctx)
		}
		if found = v.found; !errors.Is(err, errMoved) {
			return found, markRefusal(err)
		}
	}
	return append(found, Difference{Key: key, Kind: Differs, Detail: "the key kept changing during the comparison"}), nil
}

func (v *fociVerifier) add(kind DifferenceKind, version *client.ObjectVersion, detail string) {
	// Missing and Differs get a higher limit, so that the limit cannot hide that the mirror is incomplete.
	if len(v.found) < maxDifferences || (kind == Missing || kind == Differs) && len(v.found) < 2*maxDifferences {
		v.found = append(v.found, Difference{Key: v.to.Key, Kind: kind, Version: string(version.ID), Detail: detail})
	}
}

// lacks reports content that the destination does not have.
func (v *fociVerifier) lacks(ctx context.Context, kind DifferenceKind, src *client.ObjectVersion, detail string) error {
	exact, err := statVersion(ctx, v.src.Session, v.from, v.alias.sourceID(src.Cursor)) // A listing does not show encrypted appends.
	if err != nil || exact == nil {
		return err
	}
	switch _, err := v.encryptionFor(ctx, exact.Encryption); {
	case v.skips(err):
		kind, detail = Skipped, "the destination has no master key"
	case errors.Is(err, errNoKey):
		detail = "the version is encrypted, and the destination has no master key"
	case err != nil:
		return err
	}
	v.add(kind, src, detail)
	return nil
}

// extra reports a version that only the destination has.
func (v *fociVerifier) extra(ctx context.Context, dst *client.ObjectVersion) error {
	switch own, _, err := v.owner(ctx, dst); {
	case err != nil:
		return err
	case own == nil:
		v.add(Foreign, dst, "")
	case !own.Substitute:
		v.add(Kept, dst, "")
	}
	return nil
}

func (v *fociVerifier) versions(ctx context.Context) error {
	if err := v.findAlias(ctx); err != nil {
		return err
	}
	for p, err := range v.pairs(ctx) {
		if err == nil && (p.src == nil || p.dst == nil) {
			p, err = v.stat(ctx, p.id())
		}
		switch {
		case err != nil || p == versionPair{}:
		case p.dst == nil:
			err = v.lacks(ctx, Missing, p.src, "")
		case p.src == nil:
			err = v.extra(ctx, p.dst)
		default:
			err = v.version(ctx, p)
		}
		if err != nil {
			return err
		}
	}
	top, err := v.stat(ctx, foci.Version{})
	if err != nil || top.dst == nil || top.src != nil && !top.src.Cursor.Less(top.dst.Cursor) || !isLive(top.src) && !isLive(top.dst) {
		return err
	}
	switch own, _, err := v.owner(ctx, top.dst); {
	case err != nil:
		return err
	case own == nil && top.src == nil:
	case own == nil:
		v.add(Differs, top.src, "a newer version is current at the destination, and this mirror did not write it")
	case !isLive(top.src):
		v.add(Differs, top.dst, "a version that the source has deleted is current")
	case !isLive(top.dst) || own.Source != top.src.Written:
		return v.lacks(ctx, Differs, top.src, "a version that the source has deleted is current")
	}
	return nil
}

// version compares a version that both sides have.
func (v *fociVerifier) version(ctx context.Context, p versionPair) (err error) {
	same := p.sameContent()
	if same && v.content && !p.src.DeleteMarker {
		if same, err = v.sameBytes(ctx, p); err != nil {
			return err
		}
	}
	if !same {
		return v.lacks(ctx, Differs, p.src, "the content differs")
	}
	if !p.sameMeta() {
		v.add(Differs, p.src, "the metadata or the tags differ")
	}
	if !v.hasLock(p.src) {
		return nil
	}
	want, has, err := v.locks(ctx, p.id())
	if err == nil && (!sameRetention(want, has) || want.LegalHold != has.LegalHold) {
		v.add(Differs, p.src, "the retention or the legal hold differs")
	}
	return err
}

func (v *fociVerifier) object(ctx context.Context) error {
	p, err := v.stat(ctx, foci.Version{})
	switch {
	case err != nil || !isLive(p.src) && !isLive(p.dst):
		return err
	case !isLive(p.dst):
		return v.lacks(ctx, Missing, p.src, "")
	case !isLive(p.src):
		return v.extra(ctx, p.dst)
	}
	own, _, err := v.owner(ctx, p.dst)
	same := own != nil && own.Source == p.src.Written && own.Size == p.src.Size
	if err == nil && (own == nil || same && v.content) {
		same, err = v.sameObject(ctx, p)
	}
	switch {
	case err != nil || same:
		return err
	case own == nil:
		v.add(Differs, p.src, "the destination has another object, which this mirror did not write")
		return nil
	}
	return v.lacks(ctx, Differs, p.src, "the content or the metadata differs")
}
