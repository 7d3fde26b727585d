package volume

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// CheckFormat2 fails unless the cluster's feature level allows file systems of format 2.
func CheckFormat2(c *client.Client) error {
	if !peer.Of(c).Layout().Allows(feature.Recovery) {
		return feature.Recovery.Refuse("a file system of format 2")
	}
	return nil
}

// Fence makes the nodes refuse all programs that know only format 1 for a file system's bucket. When it returns nil,
// no read or write of such a program can reach a quorum. Call it before you store an object of format 2. It requires
// administrator rights, may be repeated, and cannot be undone.
func Fence(ctx context.Context, c *client.Client, bucket, why string) error {
	return peer.Of(c).SetBucket(ctx, &layout.BucketChange{Name: bucket, FileSystemFormat: fsformat.Format2}, why)
}

// IsFenced reports whether [Fence] has marked the bucket, according to the client's layout.
func IsFenced(c *client.Client, bucket string) bool {
	return peer.Of(c).Layout().Buckets[bucket].FileSystemFormat != 0
}

// chooseFormat validates the format of a new file system, and replaces 0 by the default.
func chooseFormat(c *client.Client, bucket string, format int) (int, error) {
	switch format {
	case 0:
		return peer.Of(c).Layout().DefaultFileSystemFormat(bucket), nil
	case fsformat.Format1:
		if IsFenced(c, bucket) {
			return 0, bucketError(foci.Invalid, bucket, ErrExists, "it has format 2; use another name, or remove it with foci fs rm")
		}
		return format, nil
	case fsformat.Format2:
		return format, CheckFormat2(c)
	}
	return 0, foci.Errorf(foci.Invalid, "file system format %d: want 1 or 2", format)
}
