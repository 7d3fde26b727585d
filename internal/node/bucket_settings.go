package node

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
)

// setBucket serves a request to change the settings of a bucket.
func (ls *layoutService) setBucket(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	leave, err := ls.takeTurn(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	next, err := ls.changeLayout(ctx, commit, q.Why, func(l *layout.Snapshot) (*layout.Layout, error) {
		base, err := ls.withBucketKey(ctx, l, q.SetBucket)
		if err != nil {
			return nil, err
		}
		next, err := base.EditBuckets().SetBucket(q.SetBucket)
		if err == nil {
			err = ls.peer.Load().CheckBucketChange(ctx, l, q.SetBucket)
		}
		return next, err
	})
	if err == nil && commit && q.SetBucket.ObjectLock != nil {
		next, err = ls.confirmObjectLock(ctx, q.SetBucket.Name, next)
	}
	if err != nil {
		return nil, err
	}
	return describeChange(next), nil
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

// checkOldRequest refuses to remove a versioned bucket for a client of release 0.3.0, which cannot
// check whether the bucket still has versions.
func (ls *layoutService) checkOldRequest(q *status.ChangeRequest) error {
	l := ls.layout.Load()
	if l != nil && q.Bucket != nil && q.Bucket.Remove && l.Buckets[q.Bucket.Name].Versioning != record.VersioningOff {
		return versionset.ErrOldClient
	}
	return nil
}
