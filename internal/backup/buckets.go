package backup

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// describeBuckets adds the buckets' groups and settings to a manifest.
func describeBuckets(m *archive.Manifest, l *layout.Snapshot) {
	m.ObjectModel, m.Protection, m.DataKeys = l.Allows(feature.ObjectModel), l.Allows(feature.Protection), l.DataKeys
	m.Groups, m.Settings = map[string][]foci.Group{}, map[string]archive.BucketSettings{}
	for name, b := range l.Buckets {
		if b.FileSystem && !slices.ContainsFunc(m.FileSystems, func(s archive.FileSystem) bool { return s.Bucket == name }) {
			continue // A restore would create an ordinary bucket for the settings.
		}
		m.Groups[name] = b.Groups
		if s := (archive.BucketSettings{Versioning: b.Versioning, QuotaBytes: b.Quota.Bytes, QuotaObjects: b.Quota.Objects, Encryption: b.Encryption, ObjectLock: b.ObjectLock}); s != (archive.BucketSettings{}) {
			m.Settings[name] = s
		}
	}
}

// applySettings prepares the new cluster for the backup's records, and gives each bucket its
// versioning state, default encryption and quota. A quota does not hinder the restore, because replicas never refuse a
// repair.
func (r *restoring) applySettings(ctx context.Context) error {
	const why = "foci restore"
	if r.m.ObjectModel && !r.peer.Layout().Allows(feature.ObjectModel) {
		if err := r.peer.SetBucket(ctx, &layout.BucketChange{}, why); err != nil { // The empty change raises the level.
			return err
		}
	}
	if r.m.Protection {
		if err := r.requireKey(ctx, ""); err != nil {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.m.Settings)) {
		s, has := r.m.Settings[name], r.peer.Layout().Buckets[name]
		change := &layout.BucketChange{Name: name, Versioning: s.Versioning}
		if has.Quota == (layout.Quota{}) { // otherwise the operator has set a quota for the new cluster
			change.QuotaBytes, change.QuotaObjects = &s.QuotaBytes, &s.QuotaObjects
		}
		if s.Encryption != "" && has.Encryption == "" { // otherwise the operator has chosen a key for the new cluster
			change.Encryption = &s.Encryption
		}
		if *change == (layout.BucketChange{Name: name}) {
			continue
		}
		if err := r.peer.SetBucket(ctx, change, why); err != nil {
			return err
		}
	}
	return nil
}

// The migration of release 0.3.0's versions moves each version from one key to another. A backup
// that ran at the same time could read the new key before the move and the old key after it.

// refuseMigration fails while a bucket's versions are being migrated.
func refuseMigration(l *layout.Snapshot) error {
	for name, b := range l.Buckets {
		if b.Migrating {
			return &foci.Error{
				Kind: foci.Busy, Where: "bucket " + name, Msg: "its versions are being migrated, and a backup could miss some of them",
				Fix: "start a new backup when foci bucket ls shows no bucket as migrating",
			}
		}
	}
	return nil
}

// checkNoMigration fails if a version has been migrated since the backup began.
func checkNoMigration(ctx context.Context, s *client.Session, l *layout.Snapshot, began time.Time) error {
	if err := refuseMigration(l); err != nil || !l.Allows(feature.ObjectModel) {
		return err
	}
	for item, err := range s.List(ctx, reserved.Bucket, client.ListOptions{Prefix: reserved.Versions, Removed: true}) {
		if err != nil {
			return err
		}
		if item.Removed && item.Modified.After(began) {
			return &foci.Error{Kind: foci.Invalid, Msg: "versions were migrated while the backup ran, so it may lack some of them", Fix: "start a new backup in another directory"}
		}
	}
	return nil
}
