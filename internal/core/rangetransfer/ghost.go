package rangetransfer

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
)

// Needed returns how many old owners must be merged or queried for a bucket on the given number
// of groups: n−q+1, which intersects every quorum of q.
func Needed(groups int) int { return groups - foci.Quorum.Need(groups) + 1 }

// IsGhost reports whether an object that a backend holds after merging was in fact removed and its tombstone destroyed.
// Such stale content either remains from an earlier time when the backend owned the range, or was copied from an old
// owner that failed before it could send the tombstone.
//
// The content argument is the oldest version of that content. The ownersOldest argument holds the oldest version of the
// object on each of at least [Needed] old owners, or zero where an owner has none. The watermark argument is an upper
// bound on the versions of the destroyed records.
func IsGhost(content foci.Version, ownersOldest []foci.Version, watermark foci.Version) bool {
	return !watermark.Less(content) && !mutant.On(mutant.GhostsStay) && !slices.ContainsFunc(ownersOldest, func(oldest foci.Version) bool {
		return !oldest.IsZero() && !watermark.Less(oldest)
	})
}
