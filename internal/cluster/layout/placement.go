package layout

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// GroupsOf returns the groups that form a bucket's quorums. An empty name stands for the default groups. The caller
// must not modify the slice.
func (l *Layout) GroupsOf(bucket string) []foci.Group {
	if r := l.RegroupOf(bucket); r != nil {
		return r.Groups
	}
	return l.configuredGroups(bucket)
}

// configuredGroups is like GroupsOf, but ignores the steps of a running change of groups.
func (l *Layout) configuredGroups(bucket string) []foci.Group {
	if b, ok := l.Buckets[l.placedLike(bucket)]; ok {
		return b.Groups
	}
	return l.DefaultGroups
}

// RegroupOf returns the running change of a bucket's groups, or nil.
func (l *Layout) RegroupOf(bucket string) *Regroup {
	if r := l.Regroup; r != nil && l.MovesWith(bucket, r.Bucket) {
		return r
	}
	return nil
}

// MovesWith reports whether a bucket moves when the subject's groups change. The subject is the name of a bucket,
// or empty for the default groups.
func (l *Layout) MovesWith(bucket, subject string) bool {
	if subject == "" {
		return sameGroups(l.configuredGroups(bucket), l.DefaultGroups)
	}
	return l.placedLike(bucket) == subject
}

// SourcesOf returns n groups of which any n−q+1 together hold every acknowledged write of a bucket. Code that relies
// on that rule must not use [Layout.GroupsOf], which lacks the property during a change of groups.
func (l *Layout) SourcesOf(bucket string) []foci.Group {
	if r := l.RegroupOf(bucket); r != nil {
		return r.Sources()
	}
	return l.configuredGroups(bucket)
}

// Unsettled returns [regroup.Change.Unsettled] for a bucket, or 0 if its groups are not changing.
func (l *Layout) Unsettled(bucket string) foci.Group {
	if r := l.RegroupOf(bucket); r != nil {
		return r.Unsettled()
	}
	return 0
}

// InStep reports whether a group has joined or left a bucket's groups, and that step is not complete yet.
func (l *Layout) InStep(bucket string) bool {
	r := l.RegroupOf(bucket)
	return r != nil && len(r.Previous) > 0
}

// Retains reports whether group g keeps the records of a bucket that it stored before the epoch [Layout.Regrouped].
// If not, those records remain from an earlier membership, and the group's backends must drop them.
func (l *Layout) Retains(g foci.Group, bucket string) bool {
	return slices.Contains(l.configuredGroups(bucket), g)
}

// placedLike returns the bucket whose groups a bucket uses. Reference records are stored on the groups
// of the chunks that they describe, and lock records on the groups of their versions.
func (l *Layout) placedLike(bucket string) string {
	if rights.IsLocks(bucket) {
		bucket = rights.ReferencesBeside(bucket)
	}
	if !rights.IsReferences(bucket) {
		return bucket
	}
	if name, ok := rights.ReferencedBucket(bucket); ok {
		return name
	}
	for name := range l.Buckets {
		if rights.ReferencesOf(name) == bucket {
			return name
		}
	}
	return bucket
}

// RetainsSet is like [Layout.Retains] for all buckets with the given set number. It may return false for a retained set.
func (s *Snapshot) RetainsSet(g foci.Group, set uint32) bool {
	if set == 0 {
		return s.Retains(g, "")
	}
	return set != movingSet && slices.Contains(s.sets.groups[set], g)
}
