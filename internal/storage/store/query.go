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
// payload size does not exceed maxInline, Query also returns that record. If maxInline is 0, rec is
// always nil, even for empty content. It is also nil if the record is stored as a shard or stub.
//
// Kinds of errors: NotReady, Corrupt, Closed. If the error is [ErrNoKey], v is valid.
func (b *Backend) Query(id foci.ID, maxInline uint32) (v record.ReplicaState, rec *record.Record, err error) {
	return b.QueryLent(id, maxInline, nil)
}

// QueryLent is like Query but borrows the memory for rec from a Lender. If the Lender is nil,
// QueryLent allocates the memory.
func (b *Backend) QueryLent(id foci.ID, maxInline uint32, lender segment.Lender) (v record.ReplicaState, rec *record.Record, err error) {
	if err := b.enterUse(); err != nil {
		return v, nil, err
	}
	defer b.leaveUse()
	err = retryIfMoved(func() error {
		v, rec, err = b.query(id, maxInline, lender)
		return err
	})
	return v, rec, err
}

// retryIfMoved calls the read function, and retries if compaction removed a segment between the index
// lookup and the read. The retry finds the record's new location.
func retryIfMoved(read func() error) (err error) {
	for range maxReadAttempts {
		if err = read(); !errors.Is(err, segment.ErrRemoved) {
			break
		}
	}
	return err
}

// maxReadAttempts bounds the attempts to read a record that keeps moving. Each move takes the
// compaction of a whole segment.
const maxReadAttempts = 4

func (rd *reader) query(id foci.ID, maxInline uint32, lender segment.Lender) (v record.ReplicaState, rec *record.Record, err error) {
	var seen cachedRow
	v, err = rd.replicaState(&id, false, &seen)
	s := &seen.sum
	if err != nil || maxInline == 0 {
		return v, nil, err
	}
	if !s.Sole || s.ReplicaState.BaseOp == 0 || s.ReplicaState.BaseOp.IsTombstone() || s.Loc.Length > maxInline || !s.Entry.Shard.IsFull() {
		return v, nil, nil
	}
	h, err := rd.read(&id, s.Loc, lender)
	if err == nil {
		err = rd.decrypt(h)
	}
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
	return b.replicaState(&id, true, new(cachedRow))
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
	err = retryIfMoved(func() error {
		var h *segment.Head
		if v, h, err = b.baseHead(id); h == nil {
			return err
		}
		if _, err = b.decryptHead(h); err == nil {
			h.Entry, rec = h.Full(), &h.Record.Record
		}
		return err
	})
	return v, rec, err
}

// baseHead returns the replica state and the head of the base as it is stored. h is nil after an error,
// and if no base has content.
func (rd *reader) baseHead(id foci.ID) (v record.ReplicaState, h *segment.Head, err error) {
	var seen cachedRow
	v, err = rd.replicaState(&id, false, &seen)
	s := &seen.sum
	if err != nil || v.BaseOp == 0 || v.BaseOp.IsTombstone() {
		return v, nil, err
	}
	p := s.Placed
	if !s.Sole || p.Entry.Version != v.Base {
		var ok bool
		if p, ok, err = rd.index.Version(&id, v.Base); err != nil || !ok {
			return v, nil, err
		}
	}
	if h, err = rd.head(&id, p.Loc); err != nil {
		return v, nil, err
	}
	return v, h, nil
}

// replicaState returns the replica state and caches the row. Set likelyAbsent if the object
// probably does not exist; see [reader.lookupRow].
func (rd *reader) replicaState(id *foci.ID, likelyAbsent bool, seen *cachedRow) (v record.ReplicaState, err error) {
	if *seen, err = rd.lookupRow(id, likelyAbsent); err != nil {
		return v, err
	}
	rd.rowCache.put(id, *seen)
	// Read the watermark after the object. The watermark is raised before any record is destroyed, so
	// either the object or the watermark shows the destroyed version.
	v = seen.sum.ReplicaState
	v.Watermark = rd.visible.watermark(*id)
	return v, nil
}

// sameObject guards against an index that points at another object's record.
func sameObject(h *segment.Head, id *foci.ID) error {
	if h.Kind != segment.Object || h.ID != *id {
		return index.Damaged(errMisplaced)
	}
	return nil
}

// Have reports whether the backend has a version of an object in a form that satisfies the form sent; see
// [record.Shard.Satisfies].
//
// Kinds of errors: NotReady, Corrupt, Closed.
func (b *Backend) Have(id foci.ID, v foci.Version, h record.Hash, sent record.Shard) (wire.HaveState, error) {
	if err := b.enterUse(); err != nil {
		return wire.HaveNo, err
	}
	defer b.leaveUse()
	// Check the queue before the index, so that a record that leaves the queue in between is
	// found in the index. A resent record can be in both.
	w, waits := b.queue.find(id, v)
	has, _, found, err := b.locate(&id, v)
	switch {
	case err != nil:
		return wire.HaveNo, err
	case found && b.promises.checkAcknowledgeable(id, has.Entry.Op, v) != nil:
		return wire.HaveNo, nil
	case found && (has.Entry.Hash != h || has.Entry.Shard.Satisfies(sent)):
		return haveState(has.Entry.Hash == h, wire.HaveStored), nil
	case waits && (w.hash != h || w.shard.Satisfies(sent)):
		return haveState(w.hash == h, wire.HaveInProgress), nil
	default:
		return wire.HaveNo, nil
	}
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

// Holds reports whether the index has a record. Unlike [Backend.Have], it ignores promises and queued writes.
func (b *Backend) Holds(id foci.ID, v foci.Version) (bool, error) {
	if err := b.enterUse(); err != nil {
		return false, err
	}
	defer b.leaveUse()
	_, _, found, err := b.locate(&id, v)
	return found, err
}
