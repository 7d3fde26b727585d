package s3

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/migrate"
	"github.com/foci-store/foci/internal/s3/oldversions"
	"github.com/foci-store/foci/internal/s3/s3err"
)

// versionScope names the keys whose versions an operation reads or changes.
type versionScope struct {
	bucket string
	key    string
	prefix bool // prefix reports that the scope includes all keys that begin with key.
}

// maxMigrationWait is how long a request waits for the migration of its keys.
const maxMigrationWait = 20 * time.Second

// requireMigrated first migrates the keys in a scope if they may still have versions in the format of
// an earlier release; see package migrate. It fails with ServiceUnavailable if that is not possible
// yet, or takes too long. The gateway calls it before every write, and before every read of a specific
// version or of a list of versions. It sends no request for a bucket that has been migrated.
func (s *Server) requireMigrated(ctx context.Context, scope versionScope) error {
	b := s.s.Client().Bucket(scope.bucket)
	pending := b.Migrating
	if !pending && b.Versioning == client.VersioningOff {
		v, err := s.settings.Find(ctx, "unmigrated/"+scope.bucket, s.cfg.Now(), func(ctx context.Context) (any, error) {
			return oldversions.Store{Session: s.s}.Pending(ctx, scope.bucket)
		})
		if err != nil {
			return err
		}
		pending, _ = v.(bool)
	}
	if !pending {
		return nil
	}
	if err := s.migrate(ctx, scope); err != nil {
		fault := s3err.ServiceUnavailable
		if s3err.IsFull(err) {
			fault = s3err.InsufficientStorage
		}
		return fault.With("The versions of bucket %s were stored by an earlier release and have not been migrated yet: %v. Send the request again later.", scope.bucket, err)
	}
	return nil
}

func (s *Server) migrate(ctx context.Context, scope versionScope) error {
	ctx, cancel := context.WithTimeout(ctx, maxMigrationWait)
	defer cancel()
	m, n := migrate.Migrator{Session: s.s}, foci.Name{Bucket: scope.bucket, Key: scope.key}
	isMigrating := func() bool { return s.s.Client().Bucket(scope.bucket).Migrating }
	err := m.Begin(ctx, scope.bucket)
	switch {
	case err != nil || !isMigrating():
		return err
	case scope.prefix:
		return m.Prefix(ctx, scope.bucket, scope.key)
	case n.Validate() != nil: // the operation reports the invalid key
		return nil
	}
	if err := m.Key(ctx, n); err != nil && isMigrating() {
		return err
	}
	return nil
}
