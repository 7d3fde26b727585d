package backup

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// prepare makes the target bucket ready. Only its first call does any work.
func (p *partial) prepare(ctx context.Context) error {
	p.preparing.Do(func() {
		prepare := p.prepareBucket
		if p.DryRun {
			prepare = p.previewBucket
		}
		if err := prepare(ctx); err != nil {
			p.prepared = &stopError{err}
		}
	})
	return p.prepared
}

// prepareEmpty restores a bucket that has no objects in the backup. It fails if the backup does not have the bucket.
func (p *partial) prepareEmpty(ctx context.Context) error {
	if !p.isWholeBucket() {
		return p.notFound()
	}
	if _, listed := p.m.Groups[p.Bucket]; !listed {
		if _, found, err := p.readSetting(ctx, reserved.Marker); !found {
			return cmp.Or(err, p.notFound())
		}
	}
	return p.prepare(ctx)
}

func (p *partial) prepareBucket(ctx context.Context) (err error) {
	if p.client.Bucket(p.ToBucket).Creating {
		if err := p.client.AwaitBucket(ctx, p.ToBucket); err != nil {
			return err
		}
	}
	exists, err := p.session.BucketExists(ctx, p.ToBucket)
	switch {
	case err != nil:
	case !exists:
		p.adopted, p.created = true, true
		err = p.createBucket(ctx)
	default:
		if err := p.requireObjectBucket(); err != nil {
			return err
		}
		if p.adopted, err = p.isCreating(ctx); err == nil && !p.adopted {
			err = p.checkExisting(ctx)
		}
	}
	if err == nil && p.adopted {
		err = p.adoptSettings(ctx)
	}
	if err == nil {
		p.bucket, err = p.session.StatBucket(ctx, p.ToBucket)
	}
	return err
}

func (p *partial) isEmpty(ctx context.Context) (bool, error) {
	for _, err := range p.session.ListVersions(ctx, p.ToBucket, client.ListVersionsOptions{Limit: 1}) {
		return false, err
	}
	return true, nil
}

func (p *partial) createBucket(ctx context.Context) error {
	if key := p.m.Settings[p.Bucket].Encryption; key != "" {
		if err := p.requireKey(ctx, key); err != nil {
			return err
		}
	}
	if err := p.beginCreation(ctx); err != nil {
		return err
	}
	s, records := p.missingProtections(), p.restrictions(ctx)
	create := func(ctx context.Context, name string, o client.BucketOptions) error {
		o.Versioning, o.ObjectLock, o.Encryption, o.Why = s.Versioning, s.ObjectLock, s.Encryption, s.Why
		if saved := p.m.Settings[p.Bucket].Compression; layout.Compression(saved).IsOn() {
			o.Compression = client.Compression(saved)
		}
		_, err := p.session.MakeBucket(ctx, name, client.BucketSpec{BucketOptions: o, Records: records})
		return err
	}
	if err := p.createPlaced(ctx, p.Bucket, p.ToBucket, create); err != nil || p.client.HasBucket(p.ToBucket) {
		return err
	}
	return create(ctx, p.ToBucket, client.BucketOptions{})
}

// missingProtections returns the saved versioning, encryption and object lock that the target lacks.
func (p *partial) missingProtections() client.BucketSettings {
	s, has := p.m.Settings[p.Bucket], p.peer.Layout().Buckets[p.ToBucket]
	change := client.BucketSettings{Why: restoreReason}
	if has.Versioning == record.VersioningOff && s.Versioning != record.VersioningOff {
		if change.Versioning = client.VersioningEnabled; s.Versioning == record.VersioningSuspended {
			change.Versioning = client.VersioningSuspended
		}
	}
	if has.Encryption == "" && !p.hasSavedEncryption(p.Bucket, p.ToBucket) {
		change.Encryption = &client.Encryption{Key: p.savedEncryption(p.Bucket)}
	}
	if l := s.ObjectLock; l.Enabled && !has.ObjectLock.Enabled && !p.NoLocks {
		change.Versioning = client.VersioningEnabled
		change.ObjectLock = &client.BucketLock{Mode: client.RetentionMode(l.Mode.String()), Days: l.Days, Years: l.Years}
	}
	return change
}

