package reader

import (
	"errors"
	"slices"
	"syscall"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Reader owns the index and the segment files, and looks up records in them. Use the index and the files only between
// [Reader.Enter] and [Reader.Leave]. At any other time, [Reader.Close] may close them. A backend that was opened on a
// full disk may also replace its index.
type Reader struct {
	life     wait.RWMutex // life is read-locked while the index and the files are in use.
	closed   bool
	index    *index.Index
	files    *segment.Files
	notReady error // notReady is set before the reader is shared, if the log is damaged.

	visible  Visible
	rowCache rowCache
}

// New returns a reader that takes over the given files. The reader has no index until [Reader.SetIndex].
func New(files *segment.Files) *Reader {
	rd := &Reader{files: files}
	rd.visible.watermarks.Store(new(index.Watermarks))
	rd.visible.forgotten.Store(new(index.Forgotten))
	return rd
}

// Index returns the index.
func (rd *Reader) Index() *index.Index { return rd.index }

// CurrentIndex is like Index for a caller that has not called [Reader.Enter]. The index may be closed at any time.
func (rd *Reader) CurrentIndex() *index.Index {
	rd.life.RLock()
	defer rd.life.RUnlock()
	return rd.index
}

// SetIndex replaces the index. Call it before the reader is shared, or within [Reader.Exclusive].
func (rd *Reader) SetIndex(x *index.Index) { rd.index = x }

// Files returns the segment files.
func (rd *Reader) Files() *segment.Files { return rd.files }

// Visible returns the state of the log that the index reflects.
func (rd *Reader) Visible() *Visible { return &rd.visible }

// NotReady returns the error that was passed to [Reader.SetNotReady], or nil.
func (rd *Reader) NotReady() error { return rd.notReady }

// SetNotReady makes every call of [Reader.Enter] fail with err. Call it before the reader is shared.
func (rd *Reader) SetNotReady(err error) { rd.notReady = err }

// Exclusive calls f while no other goroutine is between Enter and Leave.
func (rd *Reader) Exclusive(f func()) {
	rd.life.Lock()
	defer rd.life.Unlock()
	f()
}

// Close waits until every call of Enter has been matched by Leave. It then calls before(), closes the index and the
// files, and calls after(). Later calls wait for the first call and do nothing.
func (rd *Reader) Close(before func(), after func() error) error {
	rd.life.Lock()
	defer rd.life.Unlock()
	if rd.closed {
		return nil
	}
	rd.closed = true
	before()
	rd.index.Close()
	return errors.Join(rd.files.Close(), after())
}

// Enter keeps the index and the segment files open until Leave is called.
func (rd *Reader) Enter() error {
	rd.life.RLock()
	switch {
	case rd.closed:
		rd.life.RUnlock()
		return Closed()
	case rd.notReady != nil:
		rd.life.RUnlock()
		return rd.notReady
	}
	return nil
}

// Leave ends a successful [Reader.Enter].
func (rd *Reader) Leave() { rd.life.RUnlock() }

// LookupRow reads an object's row, or returns the zero Summary if there is none. It also returns a batch number; the
// row reflects at least the batches up to that number. Set likelyAbsent if the object probably does not exist, which
// selects a lookup that is faster for that case.
func (rd *Reader) LookupRow(id *foci.ID, likelyAbsent bool) (s CachedRow, err error) {
	s.Batch = rd.visible.batch.Load()
	if likelyAbsent {
		s.Row, err = rd.index.Absent(id)
	} else {
		s.Row, _, err = rd.index.Object(id)
	}
	s.Known = err == nil
	return s, err
}

// Locate returns the log location of a visible transaction, and the object's row.
func (rd *Reader) Locate(id *foci.ID, v foci.Version) (p index.Placed, seen CachedRow, found bool, err error) {
	if seen, err = rd.LookupRow(id, false); err != nil {
		return p, seen, false, err
	}
	if p, found, sure := placeIn(&seen.Row, v); sure {
		return p, seen, found, nil
	}
	p, found, err = rd.index.Version(id, v)
	return p, seen, found, err
}

// Header reads a record without its payload.
func (rd *Reader) Header(id *foci.ID, at segment.Loc) (*segment.RecordHeader, error) {
	f, err := rd.files.Acquire(at.Segment)
	if err != nil {
		return nil, err
	}
	defer f.Done()
	h, err := f.ReadRecordHeader(at)
	if err == nil {
		err = SameObject(h, id)
	}
	return h, err
}

// Read reads and verifies a whole record. It fails with Corrupt for a loss marker.
func (rd *Reader) Read(id *foci.ID, loc segment.Loc, lender segment.Lender) (*segment.RecordHeader, error) {
	f, err := rd.files.Acquire(loc.Segment)
	if err != nil {
		return nil, err
	}
	defer f.Done()
	h, err := f.ReadLent(loc, lender)
	if err == nil {
		err = SameObject(h, id)
	}
	if err == nil && h.Shard.Form.IsLossMarker() {
		err = h.Lost()
	}
	return h, err
}

// AnyRecord returns the object's row and the header of any of its records. Callers need the header for
// the object's name. r is nil if there is no such object.
func (rd *Reader) AnyRecord(id *foci.ID) (*record.Record, CachedRow, error) {
	r, seen, err := rd.AnyLogRecord(id)
	if r == nil {
		return nil, seen, err
	}
	return &r.Record, seen, err
}

// AnyLogRecord is like AnyRecord, but also returns the fields that only the log has.
func (rd *Reader) AnyLogRecord(id *foci.ID) (r *segment.Record, seen CachedRow, err error) {
	if err := rd.Enter(); err != nil {
		return nil, seen, err
	}
	defer rd.Leave()
	err = RetryIfMoved(func() (err error) {
		if seen, err = rd.LookupRow(id, false); err != nil || seen.Row.Total == 0 {
			return err
		}
		r, err = rd.AnyHeader(id, &seen.Row)
		return err
	})
	return r, seen, err
}

// AnyHeader returns the header of any record of an object. The object must have at least one record.
func (rd *Reader) AnyHeader(id *foci.ID, s *index.Summary) (r *segment.Record, err error) {
	if s.Sole {
		if r, err = rd.logHeader(id, s.Loc); err == nil || s.Total == 1 {
			return r, err
		}
	}
	failed := rd.index.Versions(id, foci.Version{}, func(p index.Placed) bool {
		r, err = rd.logHeader(id, p.Loc)
		return foci.KindOf(err) == foci.Corrupt // try the next record, which may be intact
	})
	return r, errors.Join(failed, err)
}

// IndexedHeader is like [Reader.Header], but omits the fields that only the log has.
func (rd *Reader) IndexedHeader(id *foci.ID, at segment.Loc) (*record.Record, error) {
	r, err := rd.logHeader(id, at)
	if err != nil {
		return nil, err
	}
	return &r.Record, nil
}

func (rd *Reader) logHeader(id *foci.ID, at segment.Loc) (*segment.Record, error) {
	h, err := rd.Header(id, at)
	if err != nil {
		return nil, err
	}
	return &h.Record, nil
}

// Closed returns the error for a backend that is closed.
func Closed() error { return foci.Errorf(foci.Closed, "the backend is closed") }

// notDamage lists the causes of Corrupt errors that do not imply that the record is damaged.
var notDamage = []error{segment.ErrRemoved, index.ErrDamaged, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM}

// ShowsDamage reports whether the error of reading a record means that the record itself is unreadable. A record that has moved, a
// damaged index and a lack of file descriptors or memory also cause errors of the kind Corrupt.
func ShowsDamage(err error) bool {
	if err == nil || foci.KindOf(err) != foci.Corrupt {
		return false
	}
	return !slices.ContainsFunc(notDamage, func(cause error) bool { return errors.Is(err, cause) })
}

// RetryIfMoved calls the read function, and retries if compaction removed a segment between the index
// lookup and the read. The retry finds the record's new location.
func RetryIfMoved(read func() error) (err error) {
	for range MaxAttempts {
		if err = read(); !errors.Is(err, segment.ErrRemoved) {
			break
		}
	}
	return err
}

// MaxAttempts bounds the attempts to read a record that keeps moving. Each move takes the
// compaction of a whole segment.
const MaxAttempts = 4

// ReplicaState returns the replica state and caches the row. Set likelyAbsent if the object
// probably does not exist; see [Reader.LookupRow].
func (rd *Reader) ReplicaState(id *foci.ID, likelyAbsent bool, seen *CachedRow) (v record.ReplicaState, err error) {
	if *seen, err = rd.LookupRow(id, likelyAbsent); err != nil {
		return v, err
	}
	rd.rowCache.put(id, *seen)
	// Read the watermark after the object. The watermark is raised before any record is destroyed. If a version is
	// destroyed concurrently, either the object's row still shows that version or the watermark already covers it.
	v = seen.Row.ReplicaState
	v.Watermark = rd.visible.Watermark(*id)
	return v, nil
}

// SameObject guards against an index that points at another object's record.
func SameObject(h *segment.RecordHeader, id *foci.ID) error {
	if h.Kind != segment.Object || h.ID != *id {
		return index.Damaged(errMisplaced)
	}
	return nil
}

// placeIn looks for a transaction in the object row. If the sure result is false, the caller must check the version
// rows.
func placeIn(s *index.Summary, v foci.Version) (p index.Placed, found, sure bool) {
	switch {
	case s.Total == 0 || s.ReplicaState.Newest.Less(v):
		return p, false, true
	case s.Sole && s.Entry.Version == v:
		return s.Placed, true, true
	}
	return p, false, s.Total == 1
}

var errMisplaced = errors.New("the index row points to a record of another object")

// BaseHeader returns the replica state and the header of the base as it is stored. h is nil after an error,
// and if no base has content.
func (rd *Reader) BaseHeader(id foci.ID) (v record.ReplicaState, h *segment.RecordHeader, err error) {
	var seen CachedRow
	v, err = rd.ReplicaState(&id, false, &seen)
	s := &seen.Row
	if err != nil || v.BaseOp == 0 || v.BaseOp.IsTombstone() {
		return v, nil, err
	}
	p := s.Placed
	if !s.Sole || p.Entry.Version != v.Base {
		var ok bool
		if p, ok, err = rd.Index().Version(&id, v.Base); err != nil || !ok {
			return v, nil, err
		}
	}
	if h, err = rd.Header(&id, p.Loc); err != nil {
		return v, nil, err
	}
	return v, h, nil
}

// BaseRecord returns the stored header of an object's base, or nil if it cannot be read.
// listedLoc is the location that the listing saw. If listedLoc is zero or the record has moved,
// BaseRecord looks the record up in the index, which takes three times as long.
func (rd *Reader) BaseRecord(id *foci.ID, v foci.Version, listedLoc segment.Loc) (rec *segment.RecordHeader) {
	if listedLoc != (segment.Loc{}) {
		if h, err := rd.Header(id, listedLoc); err == nil && h.Version == v {
			return h
		}
	}
	err := RetryIfMoved(func() (err error) {
		_, rec, err = rd.BaseHeader(*id)
		return err
	})
	if err != nil || rec == nil || rec.Version != v {
		return nil
	}
	return rec
}
