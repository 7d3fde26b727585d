package compaction

import (
	"maps"
	"time"

	"github.com/foci-store/foci/internal/core/backoff"
)

// Segment is a sealed segment of a log.
type Segment struct {
	Number uint64
	Bytes  uint64 // Bytes is the total size of the segment's records.
	Live   uint64 // Live is the part of Bytes that is current content. The rest is garbage or history.
	// Dropped is the number of index rows that compaction would delete. Only [Chooser.Examined] reads it.
	Dropped uint64
}

func (s *Segment) garbage() uint64 { return s.Bytes - min(s.Live, s.Bytes) }

// Space describes the disk space available for compaction.
type Space struct {
	Free  uint64 // Free is the number of bytes available for copied records.
	Tight bool   // Tight means that the disk is nearly full, which lowers the garbage threshold.
	// Crowded means that space is short for incoming moves. They may soon have to wait until compaction frees the space
	// of the token ranges that have moved away.
	Crowded bool
	// Critical means that writes or deletes depend on any space that compaction can free, whatever the cost.
	Critical bool
	// Steps means that a segment whose records do not fit into Free can be compacted a part at a time.
	Steps bool
}

func (s Space) fits(bytes uint64) bool { return s.Steps || bytes <= s.Free }

// CriticalGarbageBytes is the garbage threshold if space is critical. It exceeds the garbage that a compaction itself
// writes, so compaction cannot loop forever.
const CriticalGarbageBytes = 64 << 10

