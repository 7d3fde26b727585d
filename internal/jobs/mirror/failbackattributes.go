package mirror

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/core/mirrorplan"
)

// refreshAll copies the tags and the locks from the destination back to the source. If a version has several copies, it
// uses the newest copy.
func (r *returning) refreshAll(ctx context.Context, pairs []mirrorplan.Pair) error {
	seen := map[int]bool{}
	for _, p := range slices.Backward(pairs) {
		v := &r.Source[p.Source]
		h := holding{copy: p.Copy, source: p.Source, id: v.ID}
		if !v.Marker && !seen[p.Source] {
			if err := r.refresh(ctx, p, &h); err != nil {
				return err
			}
		}
		seen[p.Source] = true
		r.holdings = append(r.holdings, h)
	}
	return nil
}

// refresh updates one version. If the update gives unversioned content a new ID, refresh stores that ID in h.
func (r *returning) refresh(ctx context.Context, p mirrorplan.Pair, h *holding) error {
	change, err := r.newMeta(ctx, p)
	if err != nil {
		return err
	}
	changes := change != nil
	if changes {
		if changes, err = r.allowsMeta(ctx, p, change); err != nil {
			return err
		}
	}
	if changes && !r.options.DryRun {
		v, err := r.setMeta(ctx, h.id, change)
		if isKind(foci.NotFound, err) {
			return errMoved
		}
		if err != nil {
			return err
		}
		if v.Cursor != h.id {
			h.source, h.id = -1, v.Cursor
		}
	}
	if changes {
		r.tell(Updated, h.id.String(), "the tags or the metadata")
	}
	if !r.versioned || r.src.Settings().ObjectLock == nil {
		return nil
	}
	return r.refreshLock(ctx, p)
}

// setMeta changes the metadata of a version. It marks the change of an unversioned object, so that notification rules and
// mirrors do not take the change for new content.
func (r *returning) setMeta(ctx context.Context, id foci.Version, change func([]byte) ([]byte, error)) (client.ObjectVersion, error) {
	s := r.src.Session
	if r.src.Settings().Versioning != client.VersioningOff {
		return s.SetMeta(ctx, r.name, exactID(id), change)
	}
	info, err := s.Stat(ctx, r.name)
	if err != nil {
		return client.ObjectVersion{}, err
	}
	meta, err := change(info.Meta)
	if a := attributesOf(meta); err == nil && a != nil {
		meta, err = a.EncodeRewrite(ctx, s, &info)
	}
	if err != nil {
		return client.ObjectVersion{}, err
	}
	// The ID selects nothing if the object has changed since the failback read it.
	return s.SetMeta(ctx, r.name, exactID(id), func([]byte) ([]byte, error) { return meta, nil })
}

// refreshLock gives a version the lock of its copy. It weakens the lock only after a confirmation, and only if the copy
// has certainly had a lock.
func (r *returning) refreshLock(ctx context.Context, p mirrorplan.Pair) error {
	v := &r.Source[p.Source]
	id, now := exactID(v.ID), time.Now()
	want, known, err := r.lock(ctx, p)
	if err != nil || !known {
		return err
	}
	have, err := r.src.Session.ObjectLock(ctx, r.name, id)
	if err != nil {
		return err
	}
	if late := want.RetainUntil.Sub(have.RetainUntil); !r.Exact && late > 0 && late < time.Second { // The mirror rounds up.
		want.RetainUntil = have.RetainUntil
	}
	retention, hold := objmeta.CompareLocks(have, want, now)
	shortened := retention == objmeta.Weakens && (want.Mode != "" || r.hasArrived(r.name.Key, v.Written))
	lifted := hold == objmeta.Weakens && want.HoldReleased
	state := fmt.Sprint(have.Mode, have.RetainUntil.Unix(), have.LegalHold, want.Mode, want.RetainUntil.Unix(), want.LegalHold)
	if (shortened || lifted) && !r.allows(discard{version: v, what: "the lock is weaker at the destination", state: state}) {
		shortened, lifted = false, false
	}
	setRetention := shortened || retention == objmeta.Tightens || retention == objmeta.Extends && want.RetainUntil.After(now)
	setHold := lifted || hold == objmeta.Extends
	s := r.src.Session.With(client.SessionOptions{BypassGovernance: retention != objmeta.Extends})
	if setRetention && !r.options.DryRun {
		err = s.SetRetention(ctx, r.name, id, want.Mode, want.RetainUntil)
	}
	if setHold && !r.options.DryRun && err == nil {
		err = s.SetLegalHold(ctx, r.name, id, want.LegalHold)
	}
	if (setRetention || setHold) && err == nil {
		r.tell(Updated, string(id), "the lock")
	}
	return err
}
