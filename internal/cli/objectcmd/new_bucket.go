package objectcmd

import (
	"context"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
)

// bucketIsMissing reports whether a bucket is known not to exist, so that a write would create it. The
// result only decides whether to print a notice. A write can succeed where reads cannot, so the lookup
// is brief and its errors are ignored.
func bucketIsMissing(ctx context.Context, s *client.Session, bucket string) bool {
	if s.Client().HasBucket(bucket) {
		return false
	}
	timeout := probeTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/4)
	}
	ctx, cancel := context.WithTimeout(client.WithTrace(ctx, 0), timeout) // --trace shows only the write
	defer cancel()
	for range s.List(ctx, bucket, client.ListOptions{Limit: 1}) { // Most buckets have objects, so one request usually proves that the bucket exists.
		return false
	}
	exists, err := s.BucketExists(ctx, bucket)
	return err == nil && !exists
}

func reportNewBucket(a *command.App, bucket string) {
	a.Message("created bucket %s, which did not exist; foci bucket ls lists all buckets", bucket)
}
