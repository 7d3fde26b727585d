package mirror

import (
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/mirrorplan"
	"github.com/foci-store/foci/internal/s3/objmeta"
)

// refreshAll brings back the tags and the locks. Of several copies of a version, the newest copy counts.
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

// refresh updates one version. It changes h if that gives unversioned content a new ID.
func (r *returning) refresh(ctx context.Context, p mirrorplan.Pair, h *holding) error {
	change, err := r.newMeta(ctx, p)
	if err != nil {
		return err
	}
	if change != nil && !r.options.DryRun {
		v, err := r.src.Session.SetMeta(ctx, r.name, exactID(h.id), change)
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
	if change != nil {
		r.tell(Updated, h.id.String(), "the tags or the metadata")
	}
	if !r.versioned || r.src.Settings().ObjectLock == nil {
		return nil
	}
	return r.refreshLock(ctx, p)
}

// refreshLock gives a version the lock of its copy. It weakens the lock only with the option Delete, and only if the copy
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
	if (shortened || lifted) && !r.options.Delete {
		r.tell(Retained, string(id), "the lock was weakened at the destination"+useDelete)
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
