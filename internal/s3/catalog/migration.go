package catalog

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/s3/migrate"
	"github.com/foci-store/foci/internal/s3/oldversions"
	"github.com/foci-store/foci/internal/s3/s3err"
)

// Scope names the keys whose versions an operation reads or changes.
type Scope struct {
	Bucket string
	Key    string
	Prefix bool // Prefix reports that the scope includes all keys that begin with Key.
}

// maxMigrationWait is how long a request waits for the migration of its keys.
const maxMigrationWait = 20 * time.Second

// RequireMigrated first migrates the keys in a scope if they may still have versions in the format of
// an earlier release; see package migrate. It fails with ServiceUnavailable if that is not possible
// yet, or takes too long. The gateway calls it before every write, and before every read of a specific
// version or of a list of versions. It sends no request for a bucket that has been migrated.
func (c *Catalog) RequireMigrated(ctx context.Context, scope Scope) error {
	if pending, err := c.needsMigration(ctx, scope.Bucket); err != nil || !pending {
		return err
	}
	if err := c.migrate(ctx, scope); err != nil {
		fault := s3err.ServiceUnavailable
		if s3err.IsFull(err) {
			fault = s3err.InsufficientStorage
		}
		return fault.With("The versions of bucket %s were stored by an earlier release and have not been migrated yet: %v. Send the request again later.", scope.Bucket, err)
	}
	return nil
}

// needsMigration reports whether a bucket may still have versions in the format of an earlier release.
func (c *Catalog) needsMigration(ctx context.Context, bucket string) (bool, error) {
	if b := c.session.Client().Bucket(bucket); b.Migrating || b.Versioning != client.VersioningOff {
		return b.Migrating, nil
	}
	v, err := c.settings.Find(ctx, "unmigrated/"+bucket, c.now(), func(ctx context.Context) (any, error) {
		return oldversions.Store{Session: c.session}.Pending(peer.AllowWitnesses(ctx), bucket)
	})
	pending, _ := v.(bool)
	return pending, err
}

// RequireBucketMigrated calls [Catalog.RequireMigrated] for all keys of a bucket.
func (c *Catalog) RequireBucketMigrated(ctx context.Context, bucket string) error {
	return c.RequireMigrated(ctx, Scope{Bucket: bucket, Prefix: true})
}

func (c *Catalog) migrate(ctx context.Context, scope Scope) error {
	ctx, cancel := context.WithTimeout(ctx, maxMigrationWait)
	defer cancel()
	m, n := migrate.Migrator{Session: c.session}, foci.Name{Bucket: scope.Bucket, Key: scope.Key}
	isMigrating := func() bool { return c.session.Client().Bucket(scope.Bucket).Migrating }
	err := m.Begin(ctx, scope.Bucket)
	switch {
	case err != nil || !isMigrating():
		return err
	case scope.Prefix:
		return m.Prefix(ctx, scope.Bucket, scope.Key)
	case n.Validate() != nil: // the operation reports the invalid key
		return nil
	}
	if err := m.Key(ctx, n); err != nil && isMigrating() {
		return err
	}
	return nil
}
