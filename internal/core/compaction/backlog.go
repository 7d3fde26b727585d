package compaction

// Backlog decides when compaction must run at its full rate instead of yielding to regular writes.
// Below a threshold of garbage, compaction always yields. Above the threshold, Backlog tracks the
// lowest amount of garbage so far, and demands the full rate whenever the garbage grows past that
// amount. New garbage is thus removed as fast as it appears, while old garbage is removed in the
// background. The tracked amount starts one segment below the current garbage, because otherwise
// the backlog would grow with every restart.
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
