package provision

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Bucket declares a bucket. It is also the record of the declaration that was last applied.
type Bucket struct {
	Name       string       `json:"name"`
	Versioning bool         `json:"versioning,omitempty"`
	ObjectLock bool         `json:"objectLock,omitempty"` // ObjectLock implies Versioning, and cannot be turned off.
	Quota      display.Size `json:"quota,omitempty"`      // Quota limits the bucket's bytes. Zero means no limit.
	// Replicas or Erasure chooses the redundancy. Without them, a new bucket gets the default and an existing one stays as it is.
	Replicas int    `json:"replicas,omitempty"`
	Erasure  string `json:"erasure,omitempty"`
	// ErasureMinSize is the size above which the bucket's erasure code applies to objects. Zero means the default.
	ErasureMinSize display.Size `json:"erasureMinSize,omitempty"`
	// Compress is the bucket's compression. If it is empty, a new bucket gets the default and an existing one stays as it is.
	Compress client.Compression `json:"compress,omitempty"`
}

const why = "a declared bucket" // why is the reason in the layout's history.

// CheckBucketName fails with Invalid unless a declaration can name the bucket.
func CheckBucketName(name string) error {
	if rights.IsReserved(name) {
		return foci.Errorf(foci.Invalid, "bucket %q: the name is reserved for the cluster's own use; choose another name", foci.Clip(name))
	}
	return foci.ValidateBucket(name)
}

func (b *Bucket) check() error {
	if _, err := layout.ParseErasure(b.Erasure); err != nil {
		return fmt.Errorf("bucket %q: %w", foci.Clip(b.Name), err)
	}
	if b.Replicas < 0 || b.Replicas > foci.MaxGroups || b.Replicas > 0 && b.Erasure != "" {
		return foci.Errorf(foci.Invalid, "bucket %q: want either 1 to %d replicas or an erasure code", foci.Clip(b.Name), foci.MaxGroups)
	}
	if err := layout.Compression(b.Compress).Check(); err != nil {
		return fmt.Errorf("bucket %q: %w", foci.Clip(b.Name), err)
	}
	if b.ErasureMinSize != 0 {
		if err := erasure.CheckMinSize(int64(b.ErasureMinSize)); err != nil {
			return fmt.Errorf("bucket %q: %w", foci.Clip(b.Name), err)
		}
	}
	return CheckBucketName(b.Name)
}

// bucket creates a declared bucket, and applies the changes to its declaration.
func (a applier) bucket(ctx context.Context, b Bucket) error {
	b.Versioning = b.Versioning || b.ObjectLock
	buckets := declared[Bucket](a.session, reserved.Marker)
	last, version, err := buckets.Get(ctx, b.Name)
	if err != nil || last == b {
		return err
	}
	if version.IsZero() {
		if err := a.createBucket(ctx, &b); err != nil {
			return err
		}
		if _, err := buckets.Put(ctx, b.Name, Bucket{Name: b.Name}, version); err != nil {
			return err
		}
		return a.bucket(ctx, b)
	}
	exists, err := a.session.BucketExists(ctx, b.Name)
	switch {
	case err != nil:
		return err
	case !exists:
		a.log.Warn("a declared bucket stays removed, because an administrator has removed it", "bucket", b.Name)
	case last.ObjectLock && !b.ObjectLock:
		return foci.Errorf(foci.Invalid, "object lock cannot be turned off: declare the bucket with object lock again")
	default:
		if err := a.changeBucket(ctx, &b, last); err != nil {
			return err
		}
	}
	_, err = buckets.Put(ctx, b.Name, b, version)
	return err
}

// changeBucket applies the settings in which b differs from the last declaration.
func (a applier) changeBucket(ctx context.Context, b *Bucket, last Bucket) error {
	cl, changes := a.session.Client(), b.changesSince(last)
	if cl.Bucket(b.Name).ObjectLock != nil {
		changes.ObjectLock = nil // The change would replace the bucket's default retention.
	}
	if changes != (client.BucketSettings{Why: why}) {
		if err := cl.SetBucket(ctx, b.Name, changes); err != nil {
			return err
		}
	}
	if err := b.changeRedundancy(ctx, cl, last); err != nil {
		return err
	}
	target := peer.Of(cl).Layout().TargetOf(b.Name)
	switch {
	case b.ErasureMinSize == last.ErasureMinSize, b.ErasureMinSize == 0 && !target.IsCoded():
		return nil
	case !target.IsCoded():
		return foci.Errorf(foci.Invalid, "erasureMinSize applies only to a bucket with an erasure code: run foci bucket set %s --erasure CODE, or remove the value", b.Name)
	}
	// An administrator has already accepted the risk of the bucket's code.
	size := cmp.Or(int64(b.ErasureMinSize), int64(erasure.DefaultMinSize(target.Code, false)))
	o := bucketlayout.GroupOptions{ErasureMinSize: size, AcceptLowerRedundancy: true, Why: why}
	_, err := bucketlayout.SetErasure(ctx, cl, b.Name, target.Erasure(), target.Groups, o)
	return err
}

// changeRedundancy starts the conversion to newly declared replicas or a newly declared code. Nobody is present to
// confirm a risky change, so a declaration never lowers the redundancy of an existing bucket.
func (b *Bucket) changeRedundancy(ctx context.Context, cl *client.Client, last Bucket) (err error) {
	switch o := (bucketlayout.GroupOptions{Why: why}); {
	case b.Replicas != 0 && b.Replicas != last.Replicas:
		_, err = bucketlayout.SetReplicas(ctx, cl, b.Name, b.Replicas, o)
	case b.Erasure != "" && b.Erasure != last.Erasure:
		o.ErasureMinSize = int64(b.ErasureMinSize)
		_, err = bucketlayout.SetErasure(ctx, cl, b.Name, b.Erasure, nil, o)
	}
	if foci.KindOf(err) == foci.PreconditionFailed {
		return foci.Errorf(foci.Invalid, "a declaration cannot lower the redundancy: make the change with foci bucket set %s", b.Name)
	}
	return err
}

func (a applier) createBucket(ctx context.Context, b *Bucket) error {
	spec := client.BucketSpec{Replicas: b.Replicas, Erasure: b.Erasure, ErasureMinSize: int64(b.ErasureMinSize), AcceptLowerRedundancy: true, Why: why}
	_, err := a.session.MakeBucket(ctx, b.Name, spec)
	if errors.Is(err, client.ErrBucketExists) {
		return nil
	}
	if err == nil {
		a.log.Info("created a declared bucket", "bucket", b.Name)
	}
	return err
}

// changesSince returns the settings in which b differs from an earlier declaration.
func (b *Bucket) changesSince(last Bucket) client.BucketSettings {
	s := client.BucketSettings{Why: why}
	if b.ObjectLock && !last.ObjectLock {
		s.ObjectLock = &client.BucketLock{}
	}
	switch {
	case b.Versioning && (!last.Versioning || s.ObjectLock != nil):
		s.Versioning = client.VersioningEnabled
	case !b.Versioning && last.Versioning:
		s.Versioning = client.VersioningSuspended
	}
	if b.Compress != last.Compress {
		s.Compression = b.Compress
	}
	if b.Quota != last.Quota {
		s.Quota = &client.Quota{Bytes: int64(b.Quota), Objects: client.KeepLimit}
	}
	return s
}
