package catalog

import (
	"context"

	"github.com/foci-store/foci/internal/remote/job"
)

// Marker returns a text that distinguishes a bucket from other buckets of the same name, or "" if the bucket has no marker.
func (c *Catalog) Marker(ctx context.Context, bucket string) (string, error) {
	v, err := job.Store{Session: c.session}.Marker(ctx, bucket)
	if err != nil || v.IsZero() {
		return "", err
	}
	return v.String(), nil
}

// EnsureMarker is like [Catalog.Marker], but first writes the marker of an existing bucket that has none.
func (c *Catalog) EnsureMarker(ctx context.Context, bucket string) (string, error) {
	if err := c.pinBucket(ctx, bucket); err != nil {
		return "", err
	}
	return c.Marker(ctx, bucket)
}
