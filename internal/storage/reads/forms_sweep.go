package reads

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

const (
	// ScanStep is the number of index rows after which a step of a [Sweep] ends. A step includes all records of its last object.
	ScanStep = 4096
	// minWalked is a threshold. For at least this many records of a segment, reading all of the segment's headers is
	// cheaper than one seek per record.
	minWalked = 8
	// maxScans limits the index scans of one sweep.
	maxScans = 8
)

// SweepOptions configures a [Sweep].
type SweepOptions struct {
	// Want selects records. It is called for each codable record that is live or [Undecided], and for each shard or
	// stub in an object's history. The index does not store the bucket of a chunk, or of an object with a long name.
	// For such a record, Want first gets an empty Bucket, and is called again when the bucket is known.
	Want func(*HeldRecord) bool
	// Count, unless it is nil, is called for each selected record before the first record is returned.
	Count func(*HeldRecord)
	// MaxHeld limits the records that the sweep keeps in memory, and thus the records of one step. It must be positive.
	MaxHeld int
}

// Sweep lists records in log order, so that their conversion reads the disks nearly sequentially. Segments with stubs come first.
// The work grows in proportion to the number of records, and has these steps:
//
//  1. Scan the index, and note the selected records of each segment. If they exceed MaxHeld, note only their range of offsets.
//  2. Read the unknown buckets from the segments' headers.
//  3. Return the noted records of each segment. If only a range of offsets was noted, walk the segment's headers
//     instead, and look each selected header up in the index.
//  4. If compaction or damage has left gaps in the walks, repeat the steps for the gaps and for the new end of the log.
//
// A sweep returns every record that stays selected throughout the sweep, and may return a record twice. It omits
// loss markers. A Sweep is not safe for concurrent use, and holds no files between steps.
type Sweep struct {
	forms *Forms
	opts  SweepOptions

	scans    int                      // scans counts the scans that have begun.
	covers   func(segment.Loc) bool   // covers reports whether the scan includes a record.
	tail     segment.Pos              // tail is at most the end of the log at the start of the scan.
	after    foci.ID                  // after is the position after which the scan of the index continues.
	found    map[uint64]*sweptRecords // found is nil unless a scan is running.
	selected int                      // selected counts the records that the scan has selected.

	segments []*sweptRecords  // segments lists the segments that step 3 has yet to return.
	named    int              // named counts the leading segments for which step 2 is complete.
	gaps     map[uint64][]gap // gaps lists the ranges that the walks have missed, by segment.
}

// gap is a range of offsets in which a walk has found no readable header.
type gap struct{ from, to uint32 }

// sweptRecords describes the selected records of one segment.
type sweptRecords struct {
	number   uint64
	from, to uint32 // from is the offset of the first record, and to is the end of the last record.
	unnamed  int    // unnamed counts the records whose bucket the index lacks.
	hasStubs bool
	records  []placedRecord // records is nil if the scan has selected more than MaxHeld records.
}

type placedRecord struct {
	HeldRecord
	offset uint32
}

// Sweep returns a sweep that has not read anything yet.
func (f *Forms) Sweep(o SweepOptions) *Sweep {
	s := &Sweep{forms: f, opts: o}
	s.beginScan(func(segment.Loc) bool { return true })
	return s
}

func (s *Sweep) beginScan(covers func(segment.Loc) bool) {
	s.scans++
	s.covers, s.after = covers, foci.ID{}
	s.tail = segment.Pos{Segment: s.forms.reader.Visible().Segment()}
	if end, ok := s.forms.dir.VisibleEnd(); ok {
		s.tail = end
	}
	s.found, s.selected, s.named, s.gaps = map[uint64]*sweptRecords{}, 0, 0, map[uint64][]gap{}
}

// IsCounted reports whether all calls of [SweepOptions.Count] have been made.
func (s *Sweep) IsCounted() bool { return s.scans > 1 || s.found == nil && s.named == len(s.segments) }

// IsDone reports whether the sweep has returned all records.
func (s *Sweep) IsDone() bool { return s.found == nil && len(s.segments) == 0 && len(s.gaps) == 0 }

