package mutant

// Rules of the log and its files, by what is wrong without them.
const (
	// ManifestOnce: the manifest of segments is written once only.
	ManifestOnce Name = "manifest-once"
	// UnlistedSegment: records of a segment are acknowledged before the manifest lists it.
	UnlistedSegment Name = "unlisted-segment"
	// GapAccepted: a segment may be missing although the manifest lists it.
	GapAccepted Name = "gap-accepted"
	// RemovingReplayed: a segment that is being removed is replayed.
	RemovingReplayed Name = "removing-replayed"
	// NoteUnread: the length note is not consulted when the log is replayed.
	NoteUnread Name = "note-unread"
	// NoteAhead: the length note is written before the log is synced.
	NoteAhead Name = "note-ahead"
	// NoteUnsynced: the length note is never synced.
	NoteUnsynced Name = "note-unsynced"
	// NoteUnwritten: records are taken although their length could not be noted.
	NoteUnwritten Name = "note-unwritten"
	// DamageForgotten: damage to the log that was found at a start is forgotten by the next.
	DamageForgotten Name = "damage-forgotten"
	// SealAtDoor: a store that was queued before the record of a newer epoch is admitted
	// after it.
	SealAtDoor Name = "seal-at-door"
	// RemovedWhileRead: a segment is removed while a reader has it.
	RemovedWhileRead Name = "removed-while-read"
	// StaleLastPage: a direct write begins with the page that the last direct write left,
	// although other writes have followed it.
	StaleLastPage Name = "stale-last-page"
	// PageUnpadded: a direct write fills its last page with old bytes of memory.
	PageUnpadded Name = "page-unpadded"
	// SumOfAnyFrame: the checksum of a frame counts for the block in which the frame begins.
	SumOfAnyFrame Name = "sum-of-any-frame"
)
