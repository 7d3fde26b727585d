package catalog

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// Bound returns a setting like d that a later bucket of the same name does not inherit, even if release 0.5.0 removes the bucket.
func Bound(d Document) *Document {
	d.bound = true
	return &d
}

// markerVersion returns the version with which a bucket's marker was written, or zero if the bucket has no marker. The
// version from Stat would also change when a compare-and-set only confirms the marker.
func (c *Catalog) markerVersion(ctx context.Context, bucket string) (foci.Version, error) {
	o, err := c.session.StatChange(ctx, reserved.Bucket, client.Change{Key: bucketPrefix + bucket})
	if err != nil || !o.Exists {
		return foci.Version{}, err
	}
	return o.Newest, nil
}

// isLeftover reports whether the record of a bound setting belongs to a removed bucket. Such a record names another
// marker, and is older than the present marker. Neither test suffices alone: a restored bucket has a new marker, and
// clock skew can make a bucket's own record seem older than its marker.
func (c *Catalog) isLeftover(ctx context.Context, bucket string, record *client.Info) (bool, error) {
	marker, err := c.markerVersion(ctx, bucket)
	if err != nil {
		return false, err
	}
	return marker.IsZero() || string(record.Meta) != marker.String() && record.Version.Time < marker.Time, nil
}
