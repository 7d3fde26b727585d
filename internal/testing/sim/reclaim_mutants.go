package sim

import "github.com/foci-store/foci/internal/core/mutant"

// Mutants of the runs with [Reclaims].
const (
	FenceIgnored        Mutant = "fence-ignored"         // a missing reference record needs no live reference
	ChunkUnchecked      Mutant = "chunk-unchecked"       // an admission does not look for the first chunk
	RemovedByClock      Mutant = "removed-by-clock"      // the tombstone of a reference record may be below the fence
	RemovedUnfreed      Mutant = "removed-unfreed"       // a reference record is removed before the first chunk is freed
	ErasedByQuorum      Mutant = "erased-by-quorum"      // only a quorum must confirm an erasure
	MentionedDestroyed  Mutant = "mentioned-destroyed"   // an erasure is destroyed while a header names its version
	LateKeepAccepted    Mutant = "late-keep-accepted"    // a delayed Keep fact is stored after the erasure was destroyed
	LateTagAccepted     Mutant = "late-tag-accepted"     // delayed metadata is stored after the erasure was destroyed
	LateHistoryAccepted Mutant = "late-history-accepted" // a delayed repair is stored after the erasure was destroyed
)

// ReclaimMutants lists the mutants of the runs with [Reclaims].
var ReclaimMutants = []Mutant{
	FenceIgnored, ChunkUnchecked, RemovedByClock, RemovedUnfreed, ErasedByQuorum, MentionedDestroyed, LateKeepAccepted, LateTagAccepted, LateHistoryAccepted,
}

func init() {
	for _, name := range []mutant.Name{
		mutant.FenceIgnored, mutant.ChunkUnchecked, mutant.RemovedByClock, mutant.RemovedUnfreed,
		mutant.MentionedDestroyed, mutant.LateKeepAccepted, mutant.LateTagAccepted, mutant.LateHistoryAccepted,
	} {
		inCore[Mutant(name)] = []mutant.Name{name}
	}
}