// adoptSettings gives a new bucket the settings in the backup. The quota comes later.
func (p *partial) adoptSettings(ctx context.Context) error {
	bucketMarker, err := p.noteCreation(ctx)
	if err != nil {
		return err
	}
	if change := p.missingProtections(); change != (client.BucketSettings{Why: restoreReason}) {
		if err := p.client.SetBucket(ctx, p.ToBucket, change); err != nil {
			return err
		}
	}
	if err := p.restoreCompression(ctx, p.Bucket, p.ToBucket); err != nil {
		return err
	}
	return p.restoreS3Settings(ctx, bucketMarker)
}

// restoreQuota sets the quota after all objects are restored, because the saved bucket may have been over its quota. It
// then removes the record that marks the bucket as being created.
func (p *partial) restoreQuota(ctx context.Context) error {
	if !p.adopted {
		return nil
	}
	s := p.m.Settings[p.Bucket]
	if (s.QuotaBytes != 0 || s.QuotaObjects != 0) && p.client.Bucket(p.ToBucket).Quota == nil {
		change := &layout.BucketChange{Name: p.ToBucket, QuotaBytes: &s.QuotaBytes, QuotaObjects: &s.QuotaObjects}
		if err := p.peer.SetBucket(ctx, change, restoreReason, nil); err != nil {
			return err
		}
	}
	if p.m.FileSystem(p.Bucket) != nil { // A file system has its own record of progress.
		return nil
	}
	_, err := p.session.Remove(ctx, p.creation())
	return err
}

// restoreLocks gives each restored version the retention and the legal hold that it lacks.
func (p *partial) restoreLocks(ctx context.Context) error {
	if p.NoLocks || !p.m.Settings[p.Bucket].ObjectLock.Enabled {
		return nil
	}
	if p.bucket.ObjectLock == nil {
		p.warn("bucket %s has no object lock, so the restored versions have no retention and no legal holds", p.ToBucket)
		return nil
	}
	eg, applying := errgroup.WithContext(ctx)
	eg.SetLimit(locksAtOnce)
	read := p.from.locks(applying, p.Selection, func(l *archive.VersionLock) error {
		eg.Go(func() error {
			describe := func() string { return fmt.Sprintf("the lock of %v, version %s", p.target(l.Name()), l.Version) }
			return p.failures.tolerate(p.retry(applying, describe, func(int) error { return foci.Except(p.restoreLock(applying, l), foci.NotFound) }))
		})
		return context.Cause(applying)
	}, p.failures.add)
	return cmp.Or(eg.Wait(), read)
}

func (p *partial) restoreLock(ctx context.Context, l *archive.VersionLock) error {
	n, id := p.target(l.Name()), client.VersionID(l.Version)
	has, err := p.session.ObjectLock(ctx, n, id)
	if err != nil && foci.KindOf(err) == foci.NotFound { // The version may have been restored under a substitute ID.
		original, _ := foci.ParseVersion(l.Version) // The source has validated the ID.
		present, failed := p.listPresent(ctx, n)
		substitute := present.find(original)
		if failed != nil || substitute.IsZero() {
			return failed
		}
		id = client.VersionID(substitute.String())
		has, err = p.session.ObjectLock(ctx, n, id)
	}
	if err == nil && l.Mode != 0 && has.Mode == "" {
		err = p.session.SetRetention(ctx, n, id, client.RetentionMode(l.Mode.String()), time.UnixMicro(min(l.Until, record.MaxUntil)))
	}
	if err == nil && l.Hold != 0 && !has.LegalHold && !has.HoldReleased {
		err = p.session.SetLegalHold(ctx, n, id, l.Hold == record.HoldOn)
	}
	return err
}
