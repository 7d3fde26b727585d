package rebalance

import (
	"cmp"
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/version"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// deleteGhosts deletes ghosts from a backend at the end of its merge. A ghost is an object that all other replicas have
// deleted, and whose tombstones they have destroyed; see [rangetransfer.IsGhost]. deleteGhosts writes a tombstone whose
// version directly follows the ghost's. That tombstone is later destroyed like any other. The candidates are the
// objects that differ between this backend and one old owner. Each candidate is checked against all old owners that
// have a link, and also against the owners without a link if the linked owners are too few.
func (f *Filler) deleteGhosts(ctx context.Context, w *filling, l *layout.Snapshot, m *layout.Move) error {
	for _, fragment := range l.Fragments(m) {
		if len(fragment.Owners) == 0 || w.to.Watermarks().Newest(fragment.TokenRanges).IsZero() {
			continue // there is no owner to compare with, or no tombstone was ever destroyed
		}
		for _, set := range l.SourceSets(m.Group, m.Group) {
			var err error
			owners, _ := linkedFirst(f.cfg.Host, fragment.Owners)
			for _, o := range owners { // one owner of the set is enough, and some may be gone for good
				if !slices.Contains(l.SourceSets(m.Group, o.Group), set) {
					continue
				}
				p := &puller{cfg: &f.cfg, to: w.to, from: o, epoch: l.Epoch, ranges: fragment.TokenRanges, wait: f.timeoutFor(o), set: set, pace: w.pace}
				if err = p.deleteGhostsOfSet(ctx, l, fragment.Owners, m.Accepted); err == nil {
					break
				}
			}
			if err != nil && !m.Accepted { // With an accepted loss, all owners of a set may be gone.
				return err
			}
		}
	}
	return nil
}

// deleteGhostsOfSet finds the objects that differ between the local and the source backend, and deletes
// the ghosts among them.
func (p *puller) deleteGhostsOfSet(ctx context.Context, l *layout.Snapshot, owners []ring.Member, accepted bool) error {
	return p.differing(ctx, func(level int, cells []uint32) error {
		var ids []foci.ID
		err := p.to.Sums(p.set).Objects(digest.All, level, cells, p.ranges, foci.ID{}, func(o *wire.ObjectSum) bool {
			ids = append(ids, o.ID)
			return true
		})
		for len(ids) > 0 && err == nil {
			n := min(len(ids), idsPerPull)
			err = p.deleteGhostsAmong(ctx, l, owners, ids[:n], accepted)
			ids = ids[n:]
		}
		return err
	})
}

// suspect is a possible ghost: an object whose content is not newer than the watermark (the version up
// to which tombstones may have been destroyed).
type suspect struct {
	id        foci.ID
	name      foci.Name
	content   foci.Version // oldest transaction of the current content
	watermark foci.Version
	tombstone foci.Version   // version for the tombstone, if the object is a ghost
	groups    []foci.Group   // groups of the object's bucket
	others    []foci.Version // oldest transaction on each old owner that responded
	versioned bool           // the object is versioned, and content is its oldest record
	isGhost   bool           // no old owner has a record as old as the watermark
}

func (s suspect) hasTooFewResponses() bool {
	return len(s.others) < rangetransfer.Needed(len(s.groups))
}

// deleteGhostsAmong deletes the ghosts among ids. If too few old owners respond and the operator has accepted
// data loss, the objects stay, because losing an object is worse than resurrecting one.
func (p *puller) deleteGhostsAmong(ctx context.Context, l *layout.Snapshot, owners []ring.Member, ids []foci.ID, accepted bool) error {
	suspects, err := p.suspects(l, ids)
	if err != nil || len(suspects) == 0 {
		return err
	}
	var failed error
	ordered, linked := linkedFirst(p.cfg.Host, owners)
	for i, o := range ordered {
		if i >= linked && !slices.ContainsFunc(suspects, suspect.hasTooFewResponses) {
			break
		}
		failed = cmp.Or(p.askOldest(ctx, o, suspects), failed)
	}
	for i := range suspects {
		s := &suspects[i]
		few := s.hasTooFewResponses()
		if few && accepted {
			continue
		}
		if few {
			return foci.Errorf(foci.NoQuorum, "too few replicas responded to determine whether %v was removed: %w", s.name, failed)
		}
		s.isGhost = rangetransfer.IsGhost(s.content, s.others, s.watermark)
		if s.versioned { // Single erasures are destroyed too, and the former owner reports its versions.
			if err := p.forgetGhostErasures(ctx, owners, s); err != nil {
				return err
			}
		}
		if !s.isGhost && !s.versioned {
			continue
		}
		if err := p.deleteGhost(ctx, owners, s); err != nil {
			return err
		}
	}
	return nil
}

// deleteGhost deletes the local records that are not newer than the watermark.
func (p *puller) deleteGhost(ctx context.Context, owners []ring.Member, s *suspect) error {
	if s.versioned {
		erased, err := p.eraseGhostVersions(ctx, owners, s)
		if erased > 0 {
			p.cfg.Log.Info("deleted versions that were already deleted on the other replicas", "backend", p.to.ID().Short(), "object", s.name, "versions", erased)
		}
		return err
	}
	err := p.storeLocally(ctx, s, record.Record{Entry: record.Entry{Op: record.OpRemove, Version: s.tombstone}})
	if err == nil {
		p.cfg.Log.Info("removed an object that was already removed on the other replicas", "backend", p.to.ID().Short(), "object", s.name)
	}
	return err
}

// suspects returns the objects among ids that may be ghosts.
func (p *puller) suspects(l *layout.Snapshot, ids []foci.ID) (all []suspect, err error) {
	for _, id := range ids {
		state, _, err := p.to.Query(id, 0)
		if err != nil {
			return nil, err
		}
		if state.BaseOp.IsVersioned() {
			s, ok, err := p.versionedSuspect(id, &state)
			if err != nil {
				return nil, err
			}
			if ok {
				s.groups = l.SourcesOf(s.name.Bucket)
				all = append(all, s)
			}
			continue
		}
		watermark := state.Watermark.Version
		if !state.Exists() || !state.Base.IsZero() && watermark.Less(state.Base) {
			continue
		}
		log, _, err := p.to.Fetch(&wire.Fetch{ID: id, From: state.Base, Limit: 1}, nil)
		if foci.KindOf(err) == foci.Corrupt { // A damaged object stays, because its reads cannot return removed content.
			continue
		}
		if err != nil {
			return nil, err
		}
		if len(log.Entries) == 0 || log.Entries[0].Op == record.OpChunk || watermark.Less(log.Entries[0].Version) {
			continue
		}
		// The local watermark may be newer than the other replicas' watermarks. The tombstone must not
		// hide older writes that those replicas still accept.
		tombstone := state.Newest.Next()
		if watermark.Less(tombstone) {
			tombstone = watermark
		}
		all = append(all, suspect{id: id, name: log.Name, content: log.Entries[0].Version, watermark: watermark, tombstone: tombstone, groups: l.SourcesOf(log.Name.Bucket)})
	}
	return all, nil
}

// askOldest asks an old owner for its oldest transaction of each suspect whose bucket uses the
// owner's group.
func (p *puller) askOldest(ctx context.Context, o ring.Member, suspects []suspect) error {
	var queried []*suspect
	q := wire.Pull{Target: wire.Target{Epoch: p.epoch, Group: o.Group, Backend: o.Backend}, Part: wire.PullOutline}
	for i := range suspects {
		if s := &suspects[i]; slices.Contains(s.groups, o.Group) {
			queried, q.IDs = append(queried, s), append(q.IDs, s.id)
		}
	}
	for len(q.IDs) > 0 {
		reply, _, err := ask[wire.Pulled](ctx, p, &q)
		if err != nil && foci.KindOf(err) == foci.Corrupt { // the first object is unreadable: treat it as present and very old
			queried[0].others = append(queried[0].others, foci.Version{Nonce: 1})
			queried, q.IDs = queried[1:], q.IDs[1:]
			continue
		}
		if err != nil {
			return err
		}
		if len(reply.Logs) == 0 || len(reply.Logs) > len(q.IDs) {
			return foci.Errorf(foci.Protocol, "the response has %d logs for %d objects", len(reply.Logs), len(q.IDs))
		}
		for i := range reply.Logs {
			var oldest foci.Version
			if log := reply.Logs[i].Entries; len(log) > 0 {
				oldest = log[0].Version
			}
			queried[i].others = append(queried[i].others, oldest)
		}
		queried, q.IDs = queried[len(reply.Logs):], q.IDs[len(reply.Logs):]
	}
	return nil
}

// storeLocally adds a record to the suspect's log on the local backend.
func (p *puller) storeLocally(ctx context.Context, s *suspect, r record.Record) error {
	r.ID, r.Name = s.id, s.name
	r.Seal()
	ended := make(chan error, 1)
	p.putBelowWatermark(ctx, &wire.Store{
		Target: wire.Target{Epoch: p.epoch}, Repair: true, Held: true, Record: r, Evidence: version.Evidence{Held: r.Version.Time},
	}, func(_ bool, err error) { ended <- err })
	return <-ended
}
