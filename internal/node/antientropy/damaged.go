package antientropy

import (
	"context"
	"errors"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/damage"
	"github.com/foci-store/foci/internal/storage/store"
)

// Damaged reports that a backend has found damage. The repair then starts at once, unless repairs run only on request.
// Damaged never blocks.
func (c *Repairer) Damaged() {
	if c.cfg.Every < 0 {
		return
	}
	wait.Signal(c.damaged)
}

// Irreparable counts the records of a backend for which the last repair found no intact copy. It counts only records
// that are still needed.
func (c *Repairer) Irreparable(b foci.BackendID) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lost[b]
}

// damageOutcome is the result of an attempt to repair a record.
type damageOutcome int

const (
	stillListed damageOutcome = iota
	unlisted                  // unlisted means that the record has left the backend's list of damaged records.
	irreparable               // irreparable means that the record is needed, and that no group has an intact copy.
)

// replaceDamaged replaces the known damaged records of the node's backends with copies from other groups. If the
// rereads argument is true, it first checks that each record is still unreadable. Only a round that an operator has
// requested makes that check, because a failing disk is slow to read a bad sector.
//
// A backend lists only a limited number of damaged records. If that list had overflowed and has
// room again, replaceDamaged requests a scrub to find the rest.
func (c *Repairer) replaceDamaged(ctx context.Context, rereads bool) {
	c.cfg.Host.Own(func(lb *layout.Backend, b *store.Backend) {
		all, more := b.Integrity().Repairable()
		outcomes := map[damageOutcome]uint64{}
		for _, bad := range all {
			if ctx.Err() != nil {
				return
			}
			outcomes[c.resolveDamage(ctx, b, lb, &bad, rereads)]++
		}
		c.replaceUnnamed(ctx, b, lb, outcomes)
		b.Integrity().SaveDamage()
		c.mu.Lock()
		c.lost[lb.ID] = outcomes[irreparable]
		c.mu.Unlock()
		if more && outcomes[unlisted] > 0 {
			if err := b.Integrity().RequestScrub(); err != nil {
				c.cfg.Log.Warn("the backend's list of bad records has overflowed, and the scrub to find the unlisted records cannot start", "backend", lb.ID.Short(), "err", err)
			}
		}
	})
}

// replaceUnnamed repairs the records in the damaged ranges that have no readable headers, and counts the outcomes.
// A repair can reveal another range, so replaceUnnamed searches until no range is left.
func (c *Repairer) replaceUnnamed(ctx context.Context, b *store.Backend, lb *layout.Backend, outcomes map[damageOutcome]uint64) {
	search := b.Integrity().NewSearch()
	for search != nil && ctx.Err() == nil {
		bad, err := c.nextDamaged(ctx, b, search)
		switch {
		case err != nil:
			c.cfg.Log.Debug("the search for the records in a damaged range has stopped", "backend", lb.ID.Short(), "err", err)
			return
		case bad == nil:
			search = b.Integrity().NewSearch()
		default:
			outcomes[c.resolveDamage(ctx, b, lb, bad, true)]++
		}
	}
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

// resolveDamage repairs a damaged record, or dismisses the damage if it lies in deleted data that cannot be repaired.
func (c *Repairer) resolveDamage(ctx context.Context, b *store.Backend, lb *layout.Backend, bad *damage.Record, rereads bool) damageOutcome {
	log := c.cfg.Log.With("backend", lb.ID.Short(), "segment", bad.Segment, "offset", bad.Offset, "id", bad.ID.Short(), "version", bad.Version)
	need, err := c.triage(b, bad, rereads)
	switch {
	case err != nil:
	case need == store.NeedAbsent:
		return unlisted
	case need == store.NeedExpired:
		log.Info("bad record belongs to deleted data, and needs no repair")
		return stillListed
	default:
		err = c.replaceRecord(b, lb.Group, bad)
	}
	isLost := hasNoCopy(err) || c.lacksShards(ctx, bad, err)
	switch {
	case err == nil:
		log.Info("bad record replaced with a copy from another group")
		return unlisted
	case need == store.NeedSuperseded && isLost:
		b.Integrity().Dismiss(bad)
		log.Warn("bad record belongs to deleted or replaced data, and no other group has a copy of it")
	case isLost:
		log.Debug("bad record has no intact copy in any group", "err", err)
		return irreparable
	default:
		log.Debug("bad record cannot be replaced yet", "err", err)
	}
	return stillListed
}

// triage is like [store.Integrity.Triage]. A record that turns out to be intact gets the result NeedAbsent.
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
	return allFailedWith(replicas, foci.NotFound, foci.Corrupt, foci.Gone)
}

func allFailedWith(replicas foci.Replicas, kinds ...foci.Kind) bool {
	return !slices.ContainsFunc(replicas, func(r foci.Replica) bool { return !slices.Contains(kinds, foci.KindOf(r.Err)) })
}

// lacksShards reports whether [Host.Copy] has failed because all other groups together have too few intact shards. A group
// that cannot decode the record responds with NoQuorum, as it does after a timeout, so only a census proves the loss.
func (c *Repairer) lacksShards(ctx context.Context, bad *damage.Record, copyErr error) bool {
	replicas, ok := errors.AsType[foci.Replicas](copyErr)
	if !ok || !allFailedWith(replicas, foci.NotFound, foci.Corrupt, foci.Gone, foci.NoQuorum) {
		return false
	}
	l := c.cfg.Host.Layout()
	var census erasure.Census
	for _, r := range replicas {
		owner, _, _ := l.Owner(r.Group, bad.ID) // Without an owner, the request fails.
		q := &wire.Inspect{Target: wire.Target{Epoch: l.Epoch, Group: r.Group, Backend: owner}, ID: bad.ID, Version: bad.Version}
		m, err := c.cfg.Host.Call(ctx, q, timeout)
		form, ok := m.(*wire.Inspected)
		if err != nil || !ok {
			return false
		}
		census.Reports = append(census.Reports, erasure.Report{Group: r.Group, Inspected: *form})
	}
	return census.Spare() < 0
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
