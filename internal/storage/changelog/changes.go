package changelog

import (
	"errors"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/feed"
	"github.com/foci-store/foci/internal/core/objectlock"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/segment"
)

// maxPageTime limits the time spent on one page of changes, because most of the scanned records may belong to other
// buckets.
const maxPageTime = 100 * time.Millisecond

func positionOf(p segment.Pos) wire.LogPosition {
	return wire.LogPosition(p.Segment<<32 | uint64(p.Offset))
}

func posAt(p wire.LogPosition) segment.Pos {
	return segment.Pos{Segment: uint64(p >> 32), Offset: uint32(p)}
}

// Page returns a page of the log, as specified by [wire.Changes]. The caller must have called Enter on rd.
func Page(rd *reader.Reader, dir *datadir.Dir, manifest *segment.Manifest, m *wire.Changes) (*wire.ChangesReply, error) {
	for range reader.MaxAttempts {
		intact, removalsBefore := rd.Visible().Intact()
		end, ok := dir.VisibleEnd()
		if !ok {
			end = intact
		}
		s := changeScan{reader: rd, request: m, end: end, until: time.Now().Add(maxPageTime)}
		s.page = feed.NewPage(m.From, feed.Log{Birth: dir.Birth(), End: positionOf(end), Intact: positionOf(intact)})
		from := posAt(s.page.From())
		if err := s.run(from, manifest); err != nil {
			return nil, err
		}
		if intact, removalsAfter := rd.Visible().Intact(); removalsAfter == removalsBefore || !from.Less(intact) {
			return s.page.Reply(positionOf(s.next)), nil
		}
	}
	return nil, &foci.Error{Kind: foci.Busy, Msg: "compaction keeps removing the requested part of the log", RetryAfter: maxPageTime}
}

// changeScan fills one page of changes.
type changeScan struct {
	reader    *reader.Reader
	request   *wire.Changes
	page      *feed.Page
	next, end segment.Pos
	until     time.Time
}

var errPageEnds = errors.New("the page is complete")

// run scans the log from the given position, and sets s.next.
func (s *changeScan) run(from segment.Pos, m *segment.Manifest) error {
	if s.next = from; !from.Less(s.end) {
		return nil
	}
	for _, e := range m.Entries() {
		if e.Number < from.Segment || e.Number > s.end.Segment {
			continue
		}
		first, last := uint32(segment.HeaderSize), e.Sealed
		if e.Number == from.Segment {
			first = max(first, from.Offset)
		}
		if e.Number == s.end.Segment && (last == 0 || last > s.end.Offset) {
			last = s.end.Offset
		}
		switch err := s.scanSegment(e.Number, first, last); {
		case errors.Is(err, errPageEnds):
			return nil
		case errors.Is(err, segment.ErrRemoved):
		case foci.KindOf(err) == foci.Closed:
			return err
		case err != nil:
			s.page.Damaged()
		}
	}
	s.next = s.end
	return nil
}

func (s *changeScan) scanSegment(number uint64, first, last uint32) error {
	if first >= last {
		return nil
	}
	file, err := s.reader.Files().Acquire(number)
	if err != nil {
		return err
	}
	defer file.Done()
	return file.Skim(first, last, func(h *segment.RecordHeader, loc segment.Loc) error {
		s.visit(h, loc)
		if s.next = loc.End(); s.next.Less(s.end) && (s.page.IsFull() || time.Now().After(s.until)) {
			return errPageEnds
		}
		return nil
	}, func(_, _ uint32) error {
		s.page.Damaged()
		return nil
	})
}

func (s *changeScan) visit(h *segment.RecordHeader, loc segment.Loc) {
	m := s.request
	switch {
	case h.Kind == segment.Watermark && h.Origin != (segment.Pos{}):
		s.page.Destroyed(positionOf(h.Origin))
	case h.Kind != segment.Object, h.Copy && !s.page.WantsCopy(positionOf(h.Arrival(loc.Segment))):
	case h.Name.Bucket == m.Bucket && strings.HasPrefix(h.Name.Key, m.Prefix):
		s.page.Add(&h.Record.Record, s.keptBy(h))
	case m.Locks && h.Name.Bucket == rights.LocksOf(m.Bucket):
		if key, id, ok := objectlock.Subject(record.ContentMeta(h.Op, h.Meta)); ok && strings.HasPrefix(key, m.Prefix) {
			s.page.AddLock(&h.Record.Record, key, id)
		}
	}
}

// keptBy returns the header of the record that a Keep fact names. It returns nil if h is not a Keep fact, or if that
// record is missing or unreadable.
func (s *changeScan) keptBy(h *segment.RecordHeader) *record.Record {
	if h.Op != record.OpKeep {
		return nil
	}
	k, _ := record.KeepOf(h.Meta) // A stored record is valid.
	at, _, found, err := s.reader.Locate(&h.ID, k.At)
	if err != nil || !found || !at.Entry.Op.HoldsVersion() {
		return nil
	}
	kept, _ := s.reader.IndexedHeader(&h.ID, at.Loc) // If the record is unreadable, the page reports the fact instead.
	return kept
}
