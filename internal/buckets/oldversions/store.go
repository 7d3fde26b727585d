package oldversions

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// Store reads the version records of earlier releases.
type Store struct{ Session *client.Session }

// Any reports whether a bucket has version records.
func (s Store) Any(ctx context.Context, bucket string) (bool, error) {
	page, err := s.Session.ListPage(ctx, reserved.Bucket, client.ListOptions{Prefix: records + bucket + "/", Limit: 1})
	return len(page.Items) > 0, err
}

// Pending reports whether an earlier release enabled versioning for a bucket, and the migration of
// the bucket's versions has not finished.
func (s Store) Pending(ctx context.Context, bucket string) (bool, error) {
	if b := s.Session.Client().Bucket(bucket); b.Migrating || b.Versioning != client.VersioningOff {
		return b.Migrating, nil
	}
	_, err := s.Session.Stat(ctx, reserved.Name(reserved.Versioning, bucket))
	if err == nil { // the setting may be left over from a bucket that was removed
		return s.Session.BucketExists(ctx, bucket)
	}
	if foci.KindOf(err) == foci.NotFound {
		return false, nil
	}
	return false, err
}
