package layout

import (
	"slices"
	"strconv"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// SetBucket returns a layout in which a bucket has new settings. A bucket that the layout does not
// list is added, with the placement and the compression that it already has.
//
// If a setting other than the quota changes, every request with an older epoch becomes stale.
func (ed BucketEditor) SetBucket(c *BucketChange) (*Layout, error) {
	return ed.Set([]Setting{{Bucket: c}})
}

func (next draft) changeBucket(c *BucketChange) error {
	if err := c.Compression.Check(); err != nil {
		return err
	}
	old, known := next.Buckets[c.Name]
	where := "bucket " + foci.Clip(c.Name)
	switch {
	case c.Encryption != nil && *c == BucketChange{Name: DefaultBucket, Encryption: c.Encryption}:
		if *c.Encryption != next.DefaultEncryption {
			next.switchSettings()
		}
		next.DefaultEncryption = *c.Encryption
		return nil
	case rights.IsReserved(c.Name):
		return refuse(foci.Invalid, where, "names with this prefix are reserved for the cluster's own use", "use another bucket")
	case old.Creating != nil:
		return refuse(foci.Invalid, where, "the bucket is still being created", "try again when foci bucket stat shows the bucket as ready")
	case old.Export != nil && *c != BucketChange{Name: c.Name, LowRedundancyAccepted: c.LowRedundancyAccepted}:
		return wire.ExportError(c.Name)
	case next.CompressionOf(c.Name) == NeverCompressed && *c == BucketChange{Name: c.Name, Compression: CompressNothing}:
		return nil // The bucket needs no entry for this setting.
	case old.FileSystem && c.Versioning != record.VersioningOff:
		return ErrFileSystemVersioning(c.Name)
	case (!known || old.Removed) && c.Migrating != nil && !*c.Migrating:
		return refuse(foci.NotFound, where, "the bucket was removed during its migration", "")
	case !known && len(next.Buckets) >= MaxBuckets:
		return refuse(foci.TooLarge, where, "the layout has "+strconv.Itoa(len(next.Buckets))+" buckets including removed ones, which is the limit", "remove buckets that are no longer needed")
	case !known:
		old = next.entryOf(c.Name)
	}
	old.Compression = next.CompressionOf(c.Name)
	if err := c.checkLatitude(&old); err != nil {
		return err
	}
	b := c.apply(old)
	if c.Encryption != nil {
		// Without a default, removing a bucket's own key says nothing about a later default.
		exempts := c.By == Requester{} && (next.DefaultEncryption != "" || old.Encryption == "")
		b.Unencrypted = b.Encryption == "" && !c.Inherits && (old.Unencrypted || exempts)
	}
	if b.Versioning != old.Versioning || b.Migrating != old.Migrating || b.ObjectLock != old.ObjectLock || b.Encryption != old.Encryption ||
		b.FileSystemFormat != old.FileSystemFormat || b.Compression != old.Compression || b.Unencrypted != old.Unencrypted {
		next.switchSettings()
	}
	next.setBucket(c.Name, b)
	return nil
}

// CloseBucket returns a layout in which a bucket with object lock refuses new versions, or accepts them
// again if the closing argument is false. Every request with an older epoch becomes stale.
func (ed BucketEditor) CloseBucket(name string, closing bool) (*Layout, error) {
	return ed.editObjectLock([]string{name}, func(b *record.BucketLock) { b.Closing = closing })
}

// ConfirmObjectLock returns a layout in which the versions of some buckets can be locked. The caller must have
// checked that every node of these buckets has a layout with their object lock.
func (ed BucketEditor) ConfirmObjectLock(names ...string) (*Layout, error) {
	return ed.editObjectLock(names, func(b *record.BucketLock) { b.Pending = false })
}

func (ed BucketEditor) editObjectLock(names []string, edit func(*record.BucketLock)) (*Layout, error) {
	next := newDraft(ed.base)
	for _, name := range names {
		b := next.Buckets[name]
		if !b.ObjectLock.Enabled {
			return nil, refuse(foci.NotFound, "bucket "+foci.Clip(name), "there is no such bucket with object lock", "list the buckets", "foci bucket ls")
		}
		edit(&b.ObjectLock)
		next.Buckets[name] = b
	}
	next.switchSettings()
	return next.validated()
}

// A lower history limit takes one layout change, because a replica with an older layout drops only history that has
// also expired under the new limit. A higher limit takes two:
//
//  1. SetHistoryLimit installs the new limit and lists the old one as a former limit without an end.
//     Compaction follows the new limit, but readers still follow the old one.
//  2. When all of the bucket's nodes have that layout, FinishHistoryLimit records the end. Readers then trust
//     the history that had not expired by that time.
//
// The former limits are in the layout, so that they also hold for records that move to another backend.

// SetHistoryLimit returns a layout in which a bucket has history limit r. If the bucket has no limit yet, the inherited
// argument must cover all history that its backends may have dropped under the nodes' own settings.
func (ed BucketEditor) SetHistoryLimit(name string, r HistoryLimit, inherited []compaction.HistoryLimit) (*Layout, error) {
	if err := ed.base.CheckHistoryLimitChange(name); err != nil {
		return nil, err
	}
	listed, err := ed.SetBucket(&BucketChange{Name: name})
	if err != nil {
		return nil, err
	}
	next := draft{listed}
	b := next.Buckets[name]
	if b.HistoryLimit == nil || !compaction.HistoryLimit(*b.HistoryLimit).Keeps(compaction.HistoryLimit(r)) {
		past := PastHistoryLimit{
			Former: slices.Clone(ed.base.FormerHistoryLimits(name)), Pending: next.Epoch,
			Inherited: b.HistoryLimit == nil || b.PastHistoryLimit != nil && b.PastHistoryLimit.Inherited,
		}
		replaced := inherited
		if b.HistoryLimit != nil {
			replaced = []compaction.HistoryLimit{compaction.HistoryLimit(*b.HistoryLimit)}
		}
		for _, old := range replaced {
			if !slices.ContainsFunc(past.Former, func(f compaction.Former) bool { return f.Ended == 0 && old.Keeps(f.HistoryLimit) }) {
				past.Former = append(past.Former, compaction.Former{HistoryLimit: old})
			}
		}
		b.PastHistoryLimit = &past
	}
	b.HistoryLimit = &r
	next.Buckets[name] = b
	return next.validated()
}

// FinishHistoryLimit ends the former history limits of a bucket. Every node of the bucket must have adopted the pending
// epoch before the given time, as measured by that node's clock. The inherited argument has the same meaning as in
// [BucketEditor.SetHistoryLimit], and is needed again because a node may have restarted with another setting.
func (ed BucketEditor) FinishHistoryLimit(name string, ended int64, inherited []compaction.HistoryLimit) (*Layout, error) {
	next := newDraft(ed.base)
	b := next.Buckets[name]
	if !b.PastHistoryLimit.IsPending() {
		return nil, refuse(foci.Invalid, "bucket "+foci.Clip(name), "the history limit is not being changed", "")
	}
	all := slices.Clone(b.PastHistoryLimit.Former)
	if b.PastHistoryLimit.Inherited {
		for _, r := range inherited {
			all = append(all, compaction.Former{HistoryLimit: r})
		}
	}
	var past PastHistoryLimit
	for _, f := range all {
		if f.Ended == 0 {
			f.Ended, f.Versioned = ended, b.Versioning != record.VersioningOff
		}
		past.Former = compaction.AddFormer(past.Former, f)
	}
	b.PastHistoryLimit = &past
	next.Buckets[name] = b
	return next.validated()
}
