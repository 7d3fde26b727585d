package layout

import (
	"strconv"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Quota limits the size of a bucket. A zero field means no limit.
type Quota struct {
	Bytes   int64 `json:"bytes,omitempty"`
	Objects int64 `json:"objects,omitempty"`
}

// BucketChange changes the settings of a bucket. Fields with the zero value change nothing.
// Applying a change twice has the same effect as applying it once.
type BucketChange struct {
	Name       string            `json:"name"`
	Versioning record.Versioning `json:"versioning,omitempty"`
	// QuotaBytes and QuotaObjects each replace one limit. A pointer to 0 removes the limit.
	QuotaBytes   *int64 `json:"quota_bytes,omitempty"`
	QuotaObjects *int64 `json:"quota_objects,omitempty"`
	// Encryption replaces [Bucket.Encryption]. The layout must have a data key for the name.
	Encryption *string `json:"encryption,omitempty"`

	// Legacy reports that release 0.3.0 has kept versions of the bucket outside the objects' logs.
	// If this change gives the bucket its first versioning state, it also sets [Bucket.Migrating].
	Legacy bool `json:"legacy,omitempty"`
	// IfOff applies Versioning only if the bucket has no versioning state yet. A migration uses IfOff
	// so that it cannot undo a user's concurrent change.
	IfOff bool `json:"if_off,omitempty"`
	// Migrating sets or clears [Bucket.Migrating].
	Migrating *bool `json:"migrating,omitempty"`

	// ObjectLock enables object lock and replaces the default retention. No change disables object lock.
	ObjectLock *record.BucketLock `json:"object_lock,omitempty"`

	// FileSystemFormat raises [Bucket.FileSystemFormat].
	FileSystemFormat uint8 `json:"file_system_format,omitempty"`
}

// Level returns the feature level that the change needs.
func (c *BucketChange) Level() feature.Level {
	if c.FileSystemFormat != 0 {
		return feature.Recovery
	}
	if c.ObjectLock != nil || c.Encryption != nil && *c.Encryption != "" {
		return feature.Protection
	}
	return feature.ObjectModel
}

// SetBucket returns a layout in which a bucket has new settings. A bucket that the layout does not
// list is added, on the groups that it already uses. SetBucket also raises the level to c.Level, so the
// caller must have checked that all nodes support that level. A zero change only raises the level.
//
// If a setting other than the quota changes, every request with an older epoch becomes stale.
func (l *Layout) SetBucket(c *BucketChange) (*Layout, error) {
	if *c == (BucketChange{}) {
		return l.Raise(c.Level())
	}
	next := l.next()
	old, known := next.Buckets[c.Name]
	where := "bucket " + foci.Clip(c.Name)
	switch {
	case rights.IsReserved(c.Name):
		return nil, refuse(foci.Invalid, where, "names with this prefix are reserved for the cluster's own use", "use another bucket")
	case old.Creating != nil:
		return nil, refuse(foci.Invalid, where, "the bucket is still being created", "try again when foci bucket stat shows the bucket as ready")
	case old.FileSystem && c.Versioning != record.VersioningOff:
		return nil, ErrFileSystemVersioning(c.Name)
	case (!known || old.Removed) && c.Migrating != nil && !*c.Migrating:
		return nil, refuse(foci.NotFound, where, "the bucket was removed during its migration", "")
	case !known && len(next.Buckets) >= MaxBuckets-1, !known && len(next.Buckets) >= MaxBuckets-2 && l.HasFileSystems(): // Reduced needs one entry for each mark
		return nil, refuse(foci.TooLarge, where, "the layout has "+strconv.Itoa(len(next.Buckets))+" buckets including removed ones, which is the limit", "remove buckets that are no longer needed")
	case !known:
		old.Groups = append(old.Groups, next.DefaultGroups...)
	}
	b := c.apply(old)
	if b.Versioning != old.Versioning || b.Migrating != old.Migrating || b.ObjectLock != old.ObjectLock || b.Encryption != old.Encryption ||
		b.FileSystemFormat != old.FileSystemFormat {
		next.switchWholeRing()
	}
	next.raise(c.Level())
	next.setBucket(c.Name, b)
	return next.validated()
}

func (c *BucketChange) apply(b Bucket) Bucket {
	b.Removed = false
	b.FileSystemFormat = max(b.FileSystemFormat, c.FileSystemFormat)
	if first := b.Versioning == record.VersioningOff; c.Versioning != record.VersioningOff && (first || !c.IfOff) {
		b.Versioning = c.Versioning
		b.Migrating = b.Migrating || first && c.Legacy
	}
	if c.Migrating != nil {
		b.Migrating = *c.Migrating
	}
	if c.Encryption != nil {
		b.Encryption = *c.Encryption
	}
	if c.ObjectLock != nil {
		pending := b.ObjectLock.Pending || !b.ObjectLock.Enabled
		b.ObjectLock = *c.ObjectLock
		b.ObjectLock.Enabled, b.ObjectLock.Pending, b.ObjectLock.Closing = true, pending, false
	}
	if c.QuotaBytes != nil {
		b.Quota.Bytes = *c.QuotaBytes
	}
	if c.QuotaObjects != nil {
		b.Quota.Objects = *c.QuotaObjects
	}
	return b
}

// hasSettings reports whether the bucket uses a field that needs [feature.ObjectModel].
func (b *Bucket) hasSettings() bool {
	return b.Versioning != record.VersioningOff || b.Migrating || b.Quota != Quota{} || b.FileSystem || b.Encryption != ""
}

func (b *Bucket) clearSettings() {
	b.Versioning, b.Migrating, b.Quota, b.FileSystem = record.VersioningOff, false, Quota{}, false
	b.FileSystemFormat = 0
	b.clearProtection()
}

// checkSettings validates the versioning state and the quota of a bucket.
func (l *Layout) checkSettings(name string, b *Bucket) error {
	var problem string
	switch {
	case b.Creating != nil && b.Creating.FileSystem && (!l.Allows(feature.ObjectModel) || b.Creating.Retention != nil):
		problem = "a new file system needs the support of all nodes, and cannot have its own retention"
	case b.FileSystem && (b.Versioning != record.VersioningOff || b.Retention != nil):
		problem = "a file system cannot have versioning or its own retention"
	case b.FileSystemFormat != 0 && (b.FileSystemFormat != fsformat.Format2 || !b.FileSystem || !l.Allows(feature.Recovery)):
		problem = "the file system format must be 2, and needs a file system and feature level 3"
	case !b.hasSettings():
		return nil
	case b.Versioning > record.VersioningSuspended:
		problem = "unknown " + b.Versioning.String()
	case b.Quota.Bytes < 0 || b.Quota.Objects < 0:
		problem = "a quota cannot be negative"
	case b.Migrating && b.Versioning == record.VersioningOff:
		problem = "a bucket without versioning has no versions to migrate"
	case b.Removed || b.Creating != nil:
		problem = "a bucket that is removed or being created cannot have versioning or a quota, or hold a file system"
	case !l.Allows(feature.ObjectModel):
		problem = "versioning and quotas need the support of all nodes, which the layout does not record"
	default:
		return nil
	}
	return foci.Errorf(foci.Invalid, "bucket %s: %s", name, problem)
}

// Fenced reports whether no write can reach a majority of the groups under an older layout. That is the
// case if, in every token range, at most half of the owners have not adopted the new layout. The adopted
// function reports whether a node has adopted the new layout.
func (s *Snapshot) Fenced(groups []foci.Group, adopted func(foci.NodeID) bool) bool {
	fencedAt := func(prefix uint64) bool {
		behind := 0
		for _, g := range groups {
			if o, ok := s.Ring.OwnerAt(g, prefix); ok && !adopted(o.Node) {
				behind++
			}
		}
		return 2*behind <= len(groups)
	}
	for i := range s.Backends { // owners change only at ring points
		for _, p := range s.Backends[i].Points {
			if !fencedAt(uint64(p)) {
				return false
			}
		}
	}
	return true
}
