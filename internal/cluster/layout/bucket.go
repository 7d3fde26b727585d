package layout

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// MaxCreating is the maximum number of buckets being created at once.
const MaxCreating = 64

// Bucket is the entry of a bucket that an administrator created explicitly, or that has settings such as versioning. Any
// other bucket follows the default; see [DefaultBucket].
//
// Layouts and entries share the slices and the structs that an entry points to, so an edit must replace them instead of
// modifying them. Only the Creating field is never shared between layouts.
type Bucket struct {
	Groups       []foci.Group  `json:"groups,omitempty"`
	HistoryLimit *HistoryLimit `json:"retention,omitempty"` // nil: each node applies its own setting
	// PastHistoryLimit is nil unless the history limit has grown or has replaced the nodes' settings.
	PastHistoryLimit *PastHistoryLimit `json:"past_retention,omitempty"`
	// Since is the epoch at which the bucket was created with its own groups or history limit, or 0.
	Since foci.Epoch `json:"since,omitempty"`
	// Removed hides the bucket from listings unless it has objects. A removed
	// bucket keeps its groups, so that late records and tombstones can still be
	// found, until [BucketEditor.FinishDrop] deletes the entry.
	Removed bool `json:"removed,omitempty"`
	// Creating is set while new groups or a new history limit are pending. The bucket
	// can be neither read nor written during that time.
	Creating *Creating `json:"creating,omitempty"`

	// Versioning says whether writes keep the versions that they replace.
	Versioning record.Versioning `json:"versioning,omitempty"`
	// Migrating is set while the versions that release 0.3.0 stored outside the objects' logs are
	// being imported.
	Migrating bool  `json:"migrating,omitempty"`
	Quota     Quota `json:"quota,omitzero"`
	// Encryption names the master key under which the replicas encrypt all new records, or is empty.
	Encryption string `json:"encryption,omitempty"`
	// Unencrypted reports that an administrator has exempted the bucket from [Catalog.DefaultEncryption].
	Unencrypted bool `json:"unencrypted,omitempty"`

	// Compression says which new writes are compressed.
	Compression Compression `json:"compression,omitempty"`

	// FileSystem marks a bucket whose objects only a file system may change.
	FileSystem bool `json:"needs_release_with_file_systems,omitempty"`
	// FileSystemFormat is 2 if the file system may have format 2, and 0 otherwise.
	FileSystemFormat uint8 `json:"file_system_format,omitempty"`

	// ObjectLock stays enabled until the bucket is removed.
	ObjectLock record.BucketLock `json:"object_lock,omitzero"`

	// ProtectedBy names the user who has set all of the bucket's versioning, object lock and default encryption. It is
	// empty if an administrator has set any of them, or if different users have set them.
	ProtectedBy string `json:"protected_by,omitempty"`

	// Erasure is nil in a replicated bucket.
	Erasure *Erasure `json:"erasure,omitempty"`

	// FixedReplicas reports that an administrator has chosen the number of replicas, so that the bucket does not follow
	// the default groups.
	FixedReplicas bool `json:"fixed_replicas,omitempty"`

	// LowRedundancyAccepted reports that an administrator knows that the bucket depends on one node. A change of the
	// bucket's groups clears the field.
	LowRedundancyAccepted bool `json:"low_redundancy_accepted,omitempty"`

	// Export is nil unless the bucket shows the files of a file system.
	Export *Export `json:"export,omitempty"`

	// FollowsDefault reports that the entry [DefaultBucket] holds the bucket's placement. Groups and Erasure are then nil.
	FollowsDefault bool `json:"follows_default,omitempty"`
	// Implicit reports that the entry only keeps the bucket on the placement of an earlier default. Like a bucket without
	// an entry, the bucket exists only while it has a marker or objects. Its first setting clears the field.
	Implicit bool `json:"implicit,omitempty"`
	// Outdated, in the entry [DefaultBucket], reports that the default for new buckets has changed, but the existing
	// buckets were not converted.
	Outdated bool `json:"outdated,omitempty"`
}

// Creating holds the pending settings of a bucket that is being created.
type Creating struct {
	Epoch        foci.Epoch    `json:"epoch"` // the epoch at which creation began
	Groups       []foci.Group  `json:"groups"`
	HistoryLimit *HistoryLimit `json:"retention,omitempty"`

	FileSystem bool `json:"needs_release_with_file_systems,omitempty"`

	Erasure record.Code `json:"erasure,omitzero"` // Erasure is zero for a replicated bucket.
	// ErasureMinSize is the pending value of [erasure.Scheme.MinSize].
	ErasureMinSize uint32 `json:"erasure_min_size,omitempty"`

	FixedReplicas bool `json:"fixed_replicas,omitempty"`

	Export *Export `json:"export,omitempty"`

	Compression Compression `json:"compression,omitempty"`

	Settings PendingSettings `json:"settings,omitzero"`
}

// PendingSettings holds the fields of the same names that a [Bucket] gets when its creation ends.
type PendingSettings struct {
	Versioning  record.Versioning `json:"versioning,omitempty"`
	ObjectLock  record.BucketLock `json:"object_lock,omitzero"`
	Encryption  string            `json:"encryption,omitempty"`
	Unencrypted bool              `json:"unencrypted,omitempty"`
	Quota       Quota             `json:"quota,omitzero"`
	ProtectedBy string            `json:"protected_by,omitempty"`
}

// isCoded reports whether a bucket is being created with an erasure code. The receiver may be nil.
func (c *Creating) isCoded() bool { return c != nil && c.Erasure != record.Code{} }

// keepsGroups reports whether the bucket stays on its groups when the default groups change.
func (b *Bucket) keepsGroups() bool { return b.Erasure != nil || b.FixedReplicas }

// keepsGroups is like [Bucket.keepsGroups] for the pending settings. The receiver may be nil.
func (c *Creating) keepsGroups() bool { return c.isCoded() || c != nil && c.FixedReplicas }
