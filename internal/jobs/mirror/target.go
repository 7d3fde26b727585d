package mirror

import (
	"context"
	"iter"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/remote/s3store"
)

// Spec is the part of a job's definition that belongs to mirrors.
type Spec struct {
	// ID is 16 random hex digits. It distinguishes this mirror's copies from all other data at the destination.
	ID string `json:"id,omitempty"`
	// Bucket is the bucket at the destination.
	Bucket string `json:"bucket"`
	// Created is when the mirror was added.
	Created time.Time `json:"created"`
	// Delete also copies permanent deletions.
	Delete bool `json:"delete,omitempty"`
	// Adopt accepts a destination that holds other data.
	Adopt bool `json:"adopt,omitempty"`
	// AllowPlaintext copies encrypted objects even if the destination cannot encrypt them.
	AllowPlaintext bool `json:"allow_plaintext,omitempty"`
	// SkipEncrypted leaves out the encrypted objects that the destination cannot store encrypted. Without
	// it, their keys fail.
	SkipEncrypted bool `json:"skip_encrypted,omitempty"`
	// Inherit lets the mirror replace adopted data if the source had the same data when the mirror was added.
	Inherit bool `json:"inherit,omitempty"`
	// Overwrite, unless it is zero, lets the mirror replace the data that others wrote to the destination before this time.
	Overwrite time.Time `json:"overwrite,omitzero"`
	// Prefix restricts the mirror to the keys that begin with it, on both sides.
	Prefix string `json:"prefix,omitempty"`
	// BytesPerSecond, unless it is zero, limits the content that the running mirror exchanges with the destination.
	BytesPerSecond int64 `json:"bytes_per_second,omitempty"`

	failback job.Failback // failback comes from the job.
	// isTrial reports that the destination may belong to the original of a restored cluster. A verification or a failback
	// must then leave the destination's settings alone.
	isTrial bool
}

// Target is the destination bucket of one mirror. Its methods are safe for concurrent use, but the caller
// never syncs one key twice at the same time. A method's error is shown to the administrator.
type Target interface {
	// Prepare runs once, when the mirror is added. It creates a missing bucket like the source's bucket. It
	// refuses the source itself, and a bucket that holds data unless [Spec.Adopt] is set. The notes say what
	// the destination cannot keep.
	Prepare(ctx context.Context) (notes []string, err error)
	// Check reads the bucket's settings, and fails if the destination is unreachable or the bucket is gone. It runs
	// before the first Keys, Sync or Verify, and again when its result is a few seconds old. While Check fails, the
	// mirror waits, and records no key as failing.
	Check(ctx context.Context) error
	// Keys yields, in byte order, the keys after the given key that start with [Spec.Prefix] and have a version or a delete
	// marker. An incomplete listing ends with an error.
	Keys(ctx context.Context, after string) iter.Seq2[Listed, error]
	// Has reports whether a key has a version or a delete marker. It sends one request.
	Has(ctx context.Context, key string) (bool, error)
	// Sync reads one key from the source and makes the destination match. If it returns nil, the destination
	// has acknowledged the state that the source had when the call began, or a later state. An error
	// that concerns only this key must be marked with runner.Refused.
	Sync(ctx context.Context, w Work) error
	// Verify compares one key and changes nothing. If the content argument is true, it also reads and compares the
	// bytes.
	Verify(ctx context.Context, key string, content bool) ([]Difference, error)
	// Close releases the connections.
	Close() error
}

// Listed is one key of a listing.
type Listed struct {
	Key string
	// Digest covers all versions of the key; see [Digests]. A comparison skips a key whose digests are equal,
	// unless the source has object lock. A zero digest never counts as equal.
	Digest [16]byte
	// Newest is the time of the last write that the digest covers, in ns since 1970.
	Newest int64
}

// Work says what may have changed in one key. The key's current version may always have changed.
type Work struct {
	Key string
	// Full requires a comparison of all versions with their tags and locks. The other fields, except Relocked, are then empty.
	Full bool
	// Relocked holds the IDs of versions for which the feed has reported a change of the lock.
	Relocked []foci.Version
	// Added holds the IDs ([client.ObjectVersion.Cursor]) of new versions and delete markers. An ID can be
	// lower than the IDs of copied versions, and can belong to a write that never took effect. It can also name
	// a copied version that has new metadata.
	Added []foci.Version
	// Updated holds the IDs of versions whose content, metadata or lock may have changed.
	Updated []foci.Version
	// Deleted holds the IDs of versions that may have been deleted permanently.
	Deleted []foci.Version
	// DeletedThrough, unless it is zero, says that all versions up to this ID may have been deleted.
	DeletedThrough foci.Version
}

// DifferenceKind classifies a [Difference].
type DifferenceKind string

// The kinds of differences. Only Missing and Differs mean that the mirror is incomplete.
const (
	Missing DifferenceKind = "missing" // the destination lacks a version or a delete marker
	Differs DifferenceKind = "differs" // the content, tags, lock or current version differ
	Kept    DifferenceKind = "kept"    // the source has deleted something that the destination keeps
	Foreign DifferenceKind = "foreign" // the destination has data that this mirror did not write
	Skipped DifferenceKind = "skipped" // the mirror leaves out an encrypted version, or tags or a folder marker that the store cannot keep
)

// Difference is one finding of a verification.
type Difference struct {
	Key  string         `json:"key"`
	Kind DifferenceKind `json:"kind"`
	// Version is a version ID of the source, or of the destination if the source has no such version.
	Version string `json:"version_id,omitempty"`
	Detail  string `json:"detail,omitempty"`
}

// ErrOtherData returns the error with which Prepare refuses a bucket that holds the given key.
func ErrOtherData(bucket, key string) error {
	err := foci.Errorf(foci.Conflict, "the destination bucket %s holds other data, such as the key %q", bucket, foci.Clip(key))
	return withFix(err, "choose an empty bucket, or keep that data and adopt the bucket", "--adopt")
}

// explainMissing replaces the error of [Target.Check] if it says that the destination's bucket does not exist.
func explainMissing(err error, bucket string) error {
	if !isKind(foci.NotFound, err) && s3store.Code(err) != minio.NoSuchBucket {
		return err
	}
	return &foci.Error{
		Kind: foci.NotFound, Msg: "the destination has no bucket " + bucket, Err: foci.Cause(err),
		Fix: "if that site was rebuilt, run foci mirror resync NAME to create the bucket again and copy everything",
	}
}

// withFix adds a remedy to an error.
func withFix(err error, fix string, flags ...string) error {
	return &foci.Error{Kind: foci.KindOf(err), Msg: err.Error(), Fix: fix, Command: strings.Join(flags, " or "), Err: foci.Cause(err)}
}

// FileSystemTarget is the destination of a mirror whose source holds a file system. Prepare, Check and
// Close work as in [Target].
type FileSystemTarget interface {
	Prepare(ctx context.Context) (notes []string, err error)
	Check(ctx context.Context) error
	// Round copies one consistent snapshot, unless nothing has changed. The destination then has every change
	// that was durable before the returned time. An interrupted round leaves the previous snapshot usable.
	// If nothing has changed, the error is [runner.ErrSkipped].
	Round(ctx context.Context) (through time.Time, err error)
	// Verify reports how the destination differs from the last copied snapshot.
	Verify(ctx context.Context, content bool, report func(Difference)) error
	Close() error
}
