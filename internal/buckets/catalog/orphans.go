package catalog

import (
	"context"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/restoring"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// TidySettings handles the settings that release 0.3.0 stored for buckets without a marker. If the bucket exists, it
// gets a marker, so that it keeps its settings when it becomes empty. Otherwise the setting is removed, so that a
// bucket that is later created implicitly by a put does not inherit the setting. TidySettings fails with Busy during a
// restore.
func (c *Catalog) TidySettings(ctx context.Context) error {
	for _, prefix := range reserved.Settings {
		for item, err := range c.session.List(ctx, reserved.Bucket, client.ListOptions{Prefix: prefix}) {
			if err == nil {
				err = c.tidySetting(ctx, prefix, strings.TrimPrefix(item.Key, prefix), item.Version)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// maxFirstWrite is the time that the upload of a bucket's first object may take.
const maxFirstWrite = 24 * time.Hour

// tidySetting handles one version of a setting. The version was read before the check that the bucket
// does not exist, so it cannot belong to a new bucket.
func (c *Catalog) tidySetting(ctx context.Context, prefix, bucket string, v foci.Version) error {
	if err := restoring.Refuse(ctx, c.session); err != nil { // The bucket's marker and objects may not be loaded yet.
		return err
	}
	if _, err := c.session.Stat(ctx, bucketRecord(bucket)); foci.KindOf(err) != foci.NotFound {
		return err
	}
	found, err := c.session.BucketExists(ctx, bucket)
	switch {
	case err != nil:
	case found && prefix == reserved.Publishing: // A marker would prevent a restore into the bucket.
	case prefix == reserved.Publishing && c.now().Sub(time.Unix(0, v.Time)) < maxFirstWrite: // This setting precedes its bucket.
	case found:
		_, err = c.session.Put(ctx, bucketRecord(bucket), strings.NewReader(""), 0, client.PutOptions{IfAbsent: true})
	default:
		_, err = c.session.RemoveIf(ctx, reserved.Name(prefix, bucket), client.Condition{IfVersion: v})
		c.settings.Forget(prefix + bucket)
	}
	return foci.Except(err, foci.PreconditionFailed) // PreconditionFailed means that another server or client was first.
}
