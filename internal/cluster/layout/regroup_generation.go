package layout

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/regroup"
)

// NeedsGeneration reports whether a backend should call [Layout.RecordGeneration]. That is the case if it is about
// to copy data for a change of groups, has no recorded disk generation, and no quorum depends on its group yet.
func (l *Layout) NeedsGeneration(b *Backend) bool {
	if !l.HasRegroupWork(b) || l.Regroup.Stage != regroup.Copy || !b.Birth.IsZero() || slices.ContainsFunc(l.Moves, func(m Move) bool { return m.To == b.ID }) {
		return false
	}
	for _, bucket := range l.Buckets {
		if slices.Contains(bucket.Groups, b.Group) || bucket.Creating != nil && slices.Contains(bucket.Creating.Groups, b.Group) {
			return false
		}
	}
	return !slices.Contains(slices.Concat(l.DefaultGroups, l.Regroup.Groups, l.Regroup.Previous), b.Group)
}

// RecordGeneration records the disk generation of a backend whose group is about to get its first data. Without
// the record, a new directory stays out of quorum until every node has confirmed that it replaces no earlier
// directory, which a lost node never does. Skipping that confirmation is safe, because no quorum depends on the group
// yet.
func (l *Layout) RecordGeneration(id foci.BackendID, generation foci.Birth) (*Layout, error) {
	next := l.next()
	b, err := next.backend(id)
	if err != nil {
		return nil, err
	}
	if !next.NeedsGeneration(b) || generation.IsZero() {
		return nil, refuse(foci.Invalid, l.name(id), "the backend is not a new member of a change of groups", "")
	}
	b.Birth = generation
	return next.validated()
}
