package compaction

// Backlog decides when compaction must run at its full rate instead of yielding to regular writes.
// That is the case while the amount of garbage exceeds both a threshold and its own lowest level
// since it crossed the threshold. New garbage is thus removed as fast as it appears, and old
// garbage in the background. One segment's worth of old garbage is also removed at the full rate,
// because otherwise the backlog would grow with every restart.
type Backlog struct {
	lowest        uint64 // lowest garbage level in bytes since crossing the threshold
	overThreshold bool
}

// backlogPercent is the threshold for pending garbage, as a percentage of live bytes. It excludes
// garbage in segments that are not worth compacting yet.
const backlogPercent = 5

// Urgent reports whether compaction must run at its full rate. The arguments are the pending
// garbage, the live data and the segment size, in bytes.
func (b *Backlog) Urgent(pending, live, segment uint64) bool {
	bound := max(live*backlogPercent/100, segment/2)
	if pending <= bound {
		b.lowest, b.overThreshold = bound, true
		return false
	}
	if !b.overThreshold {
		b.lowest, b.overThreshold = pending-segment, true
	}
	b.lowest = min(b.lowest, pending)
	return pending > b.lowest
}
