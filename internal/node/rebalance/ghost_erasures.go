package rebalance

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// An erasure can be a ghost too. Suppose that the other replicas have destroyed the erasure, and a restore or an import has then
// inserted the version again. Repair would spread the erasure from an old copy of the range, and so delete that version.

// forgetGhostErasures destroys a local erasure if it is not newer than the watermark and no old owner has it. No quorum
// has acknowledged such an erasure since the last destruction. Anti-entropy later copies the versions that the erasure
// was hiding.
func (p *puller) forgetGhostErasures(ctx context.Context, owners []ring.Member, s *suspect) error {
	if !slices.ContainsFunc(s.others, func(oldest foci.Version) bool { return !oldest.IsZero() }) {
		return nil // No owner has the object. A later insertion asks this backend for its erasures.
	}
	for q := (wire.VersionSet{ID: s.id, Limit: wire.MaxVersionRows}); ; {
		page, err := p.to.VersionSet(&q)
		if err != nil {
			return err
		}
		theirs := p.rowsOfAnOwner(ctx, owners, s, q.Before)
		var all []record.Erasure
		for i := range page.Rows {
			q.Before = page.Rows[i].ID
			if page.Rows[i].Erased && !theirs[q.Before].Erased {
				all = append(all, record.Erasure{ID: q.Before})
			}
		}
		if !page.More && !page.Floor.IsZero() {
			all = append(all, record.Erasure{ID: page.Floor, AndOlder: true})
		}
		for _, e := range all {
			if err := p.forgetIfUnknown(ctx, owners, s, e); err != nil {
				return err
			}
		}
		if !page.More {
			return nil
		}
	}
}

func (p *puller) forgetIfUnknown(ctx context.Context, owners []ring.Member, s *suspect, e record.Erasure) error {
	if s.watermark.Less(e.ID) {
		return nil
	}
	isKnown, err := p.anyOwner(owners, s, func(o ring.Member) (bool, error) {
		set, err := p.versionOf(ctx, o, s, e.ID)
		return err == nil && (!set.Floor.Less(e.ID) || !e.AndOlder && len(set.Rows) > 0 && set.Rows[0].Erased), err
	})
	if isKnown || err != nil {
		return err
	}
	// A record's header may name the erased version as its predecessor. Every replica that gets a copy of that record
	// would list the version again, so the backend keeps the erasure of such a version, unless an old owner still keeps
	// the version. A floor (an erasure of all versions up to an ID) is forgotten anyway: the backend stores the Keep
	// facts that the headers imply, and eraseGhostVersions then erases those versions again.
	implied, err := p.to.Garbage().ImpliedKeeps(s.id, e)
	if err != nil {
		return err
	}
	if len(implied) > 0 && !e.AndOlder {
		isKept, err := p.anyOwner(owners, s, func(o ring.Member) (bool, error) { return p.keeps(ctx, o, s, e.ID, implied[0].At) })
		if !isKept {
			return err
		}
	}
	err = p.to.Garbage().ForgetErasure(s.name, e)
	for i := 0; i < len(implied) && err == nil; i++ {
		err = p.storeLocally(ctx, s, implied[i].Record(s.id, s.name))
	}
	return err
}

// anyOwner reports whether the given function returns true for some old owner of a suspect. It fails if too few old
// owners respond to be sure of the result.
func (p *puller) anyOwner(owners []ring.Member, s *suspect, has func(ring.Member) (bool, error)) (found bool, err error) {
	denials, needed := 0, rangetransfer.Needed(len(s.groups))
	ordered, linked := linkedFirst(p.cfg.Host, owners)
	for i, o := range ordered {
		if !slices.Contains(s.groups, o.Group) || i >= linked && denials >= needed {
			continue
		}
		switch found, failed := has(o); {
		case failed != nil:
			err = failed
		case found:
			return true, nil
		default:
			denials++
		}
	}
	if denials < needed {
		return false, foci.Errorf(foci.NoQuorum, "too few replicas responded to determine which versions of %v were deleted: %w", s.name, err)
	}
	return false, nil
}

// versionOf returns an old owner's version set for one ID.
func (p *puller) versionOf(ctx context.Context, o ring.Member, s *suspect, id foci.Version) (*wire.VersionSetReply, error) {
	set, _, err := ask[wire.VersionSetReply](ctx, p, &wire.VersionSet{Target: p.targetOf(o), ID: s.id, Only: id, Limit: 1, Scope: wire.ObjectScope(s.name)})
	return set, err
}