// Chooser chooses the segment to compact next: the one with the lowest share of live data among
// those with enough garbage.
type Chooser struct {
	Least int // Least is the minimum percentage of garbage in a segment worth compacting.
	// Recheck is the delay before a segment with little to drop is examined again. The delay
	// doubles each time, up to a day.
	Recheck time.Duration
	// MovedThrough, if not zero, is a segment number. The segments up to that number have a lower garbage threshold,
	// because token ranges have moved away.
	MovedThrough uint64

	excluded map[uint64]string
	skipped  map[uint64]skipped
	damaged  map[uint64]bool    // damaged holds the segments that are compacted however little garbage they have.
	untidy   map[uint64]Waiting // untidy holds the segments that [Chooser.Tidy] has chosen, until they are examined.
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

// tightGarbagePercent is the garbage threshold, in percent, on a nearly full disk. A lower threshold would
// free hardly more space than the copied records use.
const tightGarbagePercent = 5

// movedGarbagePercent is the garbage threshold after a move, unless the disk is crowded. The garbage of small moves
// must accumulate to this threshold, so compaction copies fewer than six bytes for each byte that it frees.
const movedGarbagePercent = 15

// recheckGarbagePercent is the percentage of a segment that must become garbage before a skipped segment is
// examined again.
const recheckGarbagePercent = 5

const maxRecheck = 24 * time.Hour

// Choose returns the segment to compact, or false if none is worth compacting. The pendingBytes result is
// the total garbage in all eligible segments.
func (c *Chooser) Choose(now time.Duration, all []Segment, space Space) (best Segment, pendingBytes uint64, ok bool) {
	for _, s := range all {
		if !c.eligible(now, &s, space) {
			continue
		}
		// The garbage that a move leaves behind does not keep growing, so it does not count towards the backlog that
		// slows down clients.
		if !c.hasMoved(s.Number) || s.garbage()*100 >= uint64(c.Least)*s.Bytes {
			pendingBytes += s.garbage()
		}
		if space.fits(s.Live) && (!ok || s.Live*best.Bytes < best.Live*s.Bytes) {
			best, ok = s, true
		}
	}
	return best, pendingBytes, ok
}

func (c *Chooser) eligible(now time.Duration, s *Segment, space Space) bool {
	if _, isUntidy := c.untidy[s.Number]; isUntidy {
		return c.excluded[s.Number] == ""
	}
	if !c.damaged[s.Number] && !c.enough(s.Number, s.garbage(), s.Bytes, space) || c.excluded[s.Number] != "" {
		return false
	}
	b, looked := c.skipped[s.Number]
	if !looked || now >= b.until || b.needs > 0 && b.needs <= space.Free {
		return true
	}
	if space.Critical && b.needs == 0 && b.drops >= CriticalGarbageBytes {
		return true
	}
	// Examine the segment again early if two conditions hold. Enough new garbage must have appeared. Together with the
	// bytes that were droppable last time, it must also make compaction worthwhile.
	since := s.garbage() - min(b.garbage, s.garbage())
	return since > 0 && since*100 >= recheckGarbagePercent*s.Bytes && c.enough(s.Number, b.drops+since, s.Bytes, space)
}

func (c *Chooser) hasMoved(number uint64) bool {
	return c.MovedThrough != 0 && number <= c.MovedThrough
}

func (c *Chooser) enough(number, garbage, bytes uint64, space Space) bool {
	least := c.Least
	if c.hasMoved(number) {
		least = min(least, movedGarbagePercent)
	}
	if space.Tight || space.Crowded && c.hasMoved(number) {
		least = min(least, tightGarbagePercent)
	}
	return garbage*100 >= uint64(least)*bytes || space.Critical && garbage >= CriticalGarbageBytes
}

// Examined reports whether a segment is worth compacting and the disk has room for the copy. If
// Examined returns false, the segment is skipped for a while. The keepBytes argument is the number
// of bytes to copy, including history. The blockedBytes argument is how many of those bytes are
// kept only because an older segment still exists.
func (c *Chooser) Examined(now time.Duration, s Segment, keepBytes, blockedBytes uint64, space Space) bool {
	worth := c.endTidy(&s, keepBytes) || c.damaged[s.Number] || c.enough(s.Number, s.Bytes-min(keepBytes, s.Bytes), s.Bytes, space)
	if worth && space.fits(keepBytes) {
		delete(c.skipped, s.Number)
		return true
	}
	if c.skipped == nil {
		c.skipped = map[uint64]skipped{}
	}
	rechecks := backoff.Policy{First: c.Recheck, Max: max(c.Recheck, maxRecheck)}
	b := skipped{wait: rechecks.Next(c.skipped[s.Number].wait), garbage: s.garbage(), drops: s.Bytes - min(keepBytes, s.Bytes)}
	b.until = now + b.wait
	b.waits = c.enough(s.Number, s.Bytes-min(keepBytes-blockedBytes, s.Bytes), s.Bytes, space)
	if worth {
		b.needs = keepBytes
	}
	c.skipped[s.Number] = b
	return false
}

// AwaitSpace skips a segment for a while, or until the given number of bytes is free.
func (c *Chooser) AwaitSpace(now time.Duration, s Segment, bytes uint64) {
	if c.skipped == nil {
		c.skipped = map[uint64]skipped{}
	}
	c.skipped[s.Number] = skipped{until: now + c.Recheck, garbage: s.garbage(), needs: bytes}
}

// Exclude excludes an unreadable segment from compaction.
func (c *Chooser) Exclude(number uint64, why string) {
	if c.excluded == nil {
		c.excluded = map[uint64]string{}
	}
	c.excluded[number] = why
}

// Include undoes [Chooser.Exclude].
func (c *Chooser) Include(number uint64) { delete(c.excluded, number) }

// MarkDamaged makes a segment eligible regardless of its amount of garbage. Call it once the segment's lost records
// have been repaired.
func (c *Chooser) MarkDamaged(number uint64) {
	if c.damaged == nil {
		c.damaged = map[uint64]bool{}
	}
	c.damaged[number] = true
	delete(c.excluded, number)
	delete(c.skipped, number)
}

// Excluded returns the excluded segments, with the reason for each.
func (c *Chooser) Excluded() map[uint64]string { return c.excluded }

// Reconsider makes all excluded and skipped segments eligible again. It is called when an operator
// requests a compaction.
func (c *Chooser) Reconsider() { c.excluded, c.skipped = nil, nil }

// Removed forgets a deleted segment. Newer segments that were waiting for the deletion of an older
// segment become eligible again.
func (c *Chooser) Removed(number uint64) {
	delete(c.excluded, number)
	delete(c.skipped, number)
	delete(c.damaged, number)
	delete(c.untidy, number)
	maps.DeleteFunc(c.skipped, func(n uint64, b skipped) bool { return b.waits && n > number })
}
