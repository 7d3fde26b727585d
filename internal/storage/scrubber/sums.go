package scrubber

import (
	"hash/maphash"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/segment"
)

// class is a subset of a segment's records that has its own sum. Tombstones, erasures and emptied chunks lose their
// rows when they are destroyed, so their log sums and index sums differ in many segments. With separate sums, the other
// records of those segments need no further comparison.
type class int

const (
	ordinary class = iota
	tombstones
	numClasses
)

func classOf(e *record.Entry) class {
	if e.Op.IsTombstone() || e.Op == record.OpErase || e.Op == record.OpChunk && e.Size == 0 {
		return tombstones
	}
	return ordinary
}

// segmentSums holds order-independent sums of the locations of a segment's transactions.
type segmentSums struct {
	next uint32 // next is the offset up to which the log has been summed.

	log      [numClasses]uint64 // log covers all records.
	retained [numClasses]uint64 // retained covers the records that the backend has not forgotten.
	rows     [numClasses]uint64 // rows covers the index rows that point into the segment.
}

// differs reports whether the index and the log disagree about a class of the segment's records.
func (s *segmentSums) differs(c class) bool {
	return s.rows[c] != s.log[c] && s.rows[c] != s.retained[c]
}

// transaction identifies a record independently of its location.
type transaction struct {
	id      foci.ID
	version foci.Version
}

// hashAt returns the term that a transaction at a location adds to a sum.
func (s *Scrubber) hashAt(t transaction, loc segment.Loc) uint64 {
	type placed struct {
		transaction
		loc segment.Loc
	}
	return maphash.Comparable(s.seed, placed{t, loc})
}

// sumsOf returns the sums of a segment, which are empty at first.
func (s *Scrubber) sumsOf(number uint64) *segmentSums {
	if s.sums[number] == nil {
		s.sums[number] = &segmentSums{next: segment.HeaderSize}
	}
	return s.sums[number]
}

// addRecord adds a record of the log to the sums of its segment.
func (s *Scrubber) addRecord(sums *segmentSums, h *segment.RecordHeader, loc segment.Loc) {
	if h.Kind != segment.Object {
		return
	}
	c, hash := classOf(&h.Entry), s.hashAt(transaction{h.ID, h.Version}, loc)
	sums.log[c] += hash
	if !s.cfg.Source.Forgotten(&h.Record, loc) {
		sums.retained[c] += hash
	}
}
