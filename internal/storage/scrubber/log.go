package scrubber

import (
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/scrub"
	"github.com/foci-store/foci/internal/storage/damage"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// A step ends after the record that reaches either limit.
const (
	stepBytes   = 1 << 20
	stepRecords = 1024
)

// lookupCost is the approximate number of bytes that one index or log lookup reads from disk.
const lookupCost = 4 << 10

// errStepLimit ends a walk.
var errStepLimit = errors.New("the scrub step has reached its limit")

// segmentStep is the state of one scrub step, which reads a range of one segment.
type segmentStep struct {
	s        *Scrubber
	file     *segment.Reading
	number   uint64
	from, at uint32
	found    []damage.Record
	out      scrub.Outcome
}

// readLog verifies the records starting at the scrub's current position.
func (s *Scrubber) readLog(st *scrub.State) (to scrub.Place, out scrub.Outcome) {
	e, length, ok := s.segmentFrom(st)
	if !ok {
		return st.End, scrub.Outcome{Last: true}
	}
	p := &segmentStep{s: s, number: e, from: segment.HeaderSize}
	if e == st.At.Segment {
		p.from = max(st.At.Offset, segment.HeaderSize)
	}
	if p.at = p.from; p.at < length {
		p.read(length)
	}
	if p.at < length {
		return scrub.Place{Segment: e, Offset: p.at}, p.out
	}
	return scrub.Place{Segment: e + 1}, p.out
}

// segmentFrom returns the next segment to read and the offset at which its records end.
func (s *Scrubber) segmentFrom(st *scrub.State) (number uint64, length uint32, ok bool) {
	visible := s.cfg.Source.Visible()
	for _, e := range s.cfg.Source.Segments() {
		if e.Number < st.At.Segment || e.State != segment.Live || e.Number > min(st.End.Segment, visible.Segment) {
			continue
		}
		length = e.Sealed
		if e.Number == visible.Segment && (length == 0 || visible.Offset < length) {
			length = visible.Offset
		}
		if e.Number == st.End.Segment {
			length = min(length, st.End.Offset)
		}
		return e.Number, length, true
	}
	return 0, 0, false
}

// live reports whether a segment is a part of the log.
func (s *Scrubber) live(number uint64) bool {
	for _, e := range s.cfg.Source.Segments() {
		if e.Number == number {
			return e.State == segment.Live
		}
	}
	return false
}

// acquire opens a segment for reading. The caller must call Done on the result.
func (s *Scrubber) acquire(number uint64) (*segment.Reading, error) {
	s.uses++
	return s.cfg.Files.Acquire(number)
}

// read verifies records until it reaches the given offset or the step limit. It leaves p.at at the
// start of the next step.
func (p *segmentStep) read(length uint32) {
	var err error
	if p.file, err = p.s.acquire(p.number); err == nil {
		cached := p.file.Cached(p.from)
		err = p.file.Walk(p.from, length, p.record, p.gap)
		if !cached {
			p.file.DropCache(p.from, p.at)
		}
		p.file.Done()
	}
	switch {
	case err == nil:
		p.at = length
	case errors.Is(err, errStepLimit):
	case !p.s.live(p.number): // it has been removed meanwhile
		p.at, p.found = length, nil
		p.s.cfg.Damage.Forget(p.number)
		return
	default: // the rest of the segment cannot be read
		p.s.cfg.Log.Error("segment cannot be scrubbed", "segment", p.number, "from", p.at, "err", err)
		at := p.at
		if at == segment.HeaderSize {
			at = 0
		}
		p.bad(damage.Record{Offset: at, End: length})
		p.at = length
	}
	p.out.Bytes = int64(p.at - p.from)
	p.list()
}

// list replaces the damage entries for the range that was read with the new findings.
func (p *segmentStep) list() {
	from := p.from
	if from == segment.HeaderSize {
		from = 0
	}
	for _, r := range p.s.cfg.Damage.Replace(p.number, from, p.at, p.found) {
		p.s.cfg.Log.Error("bad record: reads return Corrupt until it is repaired from another group", "segment", r.Segment, "offset", r.Offset, "id", r.ID.Short(), "version", r.Version)
	}
}

func (p *segmentStep) bad(r damage.Record) {
	r.Segment, r.Seen = p.number, int64(p.s.now())
	p.found = append(p.found, r)
	if !p.s.cfg.Damage.IsDismissed(r.Segment, r.Offset) {
		p.out.Bad++
	}
}

// gap records a range that holds no valid record.
func (p *segmentStep) gap(from, to uint32) error {
	p.bad(damage.Record{Offset: from, End: to})
	return p.passed(to)
}

// record verifies a record whose head is valid.
func (p *segmentStep) record(h *segment.Head, loc segment.Loc) error {
	end := loc.End().Offset
	p.out.Records++
	var err error
	p.s.buf, err = p.file.VerifyPayload(h, p.s.buf)
	if (err != nil || h.Shard.Form.IsPlaceholder()) && p.s.isServed(h, loc) {
		p.bad(damage.Record{Offset: loc.Offset, End: end, ID: h.ID, Version: h.Version})
	}
	if h.Kind == segment.Object {
		p.out.Cost += lookupCost
		if err := p.s.lookUp(h, loc); err != nil {
			return err
		}
	}
	return p.passed(end)
}

func (p *segmentStep) passed(at uint32) error {
	if p.at = at; p.at-p.from >= stepBytes || p.out.Records >= stepRecords {
		return errStepLimit
	}
	return nil
}

// lookUp checks a log record against the index. The transaction's row may point to another copy of
// the record: an earlier copy if the record was sent twice, or a later copy if it was moved.
func (s *Scrubber) lookUp(h *segment.Head, loc segment.Loc) error {
	placed, found, err := s.row(&h.ID, h.Version)
	switch {
	case errors.Is(err, index.ErrDamaged):
		s.damaged(err)
	case err != nil:
		return err
	case found && (placed.Loc == loc || s.rowIsValid(&h.ID, &placed)):
	case !s.live(loc.Segment): // its rows are being deleted
	case found:
		s.reportDangling(&row{h.ID, placed})
	case !s.dropped(&h.Record, loc):
		s.damaged(foci.Errorf(foci.Corrupt, "the index has no row for version %v of %s at offset %d of segment %d", h.Version, h.ID.Short(), loc.Offset, loc.Segment))
	}
	return nil
}

// isServed reports whether reads still use this record. A compaction copy or a repair may have
// replaced it.
func (s *Scrubber) isServed(h *segment.Head, loc segment.Loc) bool {
	if h.Kind != segment.Object {
		return true
	}
	placed, found, err := s.row(&h.ID, h.Version)
	return err != nil || found && placed.Loc == loc
}

// dropped reports whether a record that is left in the log needs no row.
func (s *Scrubber) dropped(rec *segment.Record, at segment.Loc) bool {
	dropped, err := s.cfg.Source.Dropped(rec, at)
	if errors.Is(err, index.ErrDamaged) {
		s.damaged(err)
	}
	return dropped || err != nil
}

// row looks up a transaction in the index.
func (s *Scrubber) row(id *foci.ID, v foci.Version) (p index.Placed, found bool, err error) {
	x := s.cfg.Source.Index()
	sum, found, err := x.Object(id)
	switch {
	case err != nil || !found:
		return p, false, err
	case sum.Sole && sum.Entry.Version == v:
		return sum.Placed, true, nil
	case sum.Total == 1:
		return p, false, nil
	}
	return x.Version(id, v)
}
