package bucketadmin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// DefaultAge is the history age to use if only a number of versions is given. It gives reads of a
// replaced version time to finish.
const DefaultAge = time.Minute

// CheckHistoryLimit validates the history limit of a new bucket.
func CheckHistoryLimit(r client.Retention) error {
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

// Create creates a bucket, and then sets its default encryption and its object lock. It first checks that the nodes
// support these settings, so that a refusal does not leave an unprotected bucket behind. If the bucket has no placement
// or settings of its own, creating it does not change the layout.
func Create(ctx context.Context, cl *client.Client, name string, c *Creation) error {
	if c.isOrdinary(peer.Of(cl).Layout(), name) {
		return createOrdinary(ctx, cl, name, c.BucketOptions)
	}
	// Check the marker here. An existing ordinary bucket has no layout entry, so the keepers would not refuse its name.
	if _, err := cl.Session(client.SessionOptions{}).Stat(ctx, reserved.Name(reserved.Marker, name)); err == nil && !cl.HasBucket(name) {
		return errExists(name)
	}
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

// isOrdinary reports whether the new bucket needs no entry in the layout.
func (c *Creation) isOrdinary(l *layout.Snapshot, name string) bool {
	_, hasEntry := l.Buckets[name]
	hasPlacement := len(c.Groups) > 0 || c.Replicas != 0 || c.Erasure != "" || c.ErasureMinSize != 0
	hasSettings := c.Retention != nil || c.Compression != "" || c.FileSystem || !c.Encryption.IsZero() || c.Lock != nil
	return !hasEntry && !hasPlacement && !hasSettings && !l.IsDefaultOutdated() && !rights.IsReserved(name)
}

// OmitDefaults clears the placement and the compression if they only repeat the cluster's defaults, so that the bucket
// needs no layout entry. Use it for input from a form that is prefilled with the defaults.
func (c *Creation) OmitDefaults(l *layout.Snapshot, name string) {
	plain, p := *c, l.NewPlacement()
	plain.Groups, plain.Erasure, plain.Compression = nil, "", ""
	sameGroups := len(c.Groups) == 0 || slices.Equal(slices.Sorted(slices.Values(c.Groups)), slices.Sorted(slices.Values(p.Groups)))
	sameCompression := l.CompressionFor(layout.Compression(c.Compression)) == l.CompressionFor("")
	if sameGroups && c.Erasure == p.Erasure() && sameCompression && plain.isOrdinary(l, name) {
		*c = plain
	}
}

// createOrdinary creates a bucket as the S3 call CreateBucket does. Like [client.Client.CreateBucket], it fails with Invalid if the
// bucket exists.
func createOrdinary(ctx context.Context, cl *client.Client, name string, o client.BucketOptions) error {
	s := cl.Session(client.SessionOptions{})
	if o.DryRun {
		if err := cl.CreateBucket(ctx, name, o); err != nil {
			return err
		}
		if exists, err := s.BucketExists(ctx, name); err != nil || !exists {
			return err
		}
		return errExists(name)
	}
	switch _, err := s.RegisterBucket(ctx, name); {
	case foci.KindOf(err) == foci.PreconditionFailed:
		return errExists(name)
	case err != nil:
		return err
	}
	if _, err := ApplyDefaults(ctx, cl, name, o.Why); err != nil { // The reads may have fetched a layout in which the name needs an entry.
		return UndoCreation(ctx, cl, name, o.Why, err)
	}
	return nil
}

func errExists(name string) error {
	return &foci.Error{Kind: foci.Invalid, Where: "bucket " + name, Msg: "the bucket already exists", Fix: "use another name, or change the bucket with foci bucket set"}
}

// Remove removes an empty bucket, and frees the parts of its open multipart uploads.
func Remove(ctx context.Context, cl *client.Client, name string, o client.BucketOptions) error {
	uploads := upload.Store{Session: cl.Session(client.SessionOptions{})}
	aborted, err := uploads.RemoveBucket(ctx, name, o)
	_ = uploads.DiscardAll(ctx, aborted) // If this fails, the nodes free the parts when they expire.
	if err == nil || foci.KindOf(err) != foci.Invalid || cl.Bucket(name).ObjectLock == nil {
		return err
	}
	return fmt.Errorf("%w; the bucket has object lock, so its versions can be deleted only when their retention and legal hold have ended", err)
}

// HistoryText describes a bucket's history limit.
func HistoryText(b *client.Bucket) string {
	switch {
	case b.FileSystem || b.Export != nil:
		return "none"
	case b.Retention == nil:
		return "default"
	}
	return fmt.Sprintf("%d versions, %v", b.Retention.Versions, b.Retention.Age)
}
