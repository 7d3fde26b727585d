package mutant

// These mutants break the invariants of automatic healing; see docs/internals/healing.md. Some of these mutants are
// implemented in packages layout and healplan, which are as pure as a state machine.
const (
	// HealingAcceptsLoss accepts the loss of data when a rebuild has too few sources (invariant 1).
	HealingAcceptsLoss Name = "healing-accepts-loss"
	// HealingLowersTolerance moves ranges to a disk or machine that holds other replicas of them (invariant 1).
	HealingLowersTolerance Name = "healing-lowers-tolerance"
	// HealingWithoutSources starts a rebuild that the surviving replicas cannot complete (invariant 2).
	HealingWithoutSources Name = "healing-without-sources"
	// HealingIgnoresOneGroup rebuilds a failed disk although a bucket has no other group (invariant 2).
	HealingIgnoresOneGroup Name = "healing-ignores-one-group"
	// HealingDisownsEarly treats the data of an absent disk as lost as soon as the rebuild starts (invariant 3).
	HealingDisownsEarly Name = "healing-disowns-early"
	// HealingFillsDisk ignores the free space of the target disks (invariant 4).
	HealingFillsDisk Name = "healing-fills-disk"
	// HealingDuringOutage rebuilds although many nodes or disks have failed together (invariant 5).
	HealingDuringOutage Name = "healing-during-outage"
	// HealingBreaksQuorum takes ranges from a serving owner although the other groups have no quorum (invariant 6).
	HealingBreaksQuorum Name = "healing-breaks-quorum"
	// HealingWaitsSilently omits the reason why a failed backend is not rebuilt (invariant 7).
	HealingWaitsSilently Name = "healing-waits-silently"
)
