package volume

import (
	"context"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// Mark records in the layout that a file system has format 2, so that the nodes need not look for an upgrade. It
// requires administrator rights, and may be repeated.
func Mark(ctx context.Context, c *client.Client, bucket, why string) error {
	return peer.Of(c).SetBucket(ctx, &layout.BucketChange{Name: bucket, FileSystemFormat: fsformat.Format2}, why, nil)
}

// IsMarked reports whether [Mark] has marked the bucket, according to the client's layout.
func IsMarked(c *client.Client, bucket string) bool {
	return peer.Of(c).Layout().Buckets[bucket].FileSystemFormat != 0
}
