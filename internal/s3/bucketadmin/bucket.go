package bucketadmin

import (
	"context"
	"fmt"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/s3/upload"
)

// DefaultAge is the retention age to use if only a number of versions is given. It gives reads of a
// replaced version time to finish.
const DefaultAge = time.Minute

// CheckRetention validates the history retention of a new bucket.
func CheckRetention(r client.Retention) error {
	if r.Versions < 0 || r.Versions > compaction.MaxVersions || r.Age < time.Millisecond {
		return foci.Errorf(foci.Invalid, "want 0 to %d versions, and at least 1ms", compaction.MaxVersions)
	}
	return nil
}

// Groups validates group numbers.
func Groups(all []uint) (groups []foci.Group, err error) {
	for _, g := range all {
		if g == 0 || g > 1<<31 {
			return nil, foci.Errorf(foci.Invalid, "group %d: group numbers start at 1; run foci layout show to list the groups", g)
		}
		groups = append(groups, foci.Group(g))
	}
	return groups, nil
}

// Creation describes a new bucket.
type Creation struct {
	client.BucketOptions
	Encryption client.Encryption  // Encryption is the default encryption, or zero.
	Lock       *client.BucketLock // Lock, unless it is nil, enables object lock and versioning.
}

// Create creates a bucket, and then sets its default encryption and its object lock. It first checks that
// the nodes support these settings, so that a refusal does not leave an unprotected bucket behind.
func Create(ctx context.Context, cl *client.Client, name string, c *Creation) error {
	if c.Lock != nil {
		p := peer.Of(cl)
		if err := p.CheckBucketChange(ctx, p.Layout(), &layout.BucketChange{Name: name, ObjectLock: &record.BucketLock{}}); err != nil {
			return err
		}
	}
	if err := cl.CheckEncryption(ctx, c.Encryption); err != nil {
		return err
	}
	if err := createOrConvert(ctx, cl, name, c.BucketOptions); err != nil || c.DryRun {
		return err
	}
	if !c.Encryption.IsZero() {
		if err := cl.SetBucket(ctx, name, client.BucketSettings{Encryption: &c.Encryption, Why: c.Why}); err != nil {
			return fmt.Errorf("bucket %s was created, but setting its default encryption may have failed; run foci bucket set %s --encrypt=%s: %w", name, name, c.Encryption.Key, err)
		}
	}
	if c.Lock != nil {
		if err := cl.SetBucket(ctx, name, client.BucketSettings{Versioning: client.VersioningEnabled, ObjectLock: c.Lock, Why: c.Why}); err != nil {
			return fmt.Errorf("bucket %s was created, but may lack object lock, so run foci bucket set %s --object-lock --default-retention %s: %w", name, name, RetentionText(c.Lock), err)
		}
	}
	return nil
}

// Remove removes an empty bucket, and frees the parts of its open multipart uploads.
func Remove(ctx context.Context, cl *client.Client, name string, o client.BucketOptions) error {
	uploads := upload.Store{Session: cl.Session(client.SessionOptions{})}
	aborted, err := uploads.RemoveBucket(ctx, name, o)
	_ = uploads.DiscardAll(ctx, aborted) // If this fails, the nodes free the parts by age.
	if err == nil || foci.KindOf(err) != foci.Invalid || cl.Bucket(name).ObjectLock == nil {
		return err
	}
	return fmt.Errorf("%w; the bucket has object lock, so its versions can be deleted only when their retention and legal hold have ended", err)
}

// HistoryText describes a bucket's history retention.
func HistoryText(b *client.Bucket) string {
	switch {
	case b.FileSystem || b.Export != nil:
		return "none"
	case b.Retention == nil:
		return "default"
	}
	return fmt.Sprintf("%d versions, %v", b.Retention.Versions, b.Retention.Age)
}
