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
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// A backup does not copy lock records, for two reasons. Only storage nodes may write them, and a range
// that is read early could lack the lock of a version in a range that is read later. Instead:
//
//  1. Save reads the lock of each version after it has saved all versions.
//  2. Restore loads the versions into buckets without object lock.
//  3. Restore enables object lock, applies each lock, and then sets the default retention.

// locksAtOnce is how many locks are read or applied concurrently.
const locksAtOnce = 32

// lockedBuckets returns the sorted names of a backup's buckets with object lock.
func lockedBuckets(m *archive.Description) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.Settings)), func(name string) bool { return !m.Settings[name].ObjectLock.Enabled })
}

// saveLocks writes the file of object locks if the manifest has a bucket with object lock.
func (b *saving) saveLocks(ctx context.Context, m *archive.Manifest) (err error) {
	buckets := lockedBuckets(&m.Description)
	if len(buckets) == 0 {
		return nil
	}
	m.Locks, err = archive.WriteLocks(b.fs, b.dir, func(add func(*archive.VersionLock) error) error {
		for _, bucket := range buckets {
			if err := b.readLocks(ctx, bucket, add); err != nil {
				return err
			}
		}
		return nil
	})
	m.Ended = time.Now().UTC()
	return err
}

// readLocks calls add for each version of a bucket that has a lock, one call at a time.
func (b *saving) readLocks(ctx context.Context, bucket string, add func(*archive.VersionLock) error) error {
	s := b.client.Session(client.SessionOptions{Timeout: requestTimeout})
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(locksAtOnce)
	var mu wait.Mutex // guards add
	var after client.ListVersionsOptions
	listed := b.retry(ctx, func() string { return "the versions of bucket " + bucket }, func(int) error {
		for v, err := range s.ListVersions(ctx, bucket, after) {
			if err != nil {
				return err
			}
			after.AfterKey, after.AfterVersion = v.Key, client.VersionID(v.Cursor.String()) // A retry continues here.
			if v.DeleteMarker {
				continue
			}
			eg.Go(func() error {
				l, err := b.readLock(ctx, s, foci.Name{Bucket: bucket, Key: v.Key}, v.Cursor)
				if l == nil {
					return err
				}
				mu.Lock()
				defer mu.Unlock()
				return add(l)
			})
		}
		return nil
	})
	return cmp.Or(eg.Wait(), listed)
}

// readLock returns the lock of a version, or nil if the version has no lock or has been deleted.
func (b *saving) readLock(ctx context.Context, s *client.Session, n foci.Name, id foci.Version) (*archive.VersionLock, error) {
	var lock client.ObjectLock
	err := b.retry(ctx, n.String, func(int) (err error) {
		lock, err = s.ObjectLock(ctx, n, client.VersionID(id.String()))
		if volume.IsDamaged(err) {
			b.losses.add(foci.Name{Bucket: rights.LocksOf(n.Bucket), Key: n.Key}, id)
			return nil
		}
		return ignoreNotFound(err)
	})
	if err != nil || lock == (client.ObjectLock{}) {
		return nil, err
	}
	l := &archive.VersionLock{Bucket: n.Bucket, Key: n.Key, Version: id.String()}
	if lock.Mode != "" {
		l.Until = lock.RetainUntil.UnixMicro()
	}
	switch {
	case lock.LegalHold:
		l.Hold = record.HoldOn
	case lock.HoldReleased:
		l.Hold = record.HoldOff
	}
	return l, l.Mode.UnmarshalText([]byte(lock.Mode))
}

func ignoreNotFound(err error) error {
	if foci.KindOf(err) == foci.NotFound {
		return nil
	}
	return err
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
			return r.failures.tolerate(r.retry(applying, describe, func(int) error { return ignoreNotFound(applyLock(applying, s, l)) }))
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
