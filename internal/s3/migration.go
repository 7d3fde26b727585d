package s3

import (
	"context"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/oldversions"
	"github.com/foci-store/foci/internal/s3/s3err"
)

// versionScope names the keys whose versions an operation reads or changes.
type versionScope struct {
	bucket string
	key    string
	prefix bool // prefix reports that the scope includes all keys that begin with key.
}

// requireMigrated fails with ServiceUnavailable if the keys in a scope may still have versions in the
// format of an earlier release; see package oldversions. The gateway calls it before every write,
// and before every read of a specific version or of a list of versions. It sends no request for a
// bucket that has a versioning state in the layout.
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
	if pending {
		return s3err.ServiceUnavailable.With("The versions of bucket %s were stored by an earlier release and have not been migrated yet. "+
			"Upgrade all nodes, and then send the request again.", scope.bucket)
	}
	return nil
}
