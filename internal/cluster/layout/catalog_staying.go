package layout

import (
	"slices"

	"github.com/foci-store/foci"
)

// A shard belongs to its group, so a bucket with erasure coding cannot follow a change of the default groups. If such a
// bucket uses exactly the default groups, it stays on these groups while the other buckets move. These rules apply:
//
//  1. The bucket gets the set number of its groups when the change begins, and every backend renumbers its index.
//  2. The bucket keeps its erasure coding until the change ends. Otherwise it would join the change halfway.
//  3. A new bucket can be exempted from the running change only by passing through the Creating state, which verifies
//     that the bucket is empty.
//
// A bucket with [Bucket.FixedReplicas] also stays on its groups.

// CodedOnDefaultGroups lists the buckets with erasure coding that use exactly the default groups, including removed buckets.
func (cat *Catalog) CodedOnDefaultGroups() []string {
	return slices.DeleteFunc(cat.CodedBuckets(), func(name string) bool { return !SameGroups(cat.Buckets[name].Groups, cat.DefaultGroups) })
}

// areFormerDefaults reports whether the default groups are changing, and were the given groups when the change began.
func (cat *Catalog) areFormerDefaults(groups []foci.Group) bool {
	return cat.Regroup != nil && cat.Regroup.Bucket == "" && SameGroups(groups, cat.DefaultGroups)
}

// isStaying reports whether the default groups are changing, and the listed bucket stays on the former default groups.
func (cat *Catalog) isStaying(name string) bool {
	b := cat.Buckets[cat.SubjectOf(name)]
	return b.keepsGroups() && cat.areFormerDefaults(b.Groups)
}

// hasStayingBuckets reports whether any bucket is staying, or will stay once it has been created.
func (cat *Catalog) hasStayingBuckets() bool {
	if cat.Regroup == nil {
		return false
	}
	for name, b := range cat.Buckets {
		if cat.isStaying(name) || b.Creating.keepsGroups() && cat.areFormerDefaults(b.Creating.Groups) {
			return true
		}
	}
	return false
}
