package client

import (
	"cmp"
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Versioning says whether the writes to a bucket keep the versions that they replace.
type Versioning string

// The versioning states of a bucket. As in S3, a bucket never returns to VersioningOff.
const (
	VersioningOff       Versioning = ""
	VersioningEnabled   Versioning = "enabled"   // every put and remove adds a version
	VersioningSuspended Versioning = "suspended" // a put or remove replaces the null version and keeps the others
)

// Quota limits the size of a bucket. A zero field means no limit.
type Quota struct {
	Bytes   int64 `json:"bytes,omitempty"`
	Objects int64 `json:"objects,omitempty"`
}

// BucketSettings is a change to the settings of a bucket. Fields with the zero value change nothing.
type BucketSettings struct {
	Versioning Versioning
	// Quota replaces the bucket's limits, and &Quota{} removes them. A field that is [KeepLimit]
	// leaves that limit as it is.
	Quota *Quota
	// ObjectLock enables object lock, and replaces the default retention. Versioning must already be enabled, or be
	// enabled by the same call. Object lock cannot be disabled, and versioning cannot be suspended afterwards. Enabling
	// it needs every node to be up.
	ObjectLock *BucketLock
	// Encryption replaces the bucket's default encryption, and &Encryption{} removes it. The replicas encrypt
	// every later write to the bucket under this master key, unless the write names another key. Stored
	// objects do not change. Customer must be false.
	Encryption *Encryption
	// InheritEncryption makes the removal of the encryption return the bucket to the cluster's default. Otherwise an
	// administrator's removal exempts the bucket from that default.
	InheritEncryption bool
	// Compression says which later writes are compressed. Stored objects do not change.
	Compression Compression
	// LowRedundancyAccepted tells foci doctor whether it is acceptable for the bucket to depend on one node. The
	// setting is cleared when the bucket's groups change.
	LowRedundancyAccepted *bool

	Why string // Why is a reason of up to 200 bytes, which is recorded in the layout history.
}

// KeepLimit, as a field of BucketSettings.Quota, leaves one limit of the quota unchanged.
const KeepLimit = -1

// SetBucket changes the settings of an existing bucket or file system. It requires administrator
// rights and a majority of the keepers. When SetBucket returns nil, no write at the quorum level can
// complete under the earlier versioning state. If SetBucket fails with OutcomeUnknown, repeat the call.
func (c *Client) SetBucket(ctx context.Context, name string, s BucketSettings) error {
	change, err := s.change(name)
	if err != nil {
		return err
	}
	if err := c.Session(SessionOptions{}).requireBucket(ctx, name); err != nil {
		return err
	}
	if err := change.Compression.Check(); err != nil || *change == (layout.BucketChange{Name: name}) {
		return err
	}
	if s.Versioning != VersioningOff && c.layout.Load().Buckets[name].Versioning == record.VersioningOff {
		records, err := c.Session(SessionOptions{}).readS3Records(ctx, name)
		if err != nil {
			return err
		}
		change.Legacy = records.hasLegacyVersioning()
	}
	change.By = peer.OptionsOf(c).Requester
	if b := peer.OptionsOf(c).Batch; b != nil {
		b.Add(layout.Setting{Bucket: change})
		return nil
	}
	return c.peer.SetBucket(ctx, change, cmp.Or(s.Why, peer.DefaultWhy), c.watch())
}

// change validates the settings and converts them to a layout change.
func (s *BucketSettings) change(name string) (*layout.BucketChange, error) {
	if err := rights.ValidateUserBucket(name); err != nil {
		return nil, err
	}
	c := &layout.BucketChange{Name: name, LowRedundancyAccepted: s.LowRedundancyAccepted, Compression: layout.Compression(s.Compression)}
	switch s.Versioning {
	case VersioningOff:
	case VersioningEnabled:
		c.Versioning = record.VersioningEnabled
	case VersioningSuspended:
		c.Versioning = record.VersioningSuspended
	default:
		return nil, foci.Errorf(foci.Invalid, "bucket %s: versioning %q: want enabled or suspended", name, foci.Clip(string(s.Versioning)))
	}
	if q := s.Quota; q != nil {
		if q.Bytes < KeepLimit || q.Objects < KeepLimit {
			return nil, foci.Errorf(foci.Invalid, "bucket %s: quota of %d bytes and %d objects: a limit cannot be negative", name, q.Bytes, q.Objects)
		}
		c.QuotaBytes, c.QuotaObjects = newLimit(q.Bytes), newLimit(q.Objects)
	}
	if e := s.Encryption; e != nil {
		if err := e.checkDefault(); err != nil {
			return nil, foci.Errorf(foci.Invalid, "bucket %s: %w", name, err)
		}
		c.Encryption, c.Inherits = &e.Key, s.InheritEncryption
	}
	if s.ObjectLock != nil {
		var err error
		if c.ObjectLock, err = s.ObjectLock.toInternal(); err != nil {
			return nil, foci.Errorf(foci.Invalid, "bucket %s: %w", name, err)
		}
	}
	if *c == (layout.BucketChange{Name: name}) {
		return nil, foci.Errorf(foci.Invalid, "bucket %s: the settings change nothing: specify a versioning state or a quota", name)
	}
	return c, nil
}

func newLimit(n int64) *int64 {
	if n == KeepLimit {
		return nil
	}
	return &n
}

// addSettings copies the versioning state and the quota from the bucket's layout entry.
func (b *Bucket) addSettings(entry *layout.Bucket) {
	if entry.Versioning != record.VersioningOff {
		b.Versioning = Versioning(entry.Versioning.String())
	}
	b.Migrating, b.LowRedundancyAccepted = entry.Migrating, entry.LowRedundancyAccepted
	if l := &entry.ObjectLock; l.Enabled {
		b.ObjectLock = &BucketLock{Mode: RetentionMode(l.Mode.String()), Days: l.Days, Years: l.Years}
	}
	b.FileSystem = entry.FileSystem || entry.Creating != nil && entry.Creating.FileSystem
	if e := entry.DefinedExport(); e != nil {
		b.Export = new(Export(*e))
	}
	if q := Quota(entry.Quota); q != (Quota{}) {
		b.Quota = &q
	}
}
