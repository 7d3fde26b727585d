package oldversions

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/restoring"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Why is the reason that the layout's history gives for the steps of a migration.
const Why = "migration of the versions of an earlier release"

// Begin marks a bucket as migrating. It does nothing if the layout already has the bucket's versioning state, or if no
// earlier release has set a versioning state. Once the bucket is marked, the nodes import its records. Begin fails with
// Busy while a backup is being restored.
func (s Store) Begin(ctx context.Context, bucket string) error {
	if s.Session.Client().Bucket(bucket).Versioning != client.VersioningOff {
		return nil
	}
	b, err := s.Session.StatBucket(ctx, bucket)
	if foci.KindOf(err) == foci.NotFound || err == nil && b.Versioning == client.VersioningOff {
		return nil
	}
	if err == nil {
		err = restoring.Refuse(ctx, s.Session)
	}
	if err != nil {
		return err
	}
	change := &layout.BucketChange{Name: bucket, Versioning: record.VersioningEnabled, IfOff: true, Legacy: true}
	if b.Versioning == client.VersioningSuspended {
		change.Versioning = record.VersioningSuspended
	}
	return peer.Of(s.Session.Client()).SetBucket(ctx, change, Why, peer.OptionsOf(s.Session).Watch)
}
