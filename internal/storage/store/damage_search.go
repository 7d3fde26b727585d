package store

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/damage"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/pace"
)

// DamageSearch identifies the records in damaged ranges of the log where no header is readable, such as the missing end
// of a segment. Only the index lists those records. Anti-entropy compares indexes, so it cannot notice that the records
// are lost.
//
// A search scans the index once, and reads nothing from the log. It adds one record at a time to the damage list. If
// the caller repairs each record before it asks for the next, one scan is enough for any number of lost records. A
// range leaves the damage list only after all its records have been listed, so an interrupted search loses nothing.
//
// A DamageSearch is not safe for concurrent use.
type DamageSearch struct {
	g      *Integrity
	task   *pace.Task
	ranges map[uint64][]damage.Record // ranges holds the damaged ranges by segment.

	found   []damage.Record // found holds the records that Next has yet to return.
	from    foci.ID         // from is the id at which the scan continues.
	hasMore bool            // hasMore reports whether the scan has yet to reach the end of the index.
}

// NewSearch returns a search of the listed ranges whose records are unknown, or nil if there is no such range.
func (g *Integrity) NewSearch() *DamageSearch {
	listed, _ := g.bad.All()
	ranges := map[uint64][]damage.Record{}
	for _, r := range listed {
		if r.ID == (foci.ID{}) {
			ranges[r.Segment] = append(ranges[r.Segment], r)
		}
	}
	if len(ranges) == 0 {
		return nil
	}
	return &DamageSearch{g: g, task: g.device.NewTask(pace.Normal, nil), ranges: ranges, hasMore: true}
}

// Next adds the next record to the damage list, and returns the record. The record may be intact, because a whole segment counts as
// damaged after some read errors. Next returns nil when the search is complete.
//
// Kinds of errors: Busy (the damage list is full), NotReady, Corrupt (damaged index), Closed, and the context's error.
func (s *DamageSearch) Next(ctx context.Context) (*damage.Record, error) {
	if s.g.bad.IsFull() {
		return nil, foci.Errorf(foci.Busy, "%d damaged records are waiting for their repair", damage.MaxListed)
	}
	for len(s.found) == 0 && s.hasMore {
		if err := s.task.Do(ctx, func() (int64, error) { return 0, s.scan() }); err != nil {
			return nil, err
		}
	}
	if len(s.found) == 0 {
		s.finish()
		return nil, nil
	}
	r := s.found[0]
	s.found = s.found[1:]
	s.g.bad.Report(r)
	return &r, nil
}

// scan performs one step of the scan of the index.
func (s *DamageSearch) scan() error {
	if err := s.g.reader.Enter(); err != nil {
		return err
	}
	defer s.g.reader.Leave()
	next, more, err := s.g.reader.Index().ScanRows(s.from, func(id *foci.ID, p *index.Placed) {
		at, end := p.Loc, p.Loc.End().Offset
		if slices.ContainsFunc(s.ranges[at.Segment], func(r damage.Record) bool { return r.Overlaps(at.Segment, at.Offset, end) }) {
			s.found = append(s.found, damage.Record{Segment: at.Segment, Offset: at.Offset, End: end, ID: *id, Version: p.Entry.Version, Seen: s.g.opts.Now()})
		}
	})
	if err == nil {
		s.from, s.hasMore = next, more
	}
	return err
}

// finish removes the ranges from the damage list, and has compaction replace each segment that needs no further repair.
func (s *DamageSearch) finish() {
	for _, ranges := range s.ranges {
		for _, r := range ranges {
			s.g.bad.Searched(r)
		}
	}
	listed, _ := s.g.bad.All()
	for number := range s.ranges {
		if !slices.ContainsFunc(listed, func(r damage.Record) bool { return r.Segment == number }) {
			s.g.compaction.ReplaceDamaged(number)
		}
	}
}
