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

// layGhosts removes from a backend that has merged what was removed and destroyed everywhere
// else: see [rangetransfer.IsGhost]. It writes a tombstone right above that, which is destroyed like
// any other. All that differs from one old owner is compared with the others.
func (f *Filler) layGhosts(ctx context.Context, w *filling, l *layout.Snapshot, m *layout.Move) error {
	for _, piece := range l.Pieces(m) {
		if len(piece.Owners) == 0 || w.to.NewestWatermark(piece.Arcs).IsZero() {
			continue // nothing can be compared, or nothing was ever destroyed
		}
		var err error
		for _, o := range piece.Owners { // one is enough, and some may be gone for ever
			p := &puller{cfg: &f.cfg, to: w.to, from: o, epoch: l.Epoch, arcs: piece.Arcs, wait: f.patienceFor(o), sets: l.SharedSets(m.Group, o.Group)}
			if err = p.layAll(ctx, l, piece.Owners, m.Accepted); err == nil {
				break
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// layAll removes the ghosts among the objects that differ from those of the other backend.
func (p *puller) layAll(ctx context.Context, l *layout.Snapshot, owners []ring.Member, accepted bool) error {
	for _, p.set = range p.sets {
		if err := p.laySet(ctx, l, owners, accepted); err != nil {
			return err
		}
	}
	return nil
}

func (p *puller) laySet(ctx context.Context, l *layout.Snapshot, owners []ring.Member, accepted bool) error {
	return p.differing(ctx, func(level int, cells []uint32) error {
		var ids []foci.ID
		err := p.to.Sums(p.set).Objects(digest.All, level, cells, p.arcs, foci.ID{}, func(o *wire.ObjectSum) bool {
			ids = append(ids, o.ID)
			return true
		})
		for len(ids) > 0 && err == nil {
			n := min(len(ids), idsAPull)
			err = p.lay(ctx, l, owners, ids[:n], accepted)
			ids = ids[n:]
		}
		return err
	})
}

// suspect is an object with content that is not newer than the watermark.
type suspect struct {
	id      foci.ID
	name    foci.Name
	content foci.Version // the oldest transaction of it
	below   foci.Version
	cover   foci.Version   // of the tombstone, if it is a ghost
	groups  []foci.Group   // of its bucket
	others  []foci.Version // the oldest transactions that old owners have
}

// lay removes the ghosts among some objects. If too few old owners are left, and that is
// accepted, the objects stay: it is worse to lose one than to have one again.
func (p *puller) lay(ctx context.Context, l *layout.Snapshot, owners []ring.Member, ids []foci.ID, accepted bool) error {
	suspects, err := p.suspects(l, ids)
	if err != nil || len(suspects) == 0 {
		return err
	}
	var failed error
	for _, o := range owners {
		failed = cmp.Or(p.askOldest(ctx, o, suspects), failed)
	}
	for i := range suspects {
		s := &suspects[i]
		few := len(s.others) < rangetransfer.Needed(len(s.groups))
		if few && accepted {
			continue
		}
		if few {
			return foci.Errorf(foci.NoQuorum, "it is not known whether %v was removed: %w", s.name, failed)
		}
		if !rangetransfer.IsGhost(s.content, s.others, s.below) {
			continue
		}
		if err := p.remove(ctx, s); err != nil {
			return err
		}
		p.cfg.Log.Info("an object was removed everywhere else, and is now here", "backend", p.to.ID().Short(), "object", s.name)
	}
	return nil
}

// suspects are those objects that may be ghosts.
func (p *puller) suspects(l *layout.Snapshot, ids []foci.ID) (all []suspect, err error) {
	for _, id := range ids {
		vote, _, err := p.to.Query(id, 0)
		if err != nil {
			return nil, err
		}
		below := vote.Watermark.Version
		if !vote.Exists() || !vote.Base.IsZero() && below.Less(vote.Base) {
			continue
		}
		log, _, err := p.to.Fetch(&wire.Fetch{ID: id, From: vote.Base, Limit: 1}, nil)
		if err != nil {
			return nil, err
		}
		if len(log.Entries) == 0 || log.Entries[0].Op == record.OpChunk || below.Less(log.Entries[0].Version) {
			continue
		}
		// The watermark here may be newer than that of the others. What they take below it must
		// not be hidden.
		cover := vote.Newest.Next()
		if below.Less(cover) {
			cover = below
		}
		all = append(all, suspect{id: id, name: log.Name, content: log.Entries[0].Version, below: below, cover: cover, groups: l.GroupsOf(log.Name.Bucket)})
	}
	return all, nil
}

// askOldest asks an old owner for the oldest transactions that it has of the suspects on
// buckets of its group.
func (p *puller) askOldest(ctx context.Context, o ring.Member, suspects []suspect) error {
	var about []*suspect
	q := wire.Pull{Target: wire.Target{Epoch: p.epoch, Group: o.Group, Backend: o.Backend}, Part: wire.PullOutline}
	for i := range suspects {
		if s := &suspects[i]; slices.Contains(s.groups, o.Group) {
			about, q.IDs = append(about, s), append(q.IDs, s.id)
		}
	}
	for len(q.IDs) > 0 {
		reply, _, err := ask[wire.Pulled](ctx, p, &q)
		if err != nil && foci.KindOf(err) == foci.Corrupt { // of the first object: it has one, of whatever age
			about[0].others = append(about[0].others, foci.Version{Nonce: 1})
			about, q.IDs = about[1:], q.IDs[1:]
			continue
		}
		if err != nil {
			return err
		}
		if len(reply.Logs) == 0 || len(reply.Logs) > len(q.IDs) {
			return foci.Errorf(foci.Protocol, "%d logs of %d objects", len(reply.Logs), len(q.IDs))
		}
		for i := range reply.Logs {
			var oldest foci.Version
			if log := reply.Logs[i].Entries; len(log) > 0 {
				oldest = log[0].Version
			}
			about[i].others = append(about[i].others, oldest)
		}
		about, q.IDs = about[len(reply.Logs):], q.IDs[len(reply.Logs):]
	}
	return nil
}

// remove stores a tombstone that covers what is here and not newer than the watermark.
func (p *puller) remove(ctx context.Context, s *suspect) error {
	r := record.Record{Entry: record.Entry{Op: record.OpRemove, Version: s.cover}, ID: s.id, Name: s.name}
	r.Seal()
	ended := make(chan error, 1)
	p.putBelow(ctx, &wire.Store{
		Target: wire.Target{Epoch: p.epoch}, Repair: true, Held: true, Record: r, Evidence: version.Evidence{Held: s.cover.Time},
	}, func(_ bool, err error) { ended <- err })
	return <-ended
}
