package catalog

import (
	"context"

	"github.com/foci-store/foci/client"
)

// Bound returns a variant of d that is tied to one bucket. A later bucket of the same name does not inherit the
// setting, even if release 0.5.0 removed the first bucket.
func Bound(d Document) *Document {
	d.bound = true
	return &d
}

// isLeftover reports whether the record of a bound setting belongs to a removed bucket. That is the case if the record
// does not refer to the bucket's present marker. A restore that gives a bucket a new marker must therefore store the
// bucket's settings again.
func (c *Catalog) isLeftover(ctx context.Context, bucket string, record *client.Info) (bool, error) {
	marker, err := c.Marker(ctx, bucket)
	return marker == "" || string(record.Meta) != marker, err
}
