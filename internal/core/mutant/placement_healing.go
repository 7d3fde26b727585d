package mutant

// These mutants break the rules by which healing carries out automatic placement; see docs/internals/placement.md.
const (
	// PlacementIgnoresWaits starts moves during a maintenance, an outage or a delay, and while healing is off (invariant 5).
	PlacementIgnoresWaits Name = "placement-ignores-waits"
	// PlacementMovesManualData lets the planner move the ranges of backends that an operator has placed (invariant 6).
	PlacementMovesManualData Name = "placement-moves-manual-data"
)
