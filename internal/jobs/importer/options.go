package importer

import (
	"sync/atomic"

	"github.com/foci-store/foci/client"
)

// Options describe one run of an import.
type Options struct {
	// Bucket is the source's bucket. If it is empty, all buckets are imported, and also the identities of MinIO.
	Bucket string
	// Prefix selects the keys that begin with it. The keys stay the same.
	Prefix string
	// Into is the name of the bucket in Foci. If it is empty, the source's name is used.
	Into string
	// HiddenKeys names keys of Bucket that the source may not list. They must begin with Prefix. If HiddenKeys is nil, a run
	// searches for such keys if the source is MinIO.
	HiddenKeys []string

	DryRun          bool // DryRun reports what a run would do, and changes nothing.
	Overwrite       bool // Overwrite lets the source's state replace newer changes in Foci.
	Delete          bool // Delete removes the copies whose originals are gone.
	Quick           bool // Quick does not compare the tags and locks of versions that Foci already has.
	EnableLifecycle bool // EnableLifecycle enables the lifecycle rules that the source has enabled, once a bucket is complete.
	OpaqueETags     bool // OpaqueETags accepts content whose MD5 differs from its ETag.
	AllowPlaintext  bool // AllowPlaintext stores encrypted objects in plain text if the cluster has no master key for them.

	// Encryption, unless it is zero, applies to all copies.
	Encryption client.Encryption
	// Parallel is the number of keys that are copied at a time. It must be at least 1.
	Parallel int
	// Why is recorded in the layout history for changes of buckets.
	Why string

	// Report receives the findings, one at a time. It must not be nil.
	Report func(Finding)
	// Progress is updated during the run. It must not be nil.
	Progress *Progress
}

// Kind classifies a [Finding].
type Kind string

// The kinds of findings. In a dry run, Copied, Updated and Removed describe what a run would do.
const (
	Copied       Kind = "copied"       // A version, an object or an identity was copied.
	Updated      Kind = "updated"      // An identity, or the tags or the lock of a copy, were changed.
	Removed      Kind = "removed"      // A copy was deleted because its original is gone.
	Failed       Kind = "failed"       // Data, an expiry or a revocation is missing in Foci.
	Omitted      Kind = "omitted"      // A setting or a grant was not carried over.
	Kept         Kind = "kept"         // A change in Foci took precedence over the source.
	Extra        Kind = "extra"        // A copy stays although its original is gone.
	Unverified   Kind = "unverified"   // The import cannot verify a copy's content, or that a listing is complete.
	Public       Kind = "public"       // The source grants access to everybody.
	Access       Kind = "access"       // Foci decides some requests differently from the source.
	Irreversible Kind = "irreversible" // A lock cannot be undone.
	Note         Kind = "note"         // The administrator should check something.
)

// Finding is one thing that an import did, or could not do.
type Finding struct {
	Kind          Kind             `json:"kind"`
	Bucket        string           `json:"bucket"` // Bucket is the name at the source.
	Key           string           `json:"key,omitempty"`
	SourceVersion string           `json:"source_version,omitempty"`
	Version       client.VersionID `json:"version,omitempty"` // Version is the ID in Foci.
	Message       string           `json:"message,omitempty"`

	// Identity is a user, a user group, a policy or a service account at the source. Bucket is then empty.
	Identity string `json:"identity,omitempty"`
	// AccessKeys lists the key pairs whose requests Foci may decide differently from MinIO. This concerns the requests
	// that need one of the Actions, or all requests if Actions is empty.
	AccessKeys []string `json:"access_keys,omitempty"`
	Actions    []string `json:"actions,omitempty"`
}

// MayLackData reports whether Foci lacks, or may lack, data of the source. An [Unverified] finding without a key says that
// the listing of a bucket may be incomplete.
func (f *Finding) MayLackData() bool { return f.Kind == Failed || f.Kind == Unverified && f.Key == "" }

// Progress counts the work of a run. It is safe for concurrent use.
type Progress struct {
	buckets, unchanged, bytes atomic.Int64
	copied, updated, removed  atomic.Int64
	failed, omitted, kept     atomic.Int64
	extra, unverified         atomic.Int64
	identities                atomic.Int64
	position                  atomic.Pointer[string]
}

// Summary is a snapshot of a [Progress]. Copied and Unchanged count objects, versions and delete markers.
type Summary struct {
	Buckets    int64 `json:"buckets"`
	Copied     int64 `json:"copied"`
	Bytes      int64 `json:"bytes"` // Bytes is the content that was read from the source, or that a dry run would read.
	Unchanged  int64 `json:"unchanged"`
	Updated    int64 `json:"updated"`
	Removed    int64 `json:"removed"`
	Failed     int64 `json:"failed"`
	Omitted    int64 `json:"omitted"`
	Kept       int64 `json:"kept"`
	Extra      int64 `json:"extra"`
	Unverified int64 `json:"unverified"`
	// Identities counts the users, user groups, policies and service accounts that were created or updated.
	Identities int64 `json:"identities,omitempty"`
}

// Summary returns the present counts.
func (p *Progress) Summary() Summary {
	return Summary{
		Buckets: p.buckets.Load(), Copied: p.copied.Load(), Bytes: p.bytes.Load(), Unchanged: p.unchanged.Load(),
		Updated: p.updated.Load(), Removed: p.removed.Load(), Failed: p.failed.Load(), Omitted: p.omitted.Load(),
		Kept: p.kept.Load(), Extra: p.extra.Load(), Unverified: p.unverified.Load(), Identities: p.identities.Load(),
	}
}

// Steps returns a number that grows whenever the run reads content or finishes a version.
func (p *Progress) Steps() int64 {
	return p.bytes.Load() + p.copied.Load() + p.unchanged.Load() + p.updated.Load() + p.removed.Load() + p.kept.Load() + p.identities.Load()
}

// Position returns the bucket and the key that the run has reached.
func (p *Progress) Position() string {
	if at := p.position.Load(); at != nil {
		return *at
	}
	return ""
}

func (p *Progress) count(f *Finding) {
	if f.Identity != "" && (f.Kind == Copied || f.Kind == Updated) {
		p.identities.Add(1)
		return
	}
	switch f.Kind {
	case Copied:
		p.copied.Add(1)
	case Updated:
		p.updated.Add(1)
	case Removed:
		p.removed.Add(1)
	case Failed:
		p.failed.Add(1)
	case Omitted:
		p.omitted.Add(1)
	case Kept:
		p.kept.Add(1)
	case Extra:
		p.extra.Add(1)
	case Unverified:
		p.unverified.Add(1)
	}
}
