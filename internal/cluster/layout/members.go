package layout

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/regroup"
)

// StoresAllBuckets reports whether group g is in the quorums of every bucket. It does not allocate.
func (s *Snapshot) StoresAllBuckets(g foci.Group) bool {
	return slices.Contains(s.GroupsOf(""), g) && !slices.ContainsFunc(s.sets.all, func(n uint32) bool { return !slices.Contains(s.sets.groups[n], g) })
}

// isStepping returns [quorum.Plan.Stepping] for a bucket.
func (l *Layout) isStepping(bucket string) bool {
	r := l.RegroupOf(bucket)
	return r != nil && (r.Stage != regroup.Copy || !sameGroups(r.Groups, r.From))
}
