package compaction

import (
	"maps"
	"time"
)

// Segment is a sealed segment of a log.
type Segment struct {
	Number uint64
	Bytes  uint64 // Bytes is the total size of the segment's records.
	Live   uint64 // Live is the part of Bytes that is current content. The rest is garbage or history.
}

func (s *Segment) garbage() uint64 { return s.Bytes - min(s.Live, s.Bytes) }

// Space describes the disk space available for compaction.
type Space struct {
	Free  uint64 // Free is the number of bytes available for copied records.
	Tight bool   // Tight means that the disk is nearly full, which lowers the garbage threshold.
}

// Chooser chooses the segment to compact next: the one with the lowest share of live data among
// those with enough garbage.
type Chooser struct {
	Least int // Least is the minimum percentage of garbage in a segment worth compacting.
	// Recheck is the delay before a segment with little to drop is examined again. The delay
	// doubles each time, up to a day.
	Recheck time.Duration

	left    map[uint64]string
	skipped map[uint64]skipped
}

// skipped describes a segment that was examined and skipped. Either most of its garbage is
// history that must still be kept, or the disk has no room for the records to keep.
type skipped struct {
	until   time.Duration
	wait    time.Duration // wait is the length of the current recheck delay.
	garbage uint64
	drops   uint64 // bytes that could be dropped
	waits   bool   // compaction would be worthwhile once older segments are deleted
	needs   uint64 // free bytes required to compact it; 0 if space is not the obstacle
}

// tightLeast is the garbage threshold, in percent, on a nearly full disk. A lower threshold would
// free hardly more space than the copied records use.
const tightLeast = 5

// lookLeast is the percentage of a segment that must become garbage before a skipped segment is
// examined again.
const lookLeast = 5

const maxRecheck = 24 * time.Hour

// Choose returns the segment to compact, or false if none is worth compacting. The pending result is
// the total garbage in all eligible segments.
func (c *Chooser) Choose(now time.Duration, all []Segment, space Space) (best Segment, pending uint64, ok bool) {
	for _, s := range all {
		if !c.eligible(now, &s, space) {
			continue
		}
		if pending += s.garbage(); s.Live <= space.Free && (!ok || s.Live*best.Bytes < best.Live*s.Bytes) {
			best, ok = s, true
		}
	}
	return best, pending, ok
}

func (c *Chooser) eligible(now time.Duration, s *Segment, space Space) bool {
	if !c.enough(s.garbage(), s.Bytes, space.Tight) || c.left[s.Number] != "" {
		return false
	}
	b, looked := c.skipped[s.Number]
	if !looked || now >= b.until || b.needs > 0 && b.needs <= space.Free {
		return true
	}
	// Examine the segment again early if enough new garbage has appeared, and that garbage
	// plus what was droppable last time makes compaction worthwhile.
	since := s.garbage() - min(b.garbage, s.garbage())
	return since > 0 && since*100 >= lookLeast*s.Bytes && c.enough(b.drops+since, s.Bytes, space.Tight)
}

func (c *Chooser) enough(garbage, bytes uint64, tight bool) bool {
	least := c.Least
	if tight {
		least = min(least, tightLeast)
	}
	return garbage*100 >= uint64(least)*bytes
}

// Looked reports whether a segment is worth compacting and the disk has room for the copy. If Looked
// returns false, the segment is skipped for a while. The keep argument is the number of bytes to
// copy, including history. The waits argument is how many of those bytes could be dropped if an
// older segment were gone.
func (c *Chooser) Looked(now time.Duration, s Segment, keep, waits uint64, space Space) bool {
	worth := c.enough(s.Bytes-min(keep, s.Bytes), s.Bytes, space.Tight)
	if worth && keep <= space.Free {
		delete(c.skipped, s.Number)
		return true
	}
	if c.skipped == nil {
		c.skipped = map[uint64]skipped{}
	}
	b := skipped{wait: max(c.Recheck, min(2*c.skipped[s.Number].wait, maxRecheck)), garbage: s.garbage(), drops: s.Bytes - min(keep, s.Bytes)}
	b.until = now + b.wait
	b.waits = c.enough(s.Bytes-min(keep-waits, s.Bytes), s.Bytes, space.Tight)
	if worth {
		b.needs = keep
	}
	c.skipped[s.Number] = b
	return false
}

// Leave excludes an unreadable segment from compaction.
func (c *Chooser) Leave(number uint64, why string) {
	if c.left == nil {
		c.left = map[uint64]string{}
	}
	c.left[number] = why
}

// Left returns the excluded segments, with the reason for each.
func (c *Chooser) Left() map[uint64]string { return c.left }

// Again makes all excluded and skipped segments eligible again. It is called when an operator
// requests a compaction.
func (c *Chooser) Again() { c.left, c.skipped = nil, nil }

// Removed forgets a deleted segment. Newer segments that were waiting for the deletion of an older
// segment become eligible again.
func (c *Chooser) Removed(number uint64) {
	delete(c.left, number)
	delete(c.skipped, number)
	maps.DeleteFunc(c.skipped, func(n uint64, b skipped) bool { return b.waits && n > number })
}
