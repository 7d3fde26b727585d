package container

import (
	"cmp"
	"context"
	"fmt"
	"maps"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/operate/declare"
	"github.com/foci-store/foci/internal/protocol/reserved"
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
	return declare.CheckBucketName(b.Name)
}

// bucket creates a declared bucket, and applies the changes to its declaration.
func (a applier) bucket(ctx context.Context, b Bucket) error {
	b.Versioning = b.Versioning || b.ObjectLock
	buckets := declared[Bucket](a.session, reserved.Marker)
	last, version, err := buckets.Get(ctx, b.Name)
	if err != nil || last == b {
		return err
	}
	exists, err := a.session.BucketExists(ctx, b.Name)
	switch {
	case err != nil:
	case version.IsZero():
		if !exists {
			err = a.createBucket(ctx, b)
		}
		if err == nil { // From now on, the bucket stays removed, even if the cluster refuses one of its settings.
			_, err = buckets.Put(ctx, b.Name, Bucket{Name: b.Name}, version)
		}
		if err != nil {
			return err
		}
		return a.bucket(ctx, b)
	case exists:
		err = a.changeBucket(ctx, &b, last)
	default:
		a.log.Warn("a declared bucket stays removed, because an administrator has removed it", "bucket", b.Name)
	}
	if err == nil {
		_, err = buckets.Put(ctx, b.Name, b, version)
	}
	return err
}

func (a applier) createBucket(ctx context.Context, b Bucket) error {
	s := b.settingsSince(Bucket{})
	maps.Copy(s, b.redundancySince(Bucket{}))
	s["publishers"] = reserved.WritersPublish // Applications that come with a container set their own public policies.
	err := a.request(ctx, declare.Buckets, declare.Create, b.Name, s, nil)
	if err == nil {
		a.log.Info("created a declared bucket", "bucket", b.Name)
	}
	return err
}

// changeBucket requests the settings in which b differs from the last declaration.
func (a applier) changeBucket(ctx context.Context, b *Bucket, last Bucket) error {
	if err := a.request(ctx, declare.Buckets, declare.Change, b.Name, b.settingsSince(last), nil); err != nil {
		return err
	}
	lowers := foci.Errorf(foci.Invalid, "a declaration cannot lower the redundancy: make the change with foci bucket set %s", b.Name)
	if err := a.request(ctx, declare.Buckets, declare.Change, b.Name, b.redundancySince(last), lowers); err != nil {
		return err
	}
	size := int64(b.ErasureMinSize)
	if target := peer.Of(a.session.Client()).Layout().TargetOf(b.Name); target.IsCoded() {
		size = cmp.Or(size, int64(erasure.DefaultMinSize(target.Code, false)))
	}
	if b.ErasureMinSize == last.ErasureMinSize || size == 0 {
		return nil
	}
	// An administrator has already accepted the risk of the bucket's code.
	return a.request(ctx, declare.Buckets, declare.Change, b.Name, declare.Settings{"erasure_min_size": size}, nil)
}

// settingsSince returns the settings in which b differs from an earlier declaration, apart from the redundancy.
func (b *Bucket) settingsSince(last Bucket) declare.Settings {
	s := declare.Settings{}
	if b.ObjectLock != last.ObjectLock {
		s["object_lock"] = b.ObjectLock
	}
	switch {
	case b.Versioning && !last.Versioning:
		s["versioning"] = client.VersioningEnabled
	case !b.Versioning && last.Versioning:
		s["versioning"] = client.VersioningSuspended
	}
	if b.Compress != last.Compress && b.Compress != "" {
		s["compress"] = b.Compress
	}
	if b.Quota != last.Quota {
		s["quota"] = declare.Settings{"bytes": int64(b.Quota)}
	}
	return s
}

// redundancySince returns the newly declared replicas or the newly declared code.
func (b *Bucket) redundancySince(last Bucket) declare.Settings {
	s := declare.Settings{}
	switch {
	case b.Replicas != 0 && b.Replicas != last.Replicas:
		s["replicas"] = b.Replicas
	case b.Erasure != "" && b.Erasure != last.Erasure:
		s["erasure"] = b.Erasure
		if b.ErasureMinSize != 0 {
			s["erasure_min_size"] = int64(b.ErasureMinSize)
		}
	}
	return s
}
