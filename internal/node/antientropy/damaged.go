package antientropy

import (
	"context"
	"errors"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/damage"
	"github.com/foci-store/foci/internal/storage/store"
)

// Damaged reports that a backend has found damage. The repair then starts at once, unless repairs run only on request.
// Damaged never blocks.
func (c *Repairer) Damaged() {
	if c.cfg.Every < 0 {
		return
	}
	select {
	case c.damaged <- struct{}{}:
	default:
	}
}

// replaceDamaged replaces the known damaged records of the node's backends with copies from other groups. If rereads is true, it first
// checks that each record is still unreadable. Only a requested round does so, because a failing disk is slow to read a bad sector.
//
// A backend lists only a limited number of damaged records. If that list had overflowed and has
// room again, replaceDamaged requests a scrub to find the rest.
func (c *Repairer) replaceDamaged(ctx context.Context, rereads bool) {
	c.cfg.Host.Own(func(lb *layout.Backend, b *store.Backend) {
		all, more := b.Integrity().Repairable()
		hasRoom := false
		for _, bad := range all {
			if ctx.Err() != nil {
				return
			}
			hasRoom = c.resolveDamage(b, lb, &bad, rereads) || hasRoom
		}
		hasRoom = c.replaceUnnamed(ctx, b, lb) || hasRoom
		if more && hasRoom {
			if err := b.Integrity().RequestScrub(); err != nil {
				c.cfg.Log.Warn("cannot start the scrub that would find the bad records that did not fit in the backend's list", "backend", lb.ID.Short(), "err", err)
			}
		}
	})
}

// replaceUnnamed repairs the records in the damaged ranges that have no readable heads. It reports whether any record has left the
// backend's list. A repair can reveal another range, so replaceUnnamed searches until no range is left.
func (c *Repairer) replaceUnnamed(ctx context.Context, b *store.Backend, lb *layout.Backend) (unlisted bool) {
	search := b.Integrity().NewSearch()
	for search != nil && ctx.Err() == nil {
		bad, err := c.nextDamaged(ctx, b, search)
		switch {
		case err != nil:
			c.cfg.Log.Debug("the search for the records in a damaged range has stopped", "backend", lb.ID.Short(), "err", err)
			return unlisted
		case bad == nil:
			search = b.Integrity().NewSearch()
		default:
			unlisted = c.resolveDamage(b, lb, bad, true) || unlisted
		}
	}
	return unlisted
}

// nextDamaged is like [store.DamageSearch.Next], but fails instead of blocking if the disk hangs.
func (c *Repairer) nextDamaged(ctx context.Context, b *store.Backend, search *store.DamageSearch) (*damage.Record, error) {
	var bad *damage.Record
	var searchErr error
	if err := c.cfg.Host.OnDisk(b.ID(), func() { bad, searchErr = search.Next(ctx) }); err != nil {
		return nil, err
	}
	return bad, searchErr
}

// resolveDamage repairs a damaged record, or dismisses the damage if it lies in deleted data that cannot be repaired. It reports
// whether the record has left the backend's list.
func (c *Repairer) resolveDamage(b *store.Backend, lb *layout.Backend, bad *damage.Record, rereads bool) (unlisted bool) {
	log := c.cfg.Log.With("backend", lb.ID.Short(), "segment", bad.Segment, "offset", bad.Offset, "id", bad.ID.Short(), "version", bad.Version)
	need, err := c.triage(b, bad, rereads)
	switch {
	case err != nil:
	case need == store.NeedAbsent:
		return true
	case need == store.NeedExpired:
		log.Info("bad record belongs to deleted data, and needs no repair")
		return false
	default:
		err = c.replaceRecord(b, lb.Group, bad)
	}
	switch {
	case err == nil:
		log.Info("bad record replaced with a copy from another group")
		return true
	case need == store.NeedSuperseded && hasNoCopy(err):
		b.Integrity().Dismiss(bad)
		log.Warn("bad record belongs to deleted or replaced data, and no other group has a copy of it")
	default:
		log.Debug("bad record cannot be replaced yet", "err", err)
	}
	return false
}

// triage is like [store.Integrity.Triage]. A record that turns out to be intact counts as absent.
func (c *Repairer) triage(b *store.Backend, bad *damage.Record, rereads bool) (store.Need, error) {
	var need store.Need
	var triageErr error
	err := c.cfg.Host.OnDisk(b.ID(), func() {
		need, triageErr = b.Integrity().Triage(bad)
		if triageErr == nil && need > store.NeedExpired && rereads && b.Integrity().Verify(bad.ID, bad.Version) {
			need = store.NeedAbsent
		}
	})
	if err != nil { // The function may still be running.
		return store.NeedLive, err
	}
	return need, triageErr
}

// hasNoCopy reports whether an error of [Host.Copy] shows that all other groups have responded, and that none has an intact copy.
func hasNoCopy(err error) bool {
	replicas, ok := errors.AsType[foci.Replicas](err)
	if !ok {
		return foci.KindOf(err) == foci.NotFound
	}
	return !slices.ContainsFunc(replicas, func(r foci.Replica) bool {
		kind := foci.KindOf(r.Err)
		return kind != foci.NotFound && kind != foci.Corrupt && kind != foci.Gone
	})
}

func (c *Repairer) replaceRecord(b *store.Backend, own foci.Group, bad *damage.Record) error {
	type copied struct {
		rec *record.Record
		err error
	}
	ended := make(chan copied, 1)
	c.cfg.Host.Copy(bad.ID, bad.Version, own, timeout, func(r *record.Record, err error) { ended <- copied{r, err} })
	got := <-ended
	if got.err != nil {
		return got.err
	}
	var replaceErr error
	if err := c.cfg.Host.OnDisk(b.ID(), func() { replaceErr = b.Integrity().Repair(bad, got.rec) }); err != nil {
		return err
	}
	return replaceErr
}
