package backup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/protocol/record"
)

// A restore does not load lock records, because only storage nodes may write them. Instead:
//
//  1. SaveTo reads the lock records again after it has saved all versions.
//  2. Restore loads the versions into buckets without object lock.
//  3. Restore enables object lock, applies each lock, and then sets the default retention.

// locksAtOnce is how many locks are read or applied concurrently.
const locksAtOnce = 32

// lockedBuckets returns the sorted names of a backup's buckets with object lock.
func lockedBuckets(m *archive.Description) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.Settings)), func(name string) bool { return !m.Settings[name].ObjectLock.Enabled })
}

func verifyLocks(ctx context.Context, m *archive.Manifest, dir string, o *Options) error {
	defer o.Progress.Bytes.Add(m.Locks.Size)
	return archive.ReadLocks(o.fs, dir, m.Locks, func(*archive.VersionLock) error { return context.Cause(ctx) })
}

// requireNoLocks fails if a bucket of the new cluster has object lock. Its default retention would
// replace the locks in the backup.
func (r *restoring) requireNoLocks() error {
	for name, b := range r.peer.Layout().Buckets {
		if b.ObjectLock.Enabled {
			return &foci.Error{
				Kind: foci.Invalid, Where: "bucket " + name, Msg: "a restore needs a cluster in which no bucket has object lock yet",
				Fix: "remove the bucket, or create it again without object lock; the restore enables object lock where the backup has it",
			}
		}
	}
	return nil
}

// applyLocks gives the restored buckets and versions their object locks. It can be repeated.
func (r *restoring) applyLocks(ctx context.Context) error {
	if len(lockedBuckets(r.m)) == 0 {
		return nil
	}
	for _, name := range lockedBuckets(r.m) {
		if err := r.setBucketLock(ctx, name, record.BucketLock{}); err != nil {
			return err
		}
	}
	s := r.client.Session(client.SessionOptions{Timeout: requestTimeout})
	eg, applying := errgroup.WithContext(ctx)
	eg.SetLimit(locksAtOnce)
	read := r.from.locks(applying, Selection{}, func(l *archive.VersionLock) error {
		eg.Go(func() error {
			describe := func() string { return fmt.Sprintf("the lock of %v, version %s", l.Name(), l.Version) }
			// The backup may lack a version that was written while it ran.
			return r.failures.tolerate(r.retry(applying, describe, func(int) error { return foci.Except(applyLock(applying, s, l), foci.NotFound) }))
		})
		return context.Cause(applying)
	}, r.failures.add)
	if err := cmp.Or(eg.Wait(), read); err != nil {
		return err
	}
	for _, name := range lockedBuckets(r.m) {
		if l := r.m.Settings[name].ObjectLock; l.Mode != 0 {
			if err := r.setBucketLock(ctx, name, l); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *restoring) setBucketLock(ctx context.Context, name string, l record.BucketLock) error {
	lock := &client.BucketLock{Mode: client.RetentionMode(l.Mode.String()), Days: l.Days, Years: l.Years}
	return r.retry(ctx, func() string { return "the object lock of bucket " + name }, func(int) error {
		return r.client.SetBucket(ctx, name, client.BucketSettings{ObjectLock: lock, Why: restoreReason})
	})
}

func applyLock(ctx context.Context, s *client.Session, l *archive.VersionLock) (err error) {
	id := client.VersionID(l.Version)
	if l.Mode != 0 {
		err = s.SetRetention(ctx, l.Name(), id, client.RetentionMode(l.Mode.String()), time.UnixMicro(min(l.Until, record.MaxUntil)))
	}
	if err == nil && l.Hold != 0 {
		err = s.SetLegalHold(ctx, l.Name(), id, l.Hold == record.HoldOn)
	}
	return err
}
