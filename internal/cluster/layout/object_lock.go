package layout

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// HasObjectLock reports whether any bucket has object lock.
func (l *Layout) HasObjectLock() bool {
	if !l.Allows(feature.Protection) {
		return false
	}
	for _, b := range l.Buckets {
		if b.ObjectLock.Enabled {
			return true
		}
	}
	return false
}

// IsLocked reports whether a bucket has object lock.
func (l *Layout) IsLocked(bucket string) bool {
	return l.Allows(feature.Protection) && l.Buckets[bucket].ObjectLock.Enabled
}

// IsNodeOwned reports whether only storage nodes may write to a bucket. That is true for all lock records,
// and for the reference records of a bucket with object lock.
func (l *Layout) IsNodeOwned(bucket string) bool {
	return rights.IsLocks(bucket) || rights.IsReferences(bucket) && l.IsLocked(l.placedLike(bucket))
}

// CloseBucket returns a layout in which a bucket with object lock refuses new versions, or accepts them
// again if the closing argument is false. Every request with an older epoch becomes stale.
func (l *Layout) CloseBucket(name string, closing bool) (*Layout, error) {
	return l.editObjectLock(name, func(b *record.BucketLock) { b.Closing = closing })
}

// ConfirmObjectLock returns a layout in which the versions of a bucket can be locked. The caller must have
// checked that every node of the bucket has a layout with the bucket's object lock.
func (l *Layout) ConfirmObjectLock(name string) (*Layout, error) {
	return l.editObjectLock(name, func(b *record.BucketLock) { b.Pending = false })
}

func (l *Layout) editObjectLock(name string, edit func(*record.BucketLock)) (*Layout, error) {
	next := l.next()
	b := next.Buckets[name]
	if !b.ObjectLock.Enabled {
		return nil, refuse(foci.NotFound, "bucket "+foci.Clip(name), "there is no such bucket with object lock", "foci bucket ls lists the buckets")
	}
	edit(&b.ObjectLock)
	next.Buckets[name] = b
	next.switchWholeRing()
	return next.validated()
}

// checkObjectLock validates the object lock setting of a bucket against its other settings.
func (l *Layout) checkObjectLock(name string, b *Bucket) error {
	where := "bucket " + name
	switch err := b.ObjectLock.Check(); {
	case err != nil:
		return refuse(foci.Invalid, where, err.Error(), "")
	case !b.ObjectLock.Enabled:
		return nil
	case !l.Allows(feature.Protection):
		return refuse(foci.Invalid, where, "object lock needs the support of all nodes, which the layout does not record", "")
	case b.Versioning == record.VersioningSuspended:
		return refuse(foci.Invalid, where, "versioning cannot be suspended in a bucket with object lock", "keep versioning enabled")
	case b.Versioning != record.VersioningEnabled:
		return refuse(foci.Invalid, where, "object lock needs versioning", "enable versioning first, or in the same change")
	case b.Migrating:
		return refuse(foci.Invalid, where, "a bucket cannot have object lock while its versions are being migrated", "try again when foci bucket stat shows no migration")
	}
	return nil
}