// Step reads one page of the index, or the headers of one segment. It returns the next records, which may be none. A record's
// Bucket is empty if its header is unreadable. Do not call Step after an error, or when the sweep is done.
//
// Kinds of errors: NotReady, Busy (compaction keeps moving the records), Corrupt (damaged index), Closed.
func (s *Sweep) Step() ([]HeldRecord, error) {
	if err := s.forms.reader.Enter(); err != nil {
		return nil, err
	}
	defer s.forms.reader.Leave()
	switch {
	case s.found != nil:
		return nil, s.scan()
	case s.named < len(s.segments):
		return nil, s.name()
	case len(s.segments) > 0:
		return s.list()
	case s.scans == maxScans:
		return nil, foci.Errorf(foci.Busy, "the record headers of %d segments cannot be read, because of compaction or damage; the scan is repeated later", len(s.gaps))
	}
	gaps, tail := s.gaps, s.tail
	s.beginScan(func(loc segment.Loc) bool {
		contains := func(g gap) bool { return g.from <= loc.Offset && loc.Offset < g.to }
		return !loc.Start().Less(tail) || slices.ContainsFunc(gaps[loc.Segment], contains)
	})
	return nil, nil
}

func (s *Sweep) count(r *HeldRecord) {
	if s.opts.Count != nil && s.scans == 1 {
		s.opts.Count(r)
	}
}

// scan reads one page of the index.
func (s *Sweep) scan() error {
	x, rows, start := formScan{index: s.forms.reader.Index()}, 0, s.after
	last := foci.ID(bytes.Repeat([]byte{0xff}, len(start)))
	err := x.index.NamedObjects(start, last, func(id foci.ID, name []byte, row *index.Summary) bool {
		if id == start {
			return true
		}
		s.after = id
		bucket, _, _ := bytes.Cut(name, []byte{0})
		x.eachRecord(&id, row, func(at *index.Placed) bool {
			rows++
			if s.covers(at.Loc) && x.isOffered(&id, row, at) {
				s.note(&HeldRecord{ID: id, Bucket: string(bucket), Entry: at.Entry}, at.Loc)
			}
			return true
		})
		return rows < ScanStep && x.err == nil
	})
	if err = cmp.Or(err, x.err); err == nil && rows < ScanStep {
		s.endScan()
	}
	return err
}

// note adds a record to its segment, if the record is selected.
func (s *Sweep) note(r *HeldRecord, loc segment.Loc) {
	if !s.opts.Want(r) {
		return
	}
	p := s.found[loc.Segment]
	if p == nil {
		p = &sweptRecords{number: loc.Segment, from: loc.Offset}
		s.found[loc.Segment] = p
	}
	p.from, p.to = min(p.from, loc.Offset), max(p.to, loc.End().Offset)
	p.hasStubs = p.hasStubs || r.Entry.Shard.Form.IsStub()
	if r.Bucket == "" {
		p.unnamed++
	} else {
		s.count(r)
	}
	s.selected++
	if s.selected <= s.opts.MaxHeld {
		p.records = append(p.records, placedRecord{*r, loc.Offset})
	}
}

// endScan puts the segments and their records in order.
func (s *Sweep) endScan() {
	var others []*sweptRecords
	for _, number := range slices.Sorted(maps.Keys(s.found)) {
		p := s.found[number]
		if s.selected > s.opts.MaxHeld {
			p.records = nil
		}
		slices.SortFunc(p.records, func(a, b placedRecord) int { return cmp.Compare(a.offset, b.offset) })
		if p.hasStubs {
			s.segments = append(s.segments, p)
		} else {
			others = append(others, p)
		}
	}
	s.segments, s.found = append(s.segments, others...), nil
}

// name finds the unknown buckets of the next segment, and counts those records.
func (s *Sweep) name() error {
	p := s.segments[s.named]
	s.named++
	switch {
	case p.unnamed == 0:
	case p.records != nil:
		s.nameHeld(p)
	case s.opts.Count != nil && s.scans == 1:
		_, err := s.walk(p, func(r *HeldRecord, h *segment.RecordHeader, _ segment.Loc) bool {
			if !index.RowHasName(&h.Record.Record) {
				s.count(r)
			}
			return true
		})
		return err
	}
	return nil
}

