package store

import (
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Query returns this replica's state of an object. If the content is a single put or restore whose
// payload size does not exceed the inline argument, Query also returns that record. If inline is 0,
// rec is always nil, even for empty content.
//
// Kinds of errors: NotReady, Corrupt, Closed.
func (b *Backend) Query(id foci.ID, inline uint32) (v record.ReplicaState, rec *record.Record, err error) {
	return b.QueryLent(id, inline, nil)
}

// QueryLent is like Query but borrows the memory for rec from a Lender. If the Lender is nil,
// QueryLent allocates the memory.
func (b *Backend) QueryLent(id foci.ID, inline uint32, from segment.Lender) (v record.ReplicaState, rec *record.Record, err error) {
	if err := b.enterUse(); err != nil {
		return v, nil, err
	}
	defer b.leaveUse()
	err = again(func() error {
		v, rec, err = b.query(id, inline, from)
		return err
	})
	return v, rec, err
}

// again calls the read function, and retries if compaction removed a segment between the index
// lookup and the read. The retry finds the record's new location.
func again(read func() error) (err error) {
	for range maxMoves {
		if err = read(); !errors.Is(err, segment.ErrRemoved) {
			break
		}
	}
	return err
}

// maxMoves bounds the attempts to read a record that keeps moving. Each move takes the
// compaction of a whole segment.
const maxMoves = 4

func (b *Backend) query(id foci.ID, inline uint32, from segment.Lender) (v record.ReplicaState, rec *record.Record, err error) {
	var seen sighting
	v, err = b.replicaState(&id, false, &seen)
	s := &seen.sum
	if err != nil || inline == 0 {
		return v, nil, err
	}
	if !s.Sole || s.ReplicaState.BaseOp == 0 || s.ReplicaState.BaseOp.IsTombstone() || s.Loc.Length > inline {
		return v, nil, nil
	}
	h, err := b.read(&id, s.Loc, from)
	if err != nil {
		return v, nil, err
	}
	return v, &h.Record.Record, nil
}

// ReplicaState returns this replica's state of an object for the first phase of a write. It is
// optimized for objects that do not exist.
//
// Kinds of errors: the same as for Query.
func (b *Backend) ReplicaState(id foci.ID) (v record.ReplicaState, err error) {
	if err := b.enterUse(); err != nil {
		return v, err
	}
	defer b.leaveUse()
	return b.replicaState(&id, true, new(sighting))
}

// Stat is like Query but returns metadata. rec is the base record (a put, restore or chunk)
// without its payload, regardless of later appends. It is nil if there is no such record.
//
// Kinds of errors: the same as for Query.
func (b *Backend) Stat(id foci.ID) (v record.ReplicaState, rec *record.Record, err error) {
	if err := b.enterUse(); err != nil {
		return v, nil, err
	}
	defer b.leaveUse()
	err = again(func() error {
		v, rec, err = b.stat(id)
		return err
	})
	return v, rec, err
}

func (b *Backend) stat(id foci.ID) (v record.ReplicaState, rec *record.Record, err error) {
	var seen sighting
	v, err = b.replicaState(&id, false, &seen)
	s := &seen.sum
	if err != nil || v.BaseOp == 0 || v.BaseOp.IsTombstone() {
		return v, nil, err
	}
	p := s.Placed
	if !s.Sole || p.Entry.Version != v.Base {
		var ok bool
		if p, ok, err = b.index.Version(&id, v.Base); err != nil || !ok {
			return v, nil, err
		}
	}
	h, err := b.head(&id, p.Loc)
	if err != nil {
		return v, nil, err
	}
	return v, &h.Record.Record, nil
}

// head reads a record without its payload.
func (b *Backend) head(id *foci.ID, at segment.Loc) (*segment.Head, error) {
	f, err := b.files.Acquire(at.Segment)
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

// replicaState returns the replica state and caches the row. Set absent if the object probably does
// not exist; see [Backend.look].
func (b *Backend) replicaState(id *foci.ID, absent bool, seen *sighting) (v record.ReplicaState, err error) {
	if *seen, err = b.look(id, absent); err != nil {
		return v, err
	}
	b.sightings.note(id, *seen)
	// Read the watermark after the object. The watermark is raised before any record is destroyed, so
	// either the object or the watermark shows the destroyed version.
	v = seen.sum.ReplicaState
	v.Watermark = b.Watermark(*id)
	return v, nil
}

// read reads and verifies a whole record.
func (b *Backend) read(id *foci.ID, loc segment.Loc, from segment.Lender) (*segment.Head, error) {
	f, err := b.files.Acquire(loc.Segment)
	if err != nil {
		return nil, err
	}
	defer f.Done()
	h, err := f.ReadLent(loc, from)
	if err == nil {
		err = sameObject(h, id)
	}
	return h, err
}

// sameObject guards against an index that points at another object's record.
func sameObject(h *segment.Head, id *foci.ID) error {
	if h.Kind != segment.Object || h.ID != *id {
		return index.Damaged(errMisplaced)
	}
	return nil
}

// Have reports whether the backend has a version of an object.
//
// Kinds of errors: NotReady, Corrupt, Closed.
func (b *Backend) Have(id foci.ID, v foci.Version, h record.Hash) (wire.HaveState, error) {
	if err := b.enterUse(); err != nil {
		return wire.HaveNo, err
	}
	defer b.leaveUse()
	// Check the queue before the index, so that a record that leaves the queue in between is
	// found in the index. A resent record can be in both.
	w, waits := b.queue.find(id, v)
	has, _, found, err := b.placeOf(&id, v)
	switch {
	case err != nil:
		return wire.HaveNo, err
	case found && b.promises.disowned(id, has.Entry.Op, v) != nil:
		return wire.HaveNo, nil
	case found:
		return haveState(has.Entry.Hash == h, wire.HaveStored), nil
	case waits:
		return haveState(w.hash == h, wire.HaveInProgress), nil
	default:
		return wire.HaveNo, nil
	}
}

// placeOf returns the log location of a visible transaction, and the object's row.
func (b *Backend) placeOf(id *foci.ID, v foci.Version) (p index.Placed, seen sighting, found bool, err error) {
	if seen, err = b.look(id, false); err != nil {
		return p, seen, false, err
	}
	if p, found, sure := placeIn(&seen.sum, v); sure {
		return p, seen, found, nil
	}
	p, found, err = b.index.Version(id, v)
	return p, seen, found, err
}

// placeIn looks for a transaction in the object row. If sure is false, the caller must check
// the version rows.
func placeIn(s *index.Summary, v foci.Version) (p index.Placed, found, sure bool) {
	switch {
	case s.Total == 0 || s.ReplicaState.Newest.Less(v):
		return p, false, true
	case s.Sole && s.Entry.Version == v:
		return s.Placed, true, true
	}
	return p, false, s.Total == 1
}

func haveState(same bool, s wire.HaveState) wire.HaveState {
	if !same {
		return wire.HaveConflict
	}
	return s
}
