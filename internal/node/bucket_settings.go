package node

import (
	"context"
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
)

// setSettings serves a request to change the settings of buckets or the quotas of prefixes.
func (ls *layoutService) setSettings(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	settings, err := q.Settings()
	if err != nil {
		return nil, err
	}
	leave, err := ls.takeTurn(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	changes := layout.BucketChanges(settings)
	next, err := ls.changeSetting(ctx, commit, q.Why, func(l *layout.Snapshot) (*layout.Layout, error) {
		base, err := ls.withBucketKeys(ctx, l, changes)
		if err != nil {
			return nil, err
		}
		next, err := base.EditBuckets().Set(settings)
		if err != nil {
			return nil, err
		}
		for _, c := range changes {
			if err := l.CheckRoom(next, c.Name); err != nil {
				return nil, err
			}
		}
		return next, ls.peer.Load().CheckBucketChange(ctx, l, changes...)
	})
	if err == nil && commit {
		next, err = ls.confirmObjectLocks(ctx, changes, next)
	}
	if err != nil {
		return nil, err
	}
	return &status.Change{Epoch: next.Epoch}, nil
}

// setDefaultCompression serves a request to change the compression of new buckets.
func (ls *layoutService) setDefaultCompression(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	return epochOf(ls.changeSetting(ctx, commit, q.Why, func(l *layout.Snapshot) (*layout.Layout, error) {
		return l.EditBuckets().SetDefaultCompression(q.DefaultCompression)
	}))
}

// epochOf returns the response to a change that moves no data.
func epochOf(next *layout.Layout, err error) (*status.Change, error) {
	if err != nil {
		return nil, err
	}
	return &status.Change{Epoch: next.Epoch}, nil
}

var errUnchanged = errors.New("the layout already has the setting")

// changeSetting is like [layoutService.changeLayout], but returns the current layout if the change has no effect. The
// keepers must confirm that layout, because this node may have missed a change of the same setting.
func (ls *layoutService) changeSetting(ctx context.Context, commit bool, why string, change func(*layout.Snapshot) (*layout.Layout, error)) (*layout.Layout, error) {
	next, err := ls.changeLayout(ctx, commit, why, func(l *layout.Snapshot) (*layout.Layout, error) {
		next, err := change(l)
		if err == nil && commit && next.Repeats(l.Layout) && ls.keeper.Load().IsCurrent(ctx, l.Epoch) {
			return l.Layout, errUnchanged
		}
		return next, err
	})
	if errors.Is(err, errUnchanged) {
		return next, nil
	}
	return next, err
}

// takeTurn queues the layout changes that ordinary requests cause. Concurrent proposals would all have
// the same base epoch, so all but one would fail.
func (ls *layoutService) takeTurn(ctx context.Context) (leave func(), err error) {
	select {
	case ls.turn <- struct{}{}:
		return func() { <-ls.turn }, nil
	case <-ctx.Done():
		return nil, foci.Errorf(foci.Busy, "this node is busy with other layout changes; try again")
	}
}

// dropInterval returns the time between two searches for removed buckets that can leave the layout. Like all garbage
// collection, the search is more frequent if the upload age is very short.
func dropInterval(uploadAge time.Duration) time.Duration {
	if uploadAge <= 0 {
		return time.Minute
	}
	return min(uploadAge/4, time.Minute)
}
