package sim

import "github.com/foci-store/foci/internal/core/mutant"

// The mutants of the change feed. Package mutant describes those that change internal/core.
const (
	CopiesUnreported      = Mutant(mutant.CopiesUnreported)
	HoleForgotten         = Mutant(mutant.HoleForgotten)
	DestructionUnreported = Mutant(mutant.DestructionUnreported)
	CursorOfLostDisk      = Mutant(mutant.CursorOfLostDisk)
	ImportsUnreported     = Mutant(mutant.ImportsUnreported)
	MinoritySettled       = Mutant(mutant.MinoritySettled)
	CursorPassesOpen      = Mutant(mutant.CursorPassesOpen)
	ThroughPassesOpen     = Mutant(mutant.ThroughPassesOpen)
	ThroughByOneGroup     = Mutant(mutant.ThroughByOneGroup)
	FormerOwnersIgnored   = Mutant(mutant.FormerOwnersIgnored)
	SettledByOne          = Mutant(mutant.SettledByOne)
	// MergingDrained lets a backend serve the feed while it is still merging a token range.
	MergingDrained Mutant = "merging-drained"
)

// FeedMutants lists the mutants of the change feed.
var FeedMutants = []Mutant{
	CopiesUnreported, HoleForgotten, DestructionUnreported, CursorOfLostDisk, ImportsUnreported, MinoritySettled, CursorPassesOpen,
	ThroughPassesOpen, ThroughByOneGroup, FormerOwnersIgnored, SettledByOne, MergingDrained,
}

func init() {
	for _, v := range FeedMutants {
		if v != MergingDrained {
			inCore[v] = []mutant.Name{mutant.Name(v)}
		}
	}
}
