package backup

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// createFileSystems creates the bucket of each file system. If the operator has created an ordinary
// bucket of that name, it is replaced by a file system's bucket with the same groups, quota and
// default encryption.
func (r *restoring) createFileSystems(ctx context.Context) error {
	for i := range r.m.FileSystems {
		name := r.m.FileSystems[i].Bucket
		err := r.retry(ctx, func() string { return "bucket " + name }, func(int) error {
			ctx, cancel := context.WithTimeout(ctx, r.patience)
			defer cancel()
			if err := createFileSystem(ctx, r.client, name); err != nil || !r.m.FileSystems[i].Format2 {
				return err
			}
			return volume.Fence(ctx, r.client, name, "foci restore")
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func createFileSystem(ctx context.Context, c *client.Client, name string) error {
	const why = "foci restore"
	if c.Bucket(name).Creating {
		if err := c.AwaitBucket(ctx, name); err != nil {
			return err
		}
	}
	b := c.Bucket(name)
	if c.HasBucket(name) {
		if b.FileSystem {
			return nil
		}
		if err := c.RemoveBucket(ctx, name, client.BucketOptions{Why: why}); err != nil {
			return err
		}
	}
	if !b.Creating {
		b.Groups = nil // The bucket keeps its groups, and follows a change of groups that is running.
	}
	if err := c.CreateBucket(ctx, name, client.BucketOptions{Groups: b.Groups, FileSystem: true, Why: why}); err != nil {
		return err
	}
	if !b.Encryption.IsZero() {
		return c.SetBucket(ctx, name, client.BucketSettings{Quota: b.Quota, Encryption: &b.Encryption, Why: why})
	}
	if b.Quota == nil {
		return nil
	}
	return c.SetBucket(ctx, name, client.BucketSettings{Quota: b.Quota, Why: why})
}

// isFileSystem reports whether the backup has a file system in the given bucket.
func (r *restoring) isFileSystem(bucket string) bool {
	_, found := slices.BinarySearchFunc(r.m.FileSystems, bucket, func(s archive.FileSystem, bucket string) int { return cmp.Compare(s.Bucket, bucket) })
	return found
}

// loadFileSystemFile stores the objects of one file.
func (r *restoring) loadFileSystemFile(ctx context.Context, name string) error {
	bucket, _, _ := archive.ParseFileSystemFileName(name)
	eg, ctx := errgroup.WithContext(ctx)
	budget := semaphore.NewWeighted(maxBytesInFlight)
	_, err := archive.ReadFileSystemFileWith(r.fs, r.dir, name, r.unwrap(ctx), func(key string, data []byte, sealedWith string) error {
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
	})
	if err != nil {
		err = &foci.Error{Kind: foci.KindOf(err), Where: r.fs.PathJoin(r.dir, name), Msg: "the file was verified but can no longer be read", Err: err}
	}
	return cmp.Or(eg.Wait(), err)
}

// skipFileSystem handles the error of loading a file. If the cluster has refused an object of a file
// system, the restore continues without that file system.
func (r *restoring) skipFileSystem(file string, err error) error {
	bucket, _, ok := archive.ParseFileSystemFileName(file)
	if !ok {
		return err
	}
	r.broken.Store(bucket, true)
	return r.failures.tolerate(fmt.Errorf("file system %s is not restored: %w", bucket, err))
}

// maxPutsInFlight limits the objects of one file that are stored at a time.
const maxPutsInFlight = 128

// put stores an object of a file system. The write is exempt from the quota, because a file system
// may be over its quota.
func (r *restoring) put(ctx context.Context, n foci.Name, data []byte, o client.PutOptions) error {
	s := r.client.Session(client.SessionOptions{FileSystem: client.FileSystemAccepted})
	return r.retry(ctx, n.String, func(int) error {
		_, err := s.Put(ctx, n, bytes.NewReader(data), int64(len(data)), o)
		return err
	})
}

// writeSuperblocks makes the file systems mountable. Call it only after the marker records that all their
// other objects are stored. Otherwise a repeated run could store those objects again, and overwrite the
// changes of a mount.
func (r *restoring) writeSuperblocks(ctx context.Context) error {
	for i := range r.m.FileSystems {
		s := &r.m.FileSystems[i]
		if _, broken := r.broken.Load(s.Bucket); broken {
			continue
		}
		err := r.put(ctx, foci.Name{Bucket: s.Bucket, Key: fsformat.SuperKey}, s.Superblock, client.PutOptions{IfAbsent: true})
		if err != nil && foci.KindOf(err) != foci.PreconditionFailed {
			return err
		}
	}
	return nil
}
