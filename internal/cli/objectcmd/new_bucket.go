package objectcmd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// bucketIsMissing reports whether a bucket is known not to exist, so that a write would create it. A write
// can succeed where reads cannot, so the errors of the lookup are ignored.
func bucketIsMissing(ctx context.Context, s *client.Session, bucket string, timeout time.Duration) bool {
	if s.Client().HasBucket(bucket) {
		return false
	}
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

// prepareBucket reports whether a write creates its bucket. If the write would not give the new bucket the default
// settings, prepareBucket creates the bucket itself. That happens if a removed bucket or an interrupted creation has left
// something under the name, or if the default that the write would use is outdated.
func prepareBucket(ctx context.Context, s *client.Session, bucket string) (isNew bool, err error) {
	l, timeout := peer.Of(s.Client()).Layout(), probeTimeout
	isMisplaced := l.InheritsPlacement(bucket) || l.IsDefaultOutdated()
	if isMisplaced {
		timeout = creationTimeout
	}
	if !bucketIsMissing(ctx, s, bucket, timeout) {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(client.WithTrace(ctx, 0), creationTimeout)
	defer cancel()
	if !isMisplaced && !l.Buckets[bucket].Removed {
		if _, err := s.Stat(ctx, reserved.Name(reserved.Marker, bucket)); err != nil { // A missing bucket's marker is pending.
			return true, reservePublishing(ctx, s, bucket)
		}
	}
	_, err = s.MakeBucket(ctx, bucket, client.BucketSpec{Why: command.Invocation(), AdminsPublish: true})
	if errors.Is(err, client.ErrBucketExists) {
		return false, nil
	}
	// Without the right to create the bucket, let the write use an earlier default, which is still a valid redundancy.
	// The exception is a wide default code, which raises the default replicas to as many as 13.
	if foci.KindOf(err) == foci.Denied && (!isMisplaced || !l.Buckets[bucket].Removed && !l.NewPlacement().Code.IsWide()) {
		return true, nil
	}
	if foci.KindOf(err) == foci.Denied {
		return false, &foci.Error{
			Kind: foci.Denied, Where: "bucket " + bucket, Msg: "the bucket does not exist, and only an administrator can give it the default redundancy",
			Fix: "run foci bucket create " + bucket + " with an administrator credential",
		}
	}
	if err != nil {
		return false, fmt.Errorf("create bucket %s with the default redundancy: %w", bucket, err)
	}
	return true, nil
}

// reservePublishing keeps writers from publishing a bucket that an administrator's write is about to create.
func reservePublishing(ctx context.Context, s *client.Session, bucket string) error {
	if !peer.Of(s.Client()).IsAdmin() || rights.IsReserved(bucket) {
		return nil
	}
	who := strings.NewReader(reserved.AdminsPublish)
	ordinary := s.Client().Session(client.SessionOptions{}) // The write's options, such as its encryption, do not apply.
	if _, err := ordinary.Put(ctx, reserved.Name(reserved.Publishing, bucket), who, who.Size(), client.PutOptions{}); err != nil {
		return fmt.Errorf("create bucket %s: %w", bucket, err)
	}
	return nil
}

const creationTimeout = 30 * time.Second

func reportNewBucket(a *command.App, bucket string) {
	a.Message("created bucket %s, which did not exist; foci bucket ls lists all buckets", bucket)
}
