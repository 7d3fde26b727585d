package mutant

// These mutants break the invariants of a node's start; see package startup.
const (
	// FirstCopyWins serves the first named copy of a disk (invariant 1).
	FirstCopyWins Name = "first-copy-wins"
	// LongerLogWins assumes that the copy with the later log position is the newer copy (invariant 1).
	LongerLogWins Name = "longer-log-wins"
	// OmittedCopyIgnored overlooks a copy at a disk's recorded path (invariant 1).
	OmittedCopyIgnored Name = "omitted-copy-ignored"
	// StoredLayoutWins ignores the newer layouts on the disks (invariant 2).
	StoredLayoutWins Name = "stored-layout-wins"
	// MinorityRestores restores a single machine from any one of its disks (invariant 2).
	MinorityRestores Name = "minority-restores"
	// RemovedDiskErased advises erasing every disk that the layout lacks (invariant 3).
	RemovedDiskErased Name = "removed-disk-erased"
	// UnmountedDiskCreated creates a disk in the mount point of an absent disk (invariant 4).
	UnmountedDiskCreated Name = "unmounted-disk-created"
	// MissingDiskRecreated gives an empty directory to a disk that is merely absent (invariant 4).
	MissingDiskRecreated Name = "missing-disk-recreated"
	// NamesakeForgotten lets a node replace another node of the same name, although it has seen the other node running
	// (invariant 5).
	NamesakeForgotten Name = "namesake-forgotten"
	// SurvivalUnchecked treats a machine as lost without checking whether that machine still runs (invariant 6).
	SurvivalUnchecked Name = "survival-unchecked"
	// LayoutSavedFirst stores the layout before the identity (invariant 7).
	LayoutSavedFirst Name = "layout-saved-first"
)
