package layout

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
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
	// Encryption replaces [Bucket.Encryption]. The layout must have a data key for the name. An administrator's empty name
	// also exempts the bucket from the cluster's default, unless Inherits is set.
	// For [DefaultBucket], Encryption replaces [Catalog.DefaultEncryption].
	Encryption *string `json:"encryption,omitempty"`
	// Inherits makes an empty Encryption return the bucket to the cluster's default.
	Inherits bool `json:"inherits,omitempty"`
	// Compression replaces [Bucket.Compression], but turning compression off leaves NeverCompressed unchanged.
	Compression Compression `json:"compression,omitempty"`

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

	// By restricts what the change may do if it is made on behalf of a user.
	By Requester `json:"by,omitzero"`

	// FileSystemFormat raises [Bucket.FileSystemFormat].
	FileSystemFormat uint8 `json:"file_system_format,omitempty"`

	// LowRedundancyAccepted sets or clears [Bucket.LowRedundancyAccepted].
	LowRedundancyAccepted *bool `json:"low_redundancy_accepted,omitempty"`
}

func (c *BucketChange) apply(old Bucket) Bucket {
	b := old
	b.Removed, b.Implicit = false, false
	b.Compression = b.Compression.changedTo(c.Compression)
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
	if c.LowRedundancyAccepted != nil {
		b.LowRedundancyAccepted = *c.LowRedundancyAccepted
	}
	if c.QuotaBytes != nil {
		b.Quota.Bytes = *c.QuotaBytes
	}
	if c.QuotaObjects != nil {
		b.Quota.Objects = *c.QuotaObjects
	}
	b.ProtectedBy = c.protector(&old, &b)
	return b
}

// hasSettings reports whether the bucket has a setting that only an existing bucket can have.
func (b *Bucket) hasSettings() bool {
	return b.Versioning != record.VersioningOff || b.Migrating || b.Quota != Quota{} || b.FileSystem || b.Encryption != "" ||
		b.Unencrypted || b.Compression != NeverCompressed
}

func (b *Bucket) clearSettings() {
	b.Versioning, b.Migrating, b.Quota, b.FileSystem = record.VersioningOff, false, Quota{}, false
	b.FileSystemFormat, b.LowRedundancyAccepted, b.Export, b.Unencrypted = 0, false, nil, false
	b.Compression, b.ObjectLock, b.Encryption, b.ProtectedBy = NeverCompressed, record.BucketLock{}, "", ""
}

// ErrFileSystemVersioning returns the error for an attempt to give a file system's bucket a versioning state.
func ErrFileSystemVersioning(name string) error {
	return &foci.Error{
		Kind: foci.Invalid, Where: "bucket " + foci.Clip(name), Err: foci.Cause(foci.ErrFileSystem),
		Msg: "the bucket holds a file system, whose objects cannot have versions", Fix: "use foci backups create to keep earlier states, and foci mount to reach the files",
	}
}

// SettingsSum returns a checksum of the settings that users choose for a bucket. Background work does not change the checksum.
// A name that ends with a star stands for the quota of a prefix.
func (l *Layout) SettingsSum(name string) string {
	if prefix, isPrefix := strings.CutSuffix(name, "*"); isPrefix {
		q, exists := l.PrefixQuotas[prefix]
		return fmt.Sprint(q, exists)
	}
	b := l.Buckets[name]
	text, _ := json.Marshal([]any{ // These types always encode.
		l.TargetOf(name), b.FixedReplicas, b.LowRedundancyAccepted, b.HistoryLimit, b.Versioning, b.Quota, b.Encryption, l.CompressionOf(name), b.ObjectLock,
		b.ProtectedBy, b.Unencrypted,
	})
	return fmt.Sprintf("%x", sha256.Sum256(text))
}
