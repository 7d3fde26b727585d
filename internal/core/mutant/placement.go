package mutant

// These mutants break the invariants of automatic placement; see docs/internals/placement.md.
const (
	// PlacementSharesDisk counts the backends of one disk as separate disks (invariant 1).
	PlacementSharesDisk Name = "placement-shares-disk"
	// PlacementPrefersSpace never spreads the slots of a range to raise a tolerance (invariant 2).
	PlacementPrefersSpace Name = "placement-prefers-space"
	// PlacementLowersTolerance evens out the disks with moves that lower a tolerance (invariant 3).
	PlacementLowersTolerance Name = "placement-lowers-tolerance"
	// PlacementFollowsRoom weighs the disks by their free space instead of their size (invariant 4).
	PlacementFollowsRoom Name = "placement-follows-room"
)
