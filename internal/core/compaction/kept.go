package compaction

import "math"

// Kept holds, by segment number, the bytes that compaction must keep although they are not current content.
type Kept map[uint64]uint64

// Kept returns the history that the examined segments must keep. An unreadable segment keeps everything.
func (c *Chooser) Kept() Kept {
	kept := Kept{}
	for number, s := range c.skipped {
		if s.needs == 0 {
			kept[number] = s.garbage - min(s.drops, s.garbage)
		}
	}
	for number := range c.excluded {
		kept[number] = math.MaxUint64
	}
	return kept
}

// Reclaimable returns the bytes that compaction frees in a segment once the disk is nearly full.
func (k Kept) Reclaimable(s Segment) uint64 {
	garbage := s.garbage() - min(k[s.Number], s.garbage())
	if garbage*100 < tightGarbagePercent*s.Bytes {
		return 0
	}
	return garbage
}
