package scrubber

import (
	"cmp"
	"errors"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/scrub"
	"github.com/foci-store/foci/internal/storage/damage"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// stepRows is how many rows a step looks at.
const stepRows = 1024

// row is a transaction as recorded in the index.
type row struct {
	id foci.ID
	index.Placed
}

// checkRows verifies that the rows from the given cursor on point to the right records.
func (s *Scrubber) checkRows(from scrub.Cursor) (to scrub.Cursor, out scrub.Outcome) {
	rows, to, more, err := s.rows(from)
	if err != nil {
		if errors.Is(err, index.ErrDamaged) {
			s.damaged(err)
		}
		s.cfg.Log.Warn("the scrub cannot read the index; the remaining rows are not checked in this pass", "err", err)
		more = false
	}
	slices.SortFunc(rows, func(a, b row) int {
		return cmp.Or(cmp.Compare(a.Loc.Segment, b.Loc.Segment), cmp.Compare(a.Loc.Offset, b.Loc.Offset))
	})
	for i := range rows {
		if r := &rows[i]; !s.rowIsValid(&r.id, &r.Placed) {
			s.reportDangling(r)
		}
	}
	if err == nil && !more {
		s.cfg.Damage.ForgetNameless()
	}
	return to, scrub.Outcome{Cost: int64(len(rows)) * lookupCost, Last: !more}
}

// rows returns the rows starting at the given cursor, and the cursor for the next step.
func (s *Scrubber) rows(from scrub.Cursor) (rows []row, next scrub.Cursor, more bool, err error) {
	x := s.cfg.Source.Index()
	add := func(id *foci.ID, p *index.Placed) bool {
		if more = len(rows) == stepRows; more {
			next = scrub.Cursor{ID: *id, Version: p.Entry.Version}
			return false
		}
		rows = append(rows, row{*id, *p})
		return true
	}
	last := foci.ID{}
	for i := range last {
		last[i] = 0xff
	}
	var failed error
	err = x.Objects(from.ID, last, func(id foci.ID, sum *index.Summary) bool {
		if sum.Total == 1 {
			return add(&id, &sum.Placed)
		}
		first := foci.Version{}
		if id == from.ID {
			first = from.Version
		}
		failed = x.Versions(&id, first, func(p index.Placed) bool { return add(&id, &p) })
		return failed == nil && !more
	})
	return rows, next, more, errors.Join(err, failed)
}

// rowIsValid reports whether a row points to a record of its transaction, or to a record that is
// known to be damaged.
func (s *Scrubber) rowIsValid(id *foci.ID, p *index.Placed) bool {
	f, err := s.acquire(p.Loc.Segment)
	if err != nil { // the whole segment may be listed as damaged
		return s.cfg.Damage.Has(p.Loc.Segment, p.Loc.Offset)
	}
	defer f.Done()
	h, err := f.ReadHead(p.Loc)
	if err == nil {
		return h.Kind == segment.Object && h.ID == *id && h.Version == p.Entry.Version
	}
	if !s.cfg.Damage.Has(p.Loc.Segment, p.Loc.Offset) {
		return false
	}
	s.cfg.Damage.Add(damage.Record{
		Segment: p.Loc.Segment, Offset: p.Loc.Offset, End: p.Loc.End().Offset, ID: *id, Version: p.Entry.Version, Seen: int64(s.now()),
	})
	return true
}

// reportDangling reports a row that does not point to its record. It ignores a row that has changed
// since it was read, because the record was then moved or dropped.
func (s *Scrubber) reportDangling(r *row) {
	now, found, err := s.row(&r.id, r.Entry.Version)
	switch {
	case errors.Is(err, index.ErrDamaged):
		s.damaged(err)
	case err != nil || !found || now.Loc != r.Loc:
	default:
		if _, over := s.cfg.Damage.All(); over > 0 {
			return // the record may be damaged but unlisted, because the damage list is full
		}
		s.damaged(foci.Errorf(foci.Corrupt, "the row for version %v of %s points to offset %d of segment %d, which holds no record of that version",
			r.Entry.Version, r.id.Short(), r.Loc.Offset, r.Loc.Segment))
	}
}
