package catalog

import (
	"context"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// bucketPrefix is the key prefix of bucket records, which are empty objects.
const bucketPrefix = reserved.Marker

func bucketRecord(name string) foci.Name { return reserved.Name(bucketPrefix, name) }

// bucketCacheTime is how long a bucket counts as existing after it was seen. During that time a write
// can succeed even if another server has deleted the bucket. Such a write creates the bucket again.
const bucketCacheTime = reserved.CacheTime

// seenCacheTime is how long a server remembers one key of a bucket, to check cheaply that the bucket has
// objects.
const seenCacheTime = time.Hour

// RequireBucket fails with NoSuchBucket unless a bucket exists: it was created by an S3 client
// or by foci bucket create, or it has objects or versions.
func (c *Catalog) RequireBucket(ctx context.Context, name string) error {
	_, err := c.buckets.Find(ctx, name, c.now(), func(ctx context.Context) (none struct{}, err error) {
		found, err := c.withWitnesses().HasBucket(ctx, name)
		if err == nil && !found {
			err = s3err.NoSuchBucket
		}
		return none, err
	})
	return err
}

// Exists reports whether a name from a request belongs to an ordinary bucket. It returns false if the lookup fails.
func (c *Catalog) Exists(ctx context.Context, name string) bool {
	return foci.ValidateBucket(name) == nil && !rights.IsReserved(name) && c.RequireBucket(ctx, name) == nil
}

// HasBucket reports whether a bucket exists. If the bucket has no marker, it tries a key that this server has recently
// written, which saves a listing. It checks the marker first, because only the marker has a witness.
func (c *Catalog) HasBucket(ctx context.Context, name string) (bool, error) {
	if key, known := c.seen.Get(name, c.now()); known && !c.session.Client().HasBucket(name) {
		for _, n := range []foci.Name{bucketRecord(name), {Bucket: name, Key: key}} {
			if info, err := c.session.Stat(ctx, n); err == nil && (n.Bucket == name || info.Size == 0) { // A marker with content is pending.
				return true, nil
			}
		}
	}
	return c.session.BucketExists(ctx, name)
}

// isPending reports whether a bucket's marker is the claim of an unfinished creation. The ACL of such a creation must not
// apply, because a native write may have created a private bucket under the name since.
func (c *Catalog) isPending(ctx context.Context, bucket string) (bool, error) {
	marker, err := c.session.Stat(ctx, bucketRecord(bucket))
	if foci.KindOf(err) == foci.NotFound {
		return false, nil
	}
	return marker.Size > 0, err
}

// pinBucket writes the bucket's record if it has none. Without the record, a bucket that was created
// implicitly by its first object would vanish with its last object and leave its settings to the next
// bucket of that name. pinBucket bypasses the cache, which may still list a removed bucket.
func (c *Catalog) pinBucket(ctx context.Context, bucket string) error {
	o := client.PutOptions{IfAbsent: true}
	switch marker, err := c.session.Stat(ctx, bucketRecord(bucket)); {
	case err == nil && marker.Size > 0: // Settings refer to the marker's version, so a pending marker must become final first.
		o = client.PutOptions{IfVersion: marker.Version, Meta: client.Meta(marker.Meta)}
	case foci.KindOf(err) != foci.NotFound:
		return err
	}
	c.buckets.Forget(bucket)
	if err := c.RequireBucket(ctx, bucket); err != nil {
		return err
	}
	if !o.IfAbsent { // A final marker would put the unfinished creation's ACL in force.
		if err := c.Remove(ctx, bucket, ACL); err != nil {
			return err
		}
	}
	_, err := c.session.Put(ctx, bucketRecord(bucket), strings.NewReader(""), 0, o)
	return foci.Except(err, foci.PreconditionFailed)
}

// ForgetBucket drops the cached state of a bucket.
func (c *Catalog) ForgetBucket(bucket string) {
	c.buckets.Forget(bucket)
	for _, prefix := range reserved.Settings {
		c.settings.Forget(prefix + bucket)
	}
}

// StatBucket returns the current settings of a bucket.
func (c *Catalog) StatBucket(ctx context.Context, bucket string) (client.Bucket, error) {
	b, err := c.session.StatBucket(ctx, bucket)
	if foci.KindOf(err) == foci.NotFound {
		return b, s3err.NoSuchBucket.Because(err)
	}
	return b, err
}

// SetBucket changes the bucket's settings in the layout, which needs a majority of the keepers.
// It fails with AccessDenied if the editor may not weaken the bucket in that way.
func (c *Catalog) SetBucket(ctx context.Context, e Editor, bucket string, s client.BucketSettings) error {
	o, err := c.CheckSettings(ctx, e, bucket, s)
	if err != nil {
		return err
	}
	err = peer.With(c.session.Client(), o).SetBucket(ctx, bucket, s)
	switch kind := foci.KindOf(err); {
	case err == nil:
		return nil
	case kind == foci.NotFound:
		return s3err.NoSuchBucket.Because(err)
	case s3err.IsFull(err):
		return err
	case kind == foci.Unreachable, kind == foci.OutcomeUnknown:
		return s3err.ServiceUnavailable.With("%s", err.Error())
	case s.Versioning == client.VersioningSuspended && c.RequireLock(ctx, bucket, s3err.NoLock) == nil:
		return s3err.LockKeepsVersioning.Because(err)
	}
	return err
}

// Versioned reports whether a bucket's versioning is enabled or suspended, according to the newest
// layout that the gateway has seen.
func (c *Catalog) Versioned(bucket string) bool {
	return c.session.Client().Bucket(bucket).Versioning != client.VersioningOff
}

// RequireLock fails with the given error unless the bucket has object lock. It asks the cluster before
// it fails, because another gateway may just have enabled object lock.
func (c *Catalog) RequireLock(ctx context.Context, bucket string, missing *s3err.Fault) error {
	if c.HasLock(bucket) {
		return nil
	}
	b, err := c.StatBucket(ctx, bucket)
	if err == nil && b.ObjectLock == nil {
		return missing
	}
	return err
}

// HasLock reports whether the bucket has object lock in the newest layout that the gateway has seen.
func (c *Catalog) HasLock(bucket string) bool {
	return c.session.Client().Bucket(bucket).ObjectLock != nil
}
