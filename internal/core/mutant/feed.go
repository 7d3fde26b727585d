package mutant

// These mutants break rules of the change feed; see package feed.
const (
	// CopiesUnreported never reports a compaction copy.
	CopiesUnreported Name = "copies-unreported"
	// HoleForgotten forgets after one page that compaction has moved unread records.
	HoleForgotten Name = "hole-forgotten"
	// DestructionUnreported hides that unread tombstones were destroyed.
	DestructionUnreported Name = "destruction-unreported"
	// CursorOfLostDisk applies a cursor to another disk generation.
	CursorOfLostDisk Name = "cursor-of-lost-disk"
	// ImportsUnreported never reports the Keep fact of an imported version.
	ImportsUnreported Name = "imports-unreported"
	// MinoritySettled reports and settles a record that only one replica holds.
	MinoritySettled Name = "minority-settled"
	// CursorPassesOpen saves a cursor that lies beyond unsettled records.
	CursorPassesOpen Name = "cursor-passes-open"
	// ThroughPassesOpen advances the feed's Through time although an unreported record may have been acknowledged.
	ThroughPassesOpen Name = "through-passes-open"
	// ThroughByOneGroup advances the feed's Through time as soon as one group has no more records.
	ThroughByOneGroup Name = "through-by-one-group"
	// FormerOwnersIgnored trusts a group although an unread backend has left the group.
	FormerOwnersIgnored Name = "former-owners-ignored"
	// SettledByOne skips a record that one replica held before the feed started.
	SettledByOne Name = "settled-by-one"
)
