package rangetransfer

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
)

// Needed is how many old owners must be merged, or asked, for a bucket on so many groups:
// n−q+1, which every quorum of q meets.
func Needed(groups int) int { return groups - foci.Quorum.Need(groups) + 1 }

// IsGhost reports whether an object that a backend has after it has merged was removed, and
// its tombstone destroyed. The backend has content from before: its own of an earlier time,
// or a copy from an owner that was lost before it gave the tombstone, too.
//
// content is the version of the oldest transaction of that content. others are the oldest
// transactions that enough old owners have of the object, zero for none. below is the
// watermark: what was destroyed is not newer.
func IsGhost(content foci.Version, others []foci.Version, below foci.Version) bool {
	return !below.Less(content) && !mutant.On(mutant.GhostsStay) && !slices.ContainsFunc(others, func(oldest foci.Version) bool {
		return !oldest.IsZero() && !below.Less(oldest)
	})
}
