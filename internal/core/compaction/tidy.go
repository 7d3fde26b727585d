package compaction

import (
	"cmp"
	"slices"
)

// Until its segment is compacted, a deleted record keeps its index row, and no replica can destroy its tombstone or
// erasure. A segment with little garbage may never reach the threshold. A "tidy" is therefore a pass that compacts
// segments to free index rows rather than bytes.

const (
	// TidyBytesPerRow is the most that a tidy copies for each row that it frees.
	TidyBytesPerRow = 1 << 20
	// One tidy examines segments that total at most tidyBytes, or 1/tidyShare of the log if that is more.
	tidyBytes = 4 << 30
	tidyShare = 128
)

// Waiting counts the index rows that wait for the compaction of a segment.
type Waiting struct {
	Dead uint64 // Dead counts the segment's own records that compaction would drop.
	Held uint64 // Held counts the tombstones and erasures that must stay as long as the segment holds an unindexed record.
}

// IsWorthTidying reports whether the rows justify copying the given bytes.
func (w Waiting) IsWorthTidying(bytes uint64) bool {
	rows := w.Dead + w.Held
	return rows > 0 && bytes <= rows*TidyBytesPerRow
}

// Tidy chooses the segments that free the most rows for each copied byte, and makes each of them eligible for one
// examination. Segments that an earlier examination has skipped come last, in rotation. Otherwise every tidy could
// spend its budget on the same segments, whose history must be kept.
func (c *Chooser) Tidy(all []Segment, waiting map[uint64]Waiting) {
	logBytes := uint64(0)
	for i := range all {
		logBytes += all[i].Bytes
	}
	all = slices.DeleteFunc(slices.Clone(all), func(s Segment) bool { return !waiting[s.Number].IsWorthTidying(s.Live) })
	cost := func(s Segment) uint64 { return s.Live / (waiting[s.Number].Dead + waiting[s.Number].Held) }
	slices.SortStableFunc(all, func(a, b Segment) int {
		return cmp.Or(cmp.Compare(c.skipped[a.Number].until, c.skipped[b.Number].until), cmp.Compare(cost(a), cost(b)))
	})
	c.untidy = map[uint64]Waiting{}
	bytes := uint64(0)
	for _, s := range all {
		bytes += s.Bytes
		if bytes > max(tidyBytes, logBytes/tidyShare) {
			return
		}
		c.untidy[s.Number] = waiting[s.Number]
	}
}

// endTidy reports whether an examined segment frees enough index rows to be worth compacting. It uses the number of
// records that would really be dropped, because the history limit or an older record may keep some of the records that
// were counted as droppable.
func (c *Chooser) endTidy(s *Segment, keepBytes uint64) bool {
	w, chosen := c.untidy[s.Number]
	delete(c.untidy, s.Number)
	w.Dead = s.Dropped
	return chosen && w.IsWorthTidying(keepBytes)
}
