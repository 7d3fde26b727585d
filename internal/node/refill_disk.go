package node

import (
	"cmp"
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/disklife"
)

// refill serves a request to refill one of this node's disks. It refills the backends that need it, beginning with the
// main backend, and changes nothing if the layout would refuse any of them.
func (ls *layoutService) refill(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	q.Refill = cmp.Or(q.Refill, q.Merge)
	ids := []foci.BackendID{q.Refill}
	if l := ls.layout.Load(); l != nil {
		for _, lb := range l.BackendsOn(q.Refill) {
			if lb.IsExtra() {
				ids = append(ids, lb.ID)
			}
		}
	}
	if len(ids) == 1 {
		return ls.refillBackend(ctx, q, commit, false)
	}
	done, err := ls.refillAll(ctx, q, ids, false)
	if err != nil {
		return nil, err
	}
	isOutdated := func(id foci.BackendID) bool { return ls.backends.refusal(id).life.State == disklife.Outdated }
	if !q.Merge.IsZero() && !slices.ContainsFunc(ids, isOutdated) {
		return nil, nothingToMerge(q.Merge)
	}
	if !commit {
		return done, nil
	}
	return ls.refillAll(ctx, q, ids, true)
}

// refillAll refills the backends of a disk in turn. If no backend needs a refill, it returns the first backend's error.
func (ls *layoutService) refillAll(ctx context.Context, q *status.ChangeRequest, ids []foci.BackendID, commit bool) (*status.Change, error) {
	var all *status.Change
	var first error
	for _, id := range ids {
		part := *q
		part.Refill = id
		done, err := ls.refillBackend(ctx, &part, commit, true)
		b, r := ls.backends.find(id), ls.backends.refusal(id)
		isIntact := b.Backend != nil && !b.hasDamagedLog() && ls.backends.lost(id) == nil
		switch {
		case err == nil && all == nil:
			all = done
		case err == nil:
			all.Epoch, all.Transfers = done.Epoch, append(all.Transfers, done.Transfers...)
		case isIntact && foci.KindOf(err) == foci.Invalid, r.opening != nil,
			r.life.AwaitsMain() && foci.KindOf(err) != foci.Invalid, ls.layout.Load().Backend(id) == nil:
			first = cmp.Or(first, err)
		default:
			return nil, err
		}
	}
	if all == nil {
		return nil, first
	}
	return all, nil
}
