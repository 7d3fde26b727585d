package mutant

// These mutants break rules of versioned objects, and are caught by the simulator.
const (
	// UnconfirmedKept stores a change on top of a record that only a minority holds, and so makes that record a
	// version.
	UnconfirmedKept Name = "unconfirmed-kept"
	// UnversionedAccepted lets a replica of a versioned bucket accept unversioned records.
	UnversionedAccepted Name = "unversioned-accepted"
	// UndecidedDropped drops an older record that has no Keep fact on this replica.
	UndecidedDropped Name = "undecided-dropped"
	// ErasurePurged drops an erasure although another replica may still hold the version.
	ErasurePurged Name = "erasure-purged"
	// FloorForgotten lets an object that was destroyed and written again accept late facts about its
	// former versions.
	FloorForgotten Name = "floor-forgotten"
	// FloorUnchecked lets a replica store a proposed floor above an inserted version.
	FloorUnchecked Name = "floor-unchecked"
	// DeletionsIgnored lets an insertion finish once a quorum has responded, although a concurrent deletion may set a
	// floor above the inserted ID.
	DeletionsIgnored Name = "deletions-ignored"
	// LostRepaired makes a repair copy older records that no Keep fact names.
	LostRepaired Name = "lost-repaired"
	// DeleteUnsettled lets the deletion of a noncurrent version return without checking whether a concurrent change is
	// making that version current.
	DeleteUnsettled Name = "delete-unsettled"
	// VersionsUndelivered makes a repair skip noncurrent versions and facts.
	VersionsUndelivered Name = "versions-undelivered"
	// MentionedDestroyed destroys an erasure although a version header still names the erased version.
	MentionedDestroyed Name = "mentioned-destroyed"
	// LateKeepAccepted stores a client's Keep fact for an old ID of which the replica knows nothing.
	LateKeepAccepted Name = "late-keep-accepted"
	// LateTagAccepted stores new metadata for an old ID of which the replica knows nothing.
	LateTagAccepted Name = "late-tag-accepted"
	// LateHistoryAccepted stores repaired history even if its sender has seen a different watermark.
	LateHistoryAccepted Name = "late-history-accepted"
)
