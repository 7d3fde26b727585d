package store

import (
	"errors"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// reader owns the index and the segment files, and looks up records in them. Every other part reads
// through it. Use index and files only between enterUse and leaveUse, because Close closes them and
// a backend that was opened on a full disk replaces its index.
type reader struct {
	life   sync.RWMutex // held for reading while index and files are used
	closed bool
	index  *index.Index
	files  *segment.Files
	keys   Keys

	notReady error // set once, by Open, if the log is damaged
	visible  visibleState
	rowCache rowCache
}

// enterUse keeps the index and the segment files open until leaveUse is called.
func (rd *reader) enterUse() error {
	rd.life.RLock()
	switch {
	case rd.closed:
		rd.life.RUnlock()
		return errClosed()
	case rd.notReady != nil:
		rd.life.RUnlock()
		return rd.notReady
	}
	return nil
}

func (rd *reader) leaveUse() { rd.life.RUnlock() }

// lookupRow reads an object's row, or the zero Summary if there is none, together with the number
// of a batch that the row is known to include. Set likelyAbsent if the object probably does not
// exist, which selects a lookup that is faster for that case.
func (rd *reader) lookupRow(id *foci.ID, likelyAbsent bool) (s cachedRow, err error) {
	s.batch = rd.visible.batch.Load()
	if likelyAbsent {
		s.sum, err = rd.index.Absent(id)
	} else {
		s.sum, _, err = rd.index.Object(id)
	}
	s.known = err == nil
	return s, err
}

// locate returns the log location of a visible transaction, and the object's row.
func (rd *reader) locate(id *foci.ID, v foci.Version) (p index.Placed, seen cachedRow, found bool, err error) {
	if seen, err = rd.lookupRow(id, false); err != nil {
		return p, seen, false, err
	}
	if p, found, sure := placeIn(&seen.sum, v); sure {
		return p, seen, found, nil
	}
	p, found, err = rd.index.Version(id, v)
	return p, seen, found, err
}

// head reads a record without its payload.
func (rd *reader) head(id *foci.ID, at segment.Loc) (*segment.Head, error) {
	f, err := rd.files.Acquire(at.Segment)
	if err != nil {
		return nil, err
	}
	defer f.Done()
	h, err := f.ReadHead(at)
	if err == nil {
		err = sameObject(h, id)
	}
	return h, err
}

// read reads and verifies a whole record.
func (rd *reader) read(id *foci.ID, loc segment.Loc, lender segment.Lender) (*segment.Head, error) {
	f, err := rd.files.Acquire(loc.Segment)
	if err != nil {
		return nil, err
	}
	defer f.Done()
	h, err := f.ReadLent(loc, lender)
	if err == nil {
		err = sameObject(h, id)
	}
	return h, err
}

// anyRecord returns the object's row and the head of any of its records. Callers need the head for
// the object's name. r is nil if there is no such object.
func (rd *reader) anyRecord(id *foci.ID) (*record.Record, cachedRow, error) {
	r, seen, err := rd.anyLogRecord(id)
	if r == nil {
		return nil, seen, err
	}
	return &r.Record, seen, err
}

// anyLogRecord is like anyRecord, but also returns the fields that only the log has.
func (rd *reader) anyLogRecord(id *foci.ID) (r *segment.Record, seen cachedRow, err error) {
	if err := rd.enterUse(); err != nil {
		return nil, seen, err
	}
	defer rd.leaveUse()
	err = retryIfMoved(func() (err error) {
		if seen, err = rd.lookupRow(id, false); err != nil || seen.sum.Total == 0 {
			return err
		}
		r, err = rd.anyHead(id, &seen.sum)
		return err
	})
	return r, seen, err
}

// anyHead returns the head of any record of an object. The object must have at least one record.
func (rd *reader) anyHead(id *foci.ID, s *index.Summary) (r *segment.Record, err error) {
	if s.Sole {
		if r, err = rd.logHead(id, s.Loc); err == nil || s.Total == 1 {
			return r, err
		}
	}
	failed := rd.index.Versions(id, foci.Version{}, func(p index.Placed) bool {
		r, err = rd.logHead(id, p.Loc)
		return foci.KindOf(err) == foci.Corrupt // try the next record, which may be intact
	})
	return r, errors.Join(failed, err)
}

func (rd *reader) recordHead(id *foci.ID, at segment.Loc) (*record.Record, error) {
	r, err := rd.logHead(id, at)
	if err != nil {
		return nil, err
	}
	return &r.Record, nil
}

func (rd *reader) logHead(id *foci.ID, at segment.Loc) (*segment.Record, error) {
	f, err := rd.files.Acquire(at.Segment)
	if err != nil {
		return nil, err
	}
	defer f.Done()
	h, err := f.ReadHead(at)
	if err == nil {
		err = sameObject(h, id)
	}
	if err != nil {
		return nil, err
	}
	return &h.Record, nil
}
