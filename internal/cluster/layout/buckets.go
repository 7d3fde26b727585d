package layout

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Buckets is the part of a [Catalog] that holds the settings of each listed bucket, by name.
type Buckets map[string]Bucket

func (bs Buckets) clone() Buckets {
	c := maps.Clone(bs)
	for name, b := range c {
		if b.Creating != nil {
			b.Creating = new(*b.Creating)
			c[name] = b
		}
	}
	return c
}

func (bs Buckets) editBuckets(edit func(*Bucket)) {
	for name, b := range bs {
		edit(&b)
		bs[name] = b
	}
}

// CreatingBuckets lists the buckets that are being created.
func (bs Buckets) CreatingBuckets() (names []string) {
	for name, b := range bs {
		if b.Creating != nil {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// CodedBuckets lists the entries that have erasure coding in any state, including those of removed buckets.
// [DefaultBucket] stands for all followers.
func (bs Buckets) CodedBuckets() []string {
	var all []string
	for name, b := range bs {
		if b.Erasure != nil {
			all = append(all, name)
		}
	}
	slices.Sort(all)
	return all
}

// HasErasure reports whether any bucket has erasure coding.
func (bs Buckets) HasErasure() bool {
	for _, b := range bs {
		if b.Erasure != nil {
			return true
		}
	}
	return false
}

// SchemeOf returns the erasure coding of a bucket, or nil if the bucket is replicated.
func (bs Buckets) SchemeOf(bucket string) *erasure.Scheme {
	if e := bs.ErasureOf(bucket); e != nil {
		return &e.Scheme
	}
	return nil
}

// VersioningOf returns the versioning state of a bucket.
func (bs Buckets) VersioningOf(bucket string) record.Versioning { return bs[bucket].Versioning }

// EncryptionOf returns the name of the master key that encrypts all new records of a bucket, or "" if the
// bucket has no default encryption. A bucket that has neither chosen a key nor opted out uses the cluster's default.
func (cat *Catalog) EncryptionOf(bucket string) string {
	b := cat.Buckets[bucket]
	if b.Encryption != "" || b.Unencrypted || b.Export != nil || rights.IsReserved(bucket) {
		return b.Encryption
	}
	return cat.DefaultEncryption
}

// FormerHistoryLimits returns the earlier history limits of a bucket. The caller must not modify the result.
func (bs Buckets) FormerHistoryLimits(bucket string) []compaction.Former {
	if p := bs[bucket].PastHistoryLimit; p != nil {
		return p.Former
	}
	return nil
}

// fileSystemHistoryLimit is the history limit of a file system's bucket. A file system rewrites its metadata
// all the time, and delays the removal of content itself, so history would only use up space.
var fileSystemHistoryLimit = compaction.HistoryLimit{}

func (bs Buckets) historyLimits() (all map[string]compaction.HistoryLimit) {
	for name, b := range bs {
		r := fileSystemHistoryLimit
		if b.HistoryLimit != nil {
			r = compaction.HistoryLimit{Versions: b.HistoryLimit.Versions, Age: b.HistoryLimit.Age}
		} else if !b.FileSystem {
			continue
		}
		if all == nil {
			all = make(map[string]compaction.HistoryLimit)
		}
		all[name] = r
	}
	return all
}

// CheckRemoval validates a request to remove a bucket. The request must state correctly whether the bucket
// holds a file system. Any request may cancel a creation.
func (bs Buckets) CheckRemoval(name string, fileSystem bool) error {
	switch b, known := bs[name]; {
	case b.Export != nil:
		return wire.ExportError(name)
	case b.FileSystem && fileSystem:
		return bs.CheckUnexported(name)
	case b.FileSystem == fileSystem || b.Creating != nil:
		return nil
	case b.FileSystem:
		return wire.FileSystemError(name)
	case !known || b.Removed:
		return refuse(foci.NotFound, "file system "+foci.Clip(name), "there is no such file system", "list the file systems", "foci fs ls")
	}
	return refuse(foci.Invalid, "bucket "+foci.Clip(name), "the bucket does not hold a file system", "remove it", "foci bucket rm")
}

// placedLike returns the name of the entry whose groups a bucket uses.
func (bs Buckets) placedLike(bucket string) string {
	owner := bs.ownerOf(bucket)
	if owner != bucket && mutant.On(mutant.ReferencesStay) {
		return owner
	}
	return bs.SubjectOf(owner)
}

// ownerOf returns the bucket on whose groups a bucket is stored. Reference records are stored on the groups of the
// chunks that they describe, and lock records on the groups of their versions. The name of a bucket with such records
// may contain only a hash of the owner's name. If no entry matches that hash, the result is [DefaultBucket].
func (bs Buckets) ownerOf(bucket string) string {
	name, isKnown := namedOwner(bucket)
	if isKnown {
		return name
	}
	for listed := range bs {
		if rights.ReferencesOf(listed) == name {
			return listed
		}
	}
	return DefaultBucket
}

// namedOwner is like [Buckets.ownerOf] without a layout. If the name does not reveal the owning bucket, it returns the
// name of the bucket that holds that owner's reference records.
func namedOwner(bucket string) (name string, isKnown bool) {
	if rights.IsLocks(bucket) {
		bucket = rights.ReferencesBeside(bucket)
	}
	if !rights.IsReferences(bucket) {
		return bucket, true
	}
	return rights.ReferencedBucket(bucket)
}

// uploadStampSize is the number of bytes of an upload ID that StampUpload sets.
const uploadStampSize = 4

// StampUpload stamps a new upload ID with the bucket's Since epoch. The upload's
// chunks are stored in the bucket's current groups, so an object must not refer to those chunks
// after the bucket has been recreated.
func (bs Buckets) StampUpload(bucket string, u *foci.UploadID) {
	if since := bs[bucket].Since; since != 0 {
		binary.BigEndian.PutUint32(u[:uploadStampSize], uint32(since))
	}
}

// HasUpload reports whether the upload's chunks are stored in the bucket's current groups.
func (bs Buckets) HasUpload(bucket string, u foci.UploadID) bool {
	since := bs[bucket].Since
	return since == 0 || binary.BigEndian.Uint32(u[:uploadStampSize]) == uint32(since)
}
