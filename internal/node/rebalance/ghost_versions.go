package rebalance

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Some versions of an object can be ghosts while its other versions are not. Suppose that all versions were deleted,
// the tombstone was destroyed, and the key was written again. A backend with an old copy of the range then has the
// deleted versions below the new versions. The same happens between two remaining versions, once the erasures are
// destroyed. Each version is therefore checked separately.

// versionedSuspect returns the suspect for a versioned object. ok is false if the object has no
// record as old as the watermark.
func (p *puller) versionedSuspect(id foci.ID, state *record.ReplicaState) (s suspect, ok bool, err error) {
	log, _, err := p.to.Fetch(&wire.Fetch{ID: id, Limit: 1}, nil)
	if foci.KindOf(err) == foci.Corrupt { // A damaged object stays, as in [puller.suspects].
		return s, false, nil
	}
	if err != nil || len(log.Entries) == 0 || state.Watermark.Version.Less(log.Entries[0].Version) {
		return s, false, err
	}
	return suspect{id: id, name: log.Name, content: log.Entries[0].Version, watermark: state.Watermark.Version, versioned: true}, true, nil
}

// eraseGhostVersions erases a version if it is not newer than the watermark and no old owner knows it. It returns the
// number of erased versions.
func (p *puller) eraseGhostVersions(ctx context.Context, owners []ring.Member, s *suspect) (erased int, err error) {
	base, header, err := p.baseOf(s.id)
	if err != nil {
		return 0, err
	}
	for q := (wire.VersionSet{ID: s.id, Limit: wire.MaxVersionRows}); ; {
		page, err := p.to.VersionSet(&q)
		if err != nil {
			return erased, err
		}
		theirs := p.rowsOfAnOwner(ctx, owners, s, q.Before)
		for i := range page.Rows {
			row := &page.Rows[i]
			q.Before = row.ID
			if row.Erased || row.ID == header.ID || s.watermark.Less(row.ID) || !theirs[row.ID].At.IsZero() {
				continue
			}
			ghost, err := p.eraseIfUnknown(ctx, owners, s, row.ID, row.At)
			if err != nil {
				return erased, err
			}
			if ghost {
				erased++
			}
		}
		if !page.More {
			break
		}
	}
	if !s.isGhost || header.ID.IsZero() || s.watermark.Less(base.Version) {
		return erased, nil
	}
	if ghost, err := p.eraseIfUnknown(ctx, owners, s, header.ID, base.Version); !ghost {
		return erased, err
	}
	empty := record.VersionHeader{Prev: base.Version}
	tombstone := record.Record{Entry: record.Entry{Op: record.OpEmpty, Version: base.Version.Next()}, Meta: empty.Append(new(record.Lineage).Append(nil))}
	return erased + 1, p.storeLocally(ctx, s, tombstone)
}

// rowsOfAnOwner returns one page of an old owner's version set, so that most versions need no request of their own.
// The result is empty after an error.
func (p *puller) rowsOfAnOwner(ctx context.Context, owners []ring.Member, s *suspect, before foci.Version) map[foci.Version]versionset.Row {
	rows := map[foci.Version]versionset.Row{}
	ordered, _ := linkedFirst(p.cfg.Host, owners)
	i := slices.IndexFunc(ordered, func(o ring.Member) bool { return slices.Contains(s.groups, o.Group) })
	if i < 0 {
		return rows
	}
	q := wire.VersionSet{Target: p.targetOf(ordered[i]), ID: s.id, Before: before, Limit: wire.MaxVersionRows, Scope: wire.ObjectScope(s.name)}
	if reply, _, err := ask[wire.VersionSetReply](ctx, p, &q); err == nil {
		for i := range reply.Rows {
			rows[reply.Rows[i].ID] = versionset.Row{At: reply.Rows[i].At, Erased: reply.Rows[i].Erased}
		}
	}
	return rows
}

func (p *puller) targetOf(o ring.Member) wire.Target {
	return wire.Target{Epoch: p.epoch, Group: o.Group, Backend: o.Backend}
}

// keeps reports whether an old owner keeps a version. The "at" argument identifies the record in which the local
// backend holds that version. The owner's version set does not list its current version, so this function first looks
// for the record, and then reads the set. If a newer version arrives between the two requests, that write adds a row
// for the checked version to the set.
func (p *puller) keeps(ctx context.Context, o ring.Member, s *suspect, id, at foci.Version) (bool, error) {
	f := wire.Fetch{Target: p.targetOf(o), ID: s.id, From: at, To: at, Limit: 1, Mode: wire.FetchStored, Scope: wire.ObjectScope(s.name)}
	log, _, err := ask[wire.FetchReply](ctx, p, &f)
	isUnreadable := err != nil && foci.KindOf(err) == foci.Corrupt
	if err != nil && !isUnreadable {
		return false, err
	}
	hasRecord := isUnreadable || len(log.Entries) > 0
	set, err := p.versionOf(ctx, o, s, id)
	if err != nil {
		return false, err
	}
	if len(set.Rows) > 0 {
		return !set.Rows[0].Erased, nil
	}
	return hasRecord, nil
}

// baseOf returns the base of a versioned object on the local backend.
func (p *puller) baseOf(id foci.ID) (e record.Entry, h record.VersionHeader, err error) {
	state, _, err := p.to.Query(id, 0)
	if err != nil {
		return e, h, err
	}
	log, _, err := p.to.Fetch(&wire.Fetch{ID: id, From: state.Base, Limit: 1}, nil)
	if err != nil || len(log.Entries) == 0 || !log.Entries[0].Op.IsVersioned() {
		return e, h, err
	}
	h, err = record.VersionHeaderOf(log.Entries[0].Meta)
	return log.Entries[0].Entry, h, err
}

// eraseIfUnknown erases a version unless an old owner still keeps it. An owner may keep the version
// in a newer record than the one that was pulled.
func (p *puller) eraseIfUnknown(ctx context.Context, owners []ring.Member, s *suspect, id, at foci.Version) (ghost bool, err error) {
	isKept, err := p.anyOwner(owners, s, func(o ring.Member) (bool, error) { return p.keeps(ctx, o, s, id, at) })
	if isKept || err != nil {
		return false, err
	}
	err = p.storeLocally(ctx, s, record.Erasure{ID: id}.Record(s.id, s.name))
	return err == nil, err
}
