package catalog

import (
	"context"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/record"
)

// AddLock enables object lock, and sets the default retention unless the bucket has one. The check and the change are
// atomic. AddLock reports whether the bucket has the given default afterwards. For the operation CreateBucket, it also
// enables versioning.
func (c *Catalog) AddLock(ctx context.Context, bucket, operation string, lock client.BucketLock) (bool, error) {
	want := record.BucketLock{Enabled: true, Days: lock.Days, Years: lock.Years}
	if err := want.Mode.UnmarshalText([]byte(lock.Mode)); err != nil {
		return false, err
	}
	if err := want.Check(); err != nil {
		return false, err
	}
	change := &layout.BucketChange{Name: bucket, ObjectLock: &want}
	if operation == "CreateBucket" {
		change.Versioning = record.VersioningEnabled
	}
	b, err := c.addDefaults(ctx, operation, change)
	got := b.ObjectLock
	return got.Mode == want.Mode && got.Days == want.Days && got.Years == want.Years, err
}

// AddDefaultEncryption is like [Catalog.AddLock] for the master key of the default encryption.
func (c *Catalog) AddDefaultEncryption(ctx context.Context, bucket, operation, key string) (bool, error) {
	b, err := c.addDefaults(ctx, operation, &layout.BucketChange{Name: bucket, Encryption: &key})
	return b.Encryption == key, err
}

// addDefaults makes a change that replaces no default, and returns the bucket's settings after the change.
func (c *Catalog) addDefaults(ctx context.Context, operation string, change *layout.BucketChange) (layout.Bucket, error) {
	p := peer.Of(c.session.Client())
	change.KeepDefaults = true
	if err := p.SetBucket(ctx, change, "S3 "+operation+" "+change.Name, peer.OptionsOf(c.session).Watch); err != nil {
		return layout.Bucket{}, layoutFault(err)
	}
	return p.Layout().Buckets[change.Name], nil
}
