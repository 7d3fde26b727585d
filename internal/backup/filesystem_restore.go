package backup

import (
	"bytes"
	"cmp"
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/backup/held"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// createFileSystems creates the bucket of each file system. If the operator has created an ordinary
// bucket of that name, it is replaced by a file system's bucket with the same groups, quota,
// compression and default encryption.
func (r *restoring) createFileSystems(ctx context.Context) error {
	for i := range r.m.FileSystems {
		if err := r.createFileSystem(ctx, &r.m.FileSystems[i], r.m.FileSystems[i].Bucket); err != nil {
			return err
		}
	}
	return nil
}

// createFileSystem creates the bucket with the given name for a file system of the backup. The bucket does not get the
// flag that [volume.Mark] sets, so that the nodes check whether the restored file system needs an upgrade.
func (r *restoring) createFileSystem(ctx context.Context, s *archive.FileSystem, name string) error {
	return r.retry(ctx, func() string { return "bucket " + name }, func(int) error {
		ctx, cancel := context.WithTimeout(ctx, r.patience)
		defer cancel()
		return r.createFileSystemBucket(ctx, s.Bucket, name)
	})
}

func (r *restoring) createFileSystemBucket(ctx context.Context, from, name string) error {
	c, why := r.client, restoreReason
	if c.Bucket(name).Creating {
		if err := c.AwaitBucket(ctx, name); err != nil {
			return err
		}
	}
	b, existed := c.Bucket(name), c.HasBucket(name)
	if existed {
		if b.FileSystem {
			return nil
		}
		if err := c.RemoveBucket(ctx, name, client.BucketOptions{Why: why}); err != nil {
			return err
		}
	}
	var o client.BucketOptions
	switch l := r.peer.Layout(); {
	case b.Automatic && b.FixedReplicas && b.Erasure == nil:
		o.Replicas = len(b.Groups)
	case b.Creating:
		o.Groups = b.Groups
	case l.Buckets[name].Removed: // The bucket keeps its placement, or the target of a change that is running.
		p := l.TargetOf(name)
		o = client.BucketOptions{Groups: p.Groups, Erasure: p.Erasure(), AcceptLowerRedundancy: true}
	}
	if !existed {
		o, b.Compression = r.placement(from), ""
	}
	o.FileSystem, o.Quota, o.Encryption, o.Why = true, b.Quota, b.Encryption.OrDefault(), why
	o.Compression = cmp.Or(b.Compression, client.CompressionOff) // Override the cluster's default. The saved setting is applied later.
	err := c.CreateBucket(ctx, name, o)
	if r.refusesPlacement(name, &o, err) {
		o.Groups, o.Replicas, o.Erasure, o.ErasureMinSize = nil, 0, "", 0
		err = c.CreateBucket(ctx, name, o)
	}
	return err
}

// loadFileSystem stores the intact objects of one unit in a bucket.
func (r *restoring) loadFileSystem(ctx context.Context, unit int, bucket string) error {
	// Every run reads a damaged unit again, in order to report the lost objects. An earlier run may have made the file
	// system mountable.
	complete := false
	if r.damaged[unit] {
		var err error
		if complete, err = r.exists(ctx, foci.Name{Bucket: bucket, Key: fsformat.SuperKey}); err != nil {
			return err
		}
	}
	eg, ctx := errgroup.WithContext(ctx)
	budget := semaphore.NewWeighted(maxBytesInFlight)
	err := r.from.fileSystemObjects(ctx, unit, r.unwrap(ctx), func(key string, data []byte, sealedWith string) error {
		if complete {
			return nil
		}
		if key == fsformat.CatalogKey {
			var err error
			if data, err = r.holdSchedule(ctx, unit, bucket, data); err != nil {
				return err
			}
		}
		cost := min(max(int64(len(data)), maxBytesInFlight/maxPutsInFlight), maxBytesInFlight)
		if err := budget.Acquire(ctx, cost); err != nil {
			return err
		}
		eg.Go(func() error {
			defer budget.Release(cost)
			err := r.put(ctx, foci.Name{Bucket: bucket, Key: key}, data, client.PutOptions{Encryption: client.Encryption{Key: sealedWith}})
			r.Progress.Bytes.Add(int64(len(data)))
			return err
		})
		return nil
	}, func(damage error) {
		r.salvaged.Store(bucket, true)
		r.failures.add(fmt.Errorf("file system %s is damaged: %w", bucket, damage))
	})
	return cmp.Or(eg.Wait(), err)
}

// holdSchedule returns the catalog to store. If the snapshot schedule must wait for a confirmation, the returned
// catalog lacks the schedule.
func (r *restoring) holdSchedule(ctx context.Context, unit int, bucket string, saved []byte) (catalog []byte, err error) {
	s, super := r.client.Session(client.SessionOptions{}), r.m.FileSystem(r.units[unit].fileSystem).Superblock
	err = r.retry(ctx, held.Name(held.SnapshotSchedule, bucket).String, func(int) (err error) {
		catalog, err = held.StoreSchedule(ctx, s, bucket, super, saved)
		return err
	})
	if err == nil && !bytes.Equal(catalog, saved) {
		r.warn("the snapshot schedule of file system %s is off until you run foci confirm-restore, because it would delete restored snapshots", bucket)
	}
	return catalog, err
}

func (r *restoring) exists(ctx context.Context, n foci.Name) (found bool, err error) {
	s := peer.With(r.client.Session(client.SessionOptions{}), peer.Options{FileSystem: wire.AccessAccepted})
	err = r.retry(ctx, n.String, func(int) error {
		_, err := s.Stat(ctx, n)
		found = err == nil
		return foci.Except(err, foci.NotFound)
	})
	return found, err
}

// requireMountable fails with Corrupt if damage has destroyed an object that every mount of the file system needs. The
// loss of any other object affects only some files, whose calls then fail.
func (r *restoring) requireMountable(ctx context.Context, s *archive.FileSystem, bucket string) error {
	if _, salvaged := r.salvaged.Load(bucket); !salvaged {
		return nil
	}
	required := []string{fsformat.CounterKey}
	if s.Format2 {
		required = append(required, fsformat.CatalogKey)
	}
	for _, key := range required {
		n := foci.Name{Bucket: bucket, Key: key}
		found, err := r.exists(ctx, n)
		if err != nil {
			return err
		}
		if !found {
			return &foci.Error{
				Kind: foci.Corrupt, Where: n.String(), Msg: "the backup has lost this object, without which the file system cannot be mounted",
				Fix: "run foci fs rm " + bucket + ", and restore the file system from another backup with --bucket",
			}
		}
	}
	r.warn("file system %s is restored without its damaged blocks and pages: run foci fs check %s to list the affected files", bucket, bucket)
	return nil
}

// skipFileSystem handles an error that leaves a file system unusable. If the cluster has refused one of its objects, or
// if the cause is damage, the restore continues without that file system.
func (r *restoring) skipFileSystem(bucket string, err error) error {
	r.broken.Store(bucket, true)
	err = fmt.Errorf("file system %s is not restored: %w", bucket, err)
	if isDamage(err) {
		r.failures.add(err)
		return nil
	}
	return r.failures.tolerate(err)
}

// maxPutsInFlight limits the objects of one file that are stored at a time.
const maxPutsInFlight = 128

// put stores an object of a file system. The write is exempt from the quota, because a file system
// may be over its quota. With o.IfAbsent, put keeps an existing object and returns nil.
func (r *restoring) put(ctx context.Context, n foci.Name, data []byte, o client.PutOptions) error {
	s := peer.With(r.client.Session(client.SessionOptions{}), peer.Options{FileSystem: wire.AccessAccepted})
	return r.retry(ctx, n.String, func(int) error {
		_, err := s.Put(ctx, n, bytes.NewReader(data), int64(len(data)), o)
		if o.IfAbsent && foci.KindOf(err) == foci.PreconditionFailed {
			return nil
		}
		return err
	})
}

// writeSuperblocks makes the file systems mountable. Call it only after the restore's marker object shows that all
// their other objects are stored. Otherwise a repeated run could store those objects again, and overwrite the changes
// of a mount.
func (r *restoring) writeSuperblocks(ctx context.Context) error {
	for i := range r.m.FileSystems {
		s := &r.m.FileSystems[i]
		if _, broken := r.broken.Load(s.Bucket); broken {
			continue
		}
		if err := r.requireMountable(ctx, s, s.Bucket); err != nil {
			if err := r.skipFileSystem(s.Bucket, err); err != nil {
				return err
			}
			continue
		}
		err := r.put(ctx, foci.Name{Bucket: s.Bucket, Key: fsformat.SuperKey}, s.Superblock, client.PutOptions{IfAbsent: true, Meta: volume.NewOrigin()})
		if err != nil {
			return err
		}
	}
	return nil
}
