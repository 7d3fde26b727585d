package mutant

// The rules of compaction.
const (
	// CopyIgnored: when the log is replayed, the copy of a record counts as a repeat, so
	// its row points at the segment that compaction has removed.
	CopyIgnored Name = "copy-ignored"
	// DroppedCounts: when the log is replayed, a record counts as a repeat of one that was
	// dropped with its segment before.
	DroppedCounts Name = "dropped-counts"
	// StaleCopy: a record is copied although its row points elsewhere by now.
	StaleCopy Name = "stale-copy"
	// YoungHistory: history is dropped as soon as a newer base has replaced it.
	YoungHistory Name = "young-history"
	// BaseBeforeOlder: a base is dropped while an older record of its object is left.
	BaseBeforeOlder Name = "base-before-older"
	// DropBeforeMark: rows of dropped records are deleted before the manifest says that
	// their segment is being removed.
	DropBeforeMark Name = "drop-before-mark"
	// UnlinkBeforeFlush: a segment is removed while rows on the disk point at it.
	UnlinkBeforeFlush Name = "unlink-before-flush"
	// ControlLeft: compaction carries no control records.
	ControlLeft Name = "control-left"
	// MovedIsCorrupt: a record that compaction moves while it is read counts as damaged.
	MovedIsCorrupt Name = "moved-is-corrupt"
	// HistoryUnbounded: a replica does not say below which version its log may lack history.
	HistoryUnbounded Name = "history-unbounded"
	// VoidForgotten: a record that takes a version away is dropped like any other.
	VoidForgotten Name = "void-forgotten"
	// OpenCompacts: Pebble begins a compaction while the index is opened, and waits for it.
	OpenCompacts Name = "open-compacts"
)
