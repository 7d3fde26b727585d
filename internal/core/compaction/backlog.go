package compaction

// Backlog decides when compaction must run at its full rate instead of yielding to regular writes.
// That is the case while the amount of garbage exceeds both a threshold and its own lowest level
// since it crossed the threshold. New garbage is thus removed as fast as it appears, and old
// garbage in the background. One segment's worth of old garbage is also removed at the full rate,
// because otherwise the backlog would grow with every restart.
type Backlog struct {
	least uint64 // lowest garbage level in bytes since crossing the threshold
	much  bool
}

// muchGarbage is the threshold for pending garbage, as a percentage of live bytes. It excludes
// garbage in segments that are not worth compacting yet.
const muchGarbage = 5

// Presses reports whether compaction must run at its full rate. The arguments are the pending
// garbage, the live data and the segment size, in bytes.
func (b *Backlog) Presses(pending, live, segment uint64) bool {
	bound := max(live*muchGarbage/100, segment/2)
	if pending <= bound {
		b.least, b.much = bound, true
		return false
	}
	if !b.much {
		b.least, b.much = pending-segment, true
	}
	b.least = min(b.least, pending)
	return pending > b.least
}
