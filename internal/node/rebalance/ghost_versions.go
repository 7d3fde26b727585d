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

// Some versions of an object can be ghosts while others are not. Suppose that all versions were deleted,
// the tombstone was destroyed, and the key was written again. A backend with an old copy of the range
// then has the deleted versions below the new versions. Each version is therefore checked separately.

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

// eraseGhostVersions erases the versions that are not newer than the watermark and that no old owner
// knows. The caller has checked that no old owner has a record that old. It returns the number of
// erased versions.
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
		for i := range page.Rows {
			row := &page.Rows[i]
			if q.Before = row.ID; row.Erased || row.ID == header.ID || s.watermark.Less(row.At) {
				continue
			}
			ghost, err := p.eraseIfUnknown(ctx, owners, s, row.ID)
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
	if header.ID.IsZero() || s.watermark.Less(base.Version) {
		return erased, nil
	}
	if ghost, err := p.eraseIfUnknown(ctx, owners, s, header.ID); !ghost {
		return erased, err
	}
	empty := record.VersionHeader{Prev: base.Version}
	tombstone := record.Record{Entry: record.Entry{Op: record.OpEmpty, Version: base.Version.Next()}, Meta: empty.Append(new(record.Lineage).Append(nil))}
	return erased + 1, p.storeLocally(ctx, s, tombstone)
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
func (p *puller) eraseIfUnknown(ctx context.Context, owners []ring.Member, s *suspect, id foci.Version) (ghost bool, err error) {
	unknown := 0
	ordered, linked := linkedFirst(p.cfg.Host, owners)
	for i, o := range ordered {
		if !slices.Contains(s.groups, o.Group) || i >= linked && unknown >= rangetransfer.Needed(len(s.groups)) {
			continue
		}
		q := wire.VersionSet{Target: wire.Target{Epoch: p.epoch, Group: o.Group, Backend: o.Backend}, ID: s.id, Only: id, Limit: 1, Scope: wire.ObjectScope(s.name)}
		reply, _, failed := ask[wire.VersionSetReply](ctx, p, &q)
		switch {
		case failed != nil:
			err = failed
		case len(reply.Rows) > 0 && !reply.Rows[0].Erased:
			return false, nil
		default:
			unknown++
		}
	}
	if unknown < rangetransfer.Needed(len(s.groups)) {
		return false, foci.Errorf(foci.NoQuorum, "too few replicas responded to determine whether version %v of %v was deleted: %w", id, s.name, err)
	}
	err = p.storeLocally(ctx, s, record.Erasure{ID: id}.Record(s.id, s.name))
	return err == nil, err
}