// nameHeld fills in the buckets of a segment's noted records, and drops the records that are not selected after all.
func (s *Sweep) nameHeld(p *sweptRecords) {
	buckets := map[uint32]string{}
	for i := range p.records {
		buckets[p.records[i].offset] = ""
	}
	if p.unnamed >= minWalked {
		_ = s.walkHeaders(p, func(h *segment.RecordHeader, loc segment.Loc) error { // bucketOf reads the headers that the walk misses.
			if _, isNoted := buckets[loc.Offset]; isNoted {
				buckets[loc.Offset] = strings.Clone(h.Name.Bucket)
			}
			return nil
		})
	}
	kept := p.records[:0]
	for _, r := range p.records {
		if r.Bucket == "" {
			if r.Bucket = buckets[r.offset]; r.Bucket == "" {
				r.Bucket = s.forms.bucketOf(&r.HeldRecord)
			}
			if !s.opts.Want(&r.HeldRecord) {
				continue
			}
			s.count(&r.HeldRecord)
		}
		kept = append(kept, r)
	}
	p.records = kept
}

// list returns the next records of the first segment.
func (s *Sweep) list() (page []HeldRecord, err error) {
	p, isFull := s.segments[0], false
	for i := range p.records {
		page = append(page, p.records[i].HeldRecord)
	}
	if s.selected > s.opts.MaxHeld {
		var gaps []gap
		gaps, err = s.walk(p, func(r *HeldRecord, _ *segment.RecordHeader, loc segment.Loc) bool {
			page = append(page, *r)
			p.from, isFull = loc.End().Offset, len(page) == s.opts.MaxHeld
			return !isFull
		})
		if len(gaps) > 0 {
			s.gaps[p.number] = append(s.gaps[p.number], gaps...)
		}
	}
	if !isFull || p.from >= p.to {
		s.segments[0] = nil
		s.segments, s.named = s.segments[1:], s.named-1
	}
	return page, err
}

var errWalkEnded = errors.New("the walk has ended early")

// walk calls yield for the selected records that a segment holds or held, until yield returns false. It returns the
// ranges whose headers were unreadable. An error always comes from the index.
func (s *Sweep) walk(p *sweptRecords, yield func(*HeldRecord, *segment.RecordHeader, segment.Loc) bool) (gaps []gap, err error) {
	x, next := formScan{index: s.forms.reader.Index()}, p.from
	walkErr := s.walkHeaders(p, func(h *segment.RecordHeader, loc segment.Loc) error {
		if next < loc.Offset {
			gaps = append(gaps, gap{next, loc.Offset})
		}
		next = loc.End().Offset
		r := HeldRecord{ID: h.ID, Bucket: h.Name.Bucket, Entry: h.Entry}
		if h.Kind != segment.Object || !isConvertible(&r.Entry) || !s.opts.Want(&r) {
			return nil
		}
		at, seen, found, err := s.forms.reader.Locate(&r.ID, r.Entry.Version)
		x.err = err
		if found && err == nil && at.Entry.Shard == r.Entry.Shard && x.isOffered(&r.ID, &seen.Row, &at) {
			r.Bucket, r.Entry = strings.Clone(r.Bucket), at.Entry
			if !yield(&r, h, loc) {
				return errWalkEnded
			}
		}
		return x.err
	})
	if walkErr != errWalkEnded && next < p.to {
		gaps = append(gaps, gap{next, p.to})
	}
	return gaps, x.err
}

// walkHeaders calls fn for the readable headers in the range of a segment's selected records.
func (s *Sweep) walkHeaders(p *sweptRecords, fn func(*segment.RecordHeader, segment.Loc) error) error {
	file, err := s.forms.reader.Files().Acquire(p.number)
	if err != nil {
		return err
	}
	defer file.Done()
	return file.WalkSealed(p.from, p.to, fn, func(_, _ uint32) error { return nil })
}
