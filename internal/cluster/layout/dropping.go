package layout

import (
	"slices"

	"github.com/foci-store/foci"
)

// A removed bucket keeps its entry, because readers must find a late write on the bucket's groups and decode its shards.
// Dropping the entry gives the name the default placement, so it takes the same steps as a creation on other groups:
//
//  1. [BucketEditor.BeginDrop] pauses all requests for the bucket.
//  2. The caller checks, under that layout, that no backend holds a key, a tombstone or a chunk of the bucket.
//  3. [BucketEditor.FinishDrop] deletes the entry.
//
// The pause lasts for one epoch. Any other edit cancels the drop, so no editor has to consider it.

// DroppableBuckets lists the removed buckets whose entries may be dropped once they are empty, in no particular order.
func (l *Layout) DroppableBuckets() (names []string) {
	for name := range l.Buckets {
		if l.MayDrop(name) {
			names = append(names, name)
		}
	}
	return names
}

// MayDrop reports whether a bucket is removed or has an implicit entry, and no data is moving. A move could bring a record to a backend that has
// already reported that it has none.
func (l *Layout) MayDrop(name string) bool {
	b := l.Buckets[name]
	return !b.hasOwnSettings() && b.Creating == nil && len(l.Moves) == 0 && l.Regroup == nil && !l.IsChanging(name)
}

// KeepsGroupsWhenDropped reports whether a bucket has the groups that it would have without its entry.
func (cat *Catalog) KeepsGroupsWhenDropped(bucket string) bool {
	return SameGroups(cat.GroupsOf(DefaultBucket), cat.GroupsOf(bucket))
}

// BeginDrop returns a layout in which the given removed buckets can be neither read nor written. They count towards
// [MaxCreating].
func (ed BucketEditor) BeginDrop(names []string) (*Layout, error) {
	next := newDraft(ed.base)
	next.Dropping = slices.Clone(names)
	next.switchWholeRing()
	return next.validated()
}

// FinishDrop ends the pause, and deletes the entries of the paused buckets that have been found empty.
func (ed BucketEditor) FinishDrop(empty []string) (*Layout, error) {
	next := newDraft(ed.base)
	for _, name := range ed.base.Dropping {
		if slices.Contains(empty, name) && name != DefaultBucket {
			delete(next.Buckets, name)
			next.switchWholeRing()
		}
	}
	return next.validated()
}

func (v *validator) checkDropping() error {
	if len(v.Dropping) == 0 || len(v.Dropping) == 1 && v.IsRenewingDefault() && v.MayRenewDefault() {
		return nil
	}
	isInUse := func(name string) bool { return !v.MayDrop(name) || v.Buckets[name].Since == v.Epoch }
	if slices.ContainsFunc(v.Dropping, isInUse) || len(v.Dropping)+len(v.CreatingBuckets()) > MaxCreating {
		return foci.Errorf(foci.Invalid, "dropping: too many buckets are paused, or one of them cannot be dropped")
	}
	return nil
}

type droppingList []string

func (l *droppingList) UnmarshalJSON(b []byte) error {
	return decodeList(b, (*[]string)(l), MaxCreating, "dropping")
}
