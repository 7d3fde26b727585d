package catalog

import (
	"context"
	"errors"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/buckets/oldversions"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

const (
	maxMigrationWait = 20 * time.Second // maxMigrationWait is how long a request waits for the migration of its bucket.
	migrationPoll    = 250 * time.Millisecond
)

// RequireBucketMigrated waits until the nodes have migrated the versions that release 0.3.0 stored in a bucket; see
// package oldversions. It fails with ServiceUnavailable if that takes too long. Call it before a write, which would
// otherwise replace a current version without keeping it. Also call it before reading a specific version or listing
// versions.
func (c *Catalog) RequireBucketMigrated(ctx context.Context, bucket string) error {
	if pending, err := c.needsMigration(ctx, bucket); err != nil || !pending {
		return err
	}
	if err := c.awaitMigration(ctx, bucket); err != nil {
		return s3err.ServiceUnavailable.With("The versions of bucket %s were stored by an earlier release and have not been migrated yet: %v. Send the request again later.", bucket, err)
	}
	return nil
}

// needsMigration reports whether a bucket may still have versions in the format of an earlier release.
func (c *Catalog) needsMigration(ctx context.Context, bucket string) (bool, error) {
	if b := c.session.Client().Bucket(bucket); b.Migrating || b.Versioning != client.VersioningOff {
		return b.Migrating, nil
	}
	v, err := c.settings.Find(ctx, "unmigrated/"+bucket, c.now(), func(ctx context.Context) (any, error) {
		return oldversions.Store{Session: c.withWitnesses().session}.Pending(ctx, bucket)
	})
	pending, _ := v.(bool)
	return pending, err
}

// awaitMigration begins the migration itself, because the nodes may need a minute to find a restored bucket.
func (c *Catalog) awaitMigration(ctx context.Context, bucket string) error {
	ctx, cancel := context.WithTimeout(ctx, maxMigrationWait)
	defer cancel()
	if err := (oldversions.Store{Session: c.session}).Begin(ctx, bucket); err != nil {
		return err
	}
	for c.session.Client().Bucket(bucket).Migrating {
		if !wait.For(ctx, migrationPoll) {
			return errors.New("the migration is still running, and the nodes' logs name any version that holds it up")
		}
	}
	return nil
}
