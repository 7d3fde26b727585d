package store

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Put stores a record and calls done once, either when the record is fsynced and visible or
// with an error. dup reports that the record was already stored. The caller must not modify s
// or its payload until done is called. done must be quick and may run before Put returns.
//
// Put reads the index and may block on the disk. The caller must have validated the record with
// [record.Record.Check]. Setting s.Checked saves Put from recomputing the id.
//
// Kinds of errors: Busy (the queue is full), StaleLayout (see [Backend.Adopt]),
// ReadOnly, NotReady, Conflict, ClockAhead, BelowWatermark, TooLarge, Invalid, Corrupt (damaged index), Closed.
func (b *Backend) Put(s *wire.Store, done func(dup bool, err error)) {
	err := b.refusal()
	if err == nil {
		err = checkShape(s)
	}
	if err == nil {
		err = b.accept(s, done)
	}
	if err != nil {
		done(false, err)
	}
}

// accept looks up the object and queues the record. The lookup runs on the caller's goroutine, so
// that lookups for many callers can run in parallel.
func (b *Backend) accept(s *wire.Store, done func(dup bool, err error)) error {
	if err := b.enterUse(); err != nil {
		return err
	}
	defer b.leaveUse()
	it := item{store: s, done: done}
	visible := b.visibleBatch.Load()
	// Use a cached row only if it is recent: the plan must still hold all later batches when the record
	// leaves the queue.
	if seen, ok := b.sightings.recall(&s.Record.ID, visible-min(visible, rememberedBatches/2)); ok {
		it.seen = seen
		return b.queue.put(it)
	}
	var err error
	if it.seen, err = b.look(&s.Record.ID, true); err != nil {
		return err
	}
	return b.queue.put(it)
}

// look reads an object's row, or the zero Summary if there is none, together with the number of a
// batch that the row is known to include. Set absent if the object probably does not exist, which
// selects a lookup that is faster for that case.
func (b *Backend) look(id *foci.ID, absent bool) (s sighting, err error) {
	s.batch = b.visibleBatch.Load()
	if absent {
		s.sum, err = b.index.Absent(id)
	} else {
		s.sum, _, err = b.index.Object(id)
	}
	s.known = err == nil
	return s, err
}

// checkShape validates the properties that the log and the index rely on, without reading the
// payload. It skips the check of the id, a hash of the name, if s.Checked is set.
func checkShape(s *wire.Store) error {
	r, placed := &s.Record, s.Checked
	switch {
	case !r.Op.Valid() || int(r.Length) != len(r.Payload) || r.Version.Time < 0 || r.Version.Time >= foci.MaxTime || r.Version.IsZero():
		return foci.Errorf(foci.Invalid, "record %v of %v: malformed", r.Version, r.Name)
	case len(r.Payload) > foci.MaxPayload || len(r.Meta) > foci.MaxMetaLen:
		return foci.Errorf(foci.TooLarge, "record %v of %v: payload of %d and metadata of %d bytes, at most %d and %d are allowed",
			r.Version, r.Name, len(r.Payload), len(r.Meta), foci.MaxPayload, foci.MaxMetaLen)
	case r.Op != record.OpChunk && !placed && r.ID != foci.ObjectID(r.Name):
		return foci.Errorf(foci.Invalid, "record %v of %v: id does not belong to the name", r.Version, r.Name)
	}
	return r.Name.Validate()
}

// refusal returns the reason why the backend rejects records, or nil if it accepts them.
func (b *Backend) refusal() error {
	if err := b.committerError(); err != nil {
		return err
	}
	if why := b.index.Trouble(); why != "" {
		return b.noSpace(why)
	}
	if b.index.IsFull() {
		return b.noSpace(indexWaits)
	}
	return nil
}

// committerError returns an error if no committer is accepting items.
func (b *Backend) committerError() error {
	if b.notReady != nil {
		return b.notReady
	}
	if e := b.stopped.Load(); e != nil {
		return e
	}
	if e := b.inMemory.Load(); e != nil {
		return e
	}
	return nil
}

// noSpace returns the error for a full disk. The backend accepts records again once there is space.
func (b *Backend) noSpace(why string) *foci.Error {
	return &foci.Error{
		Kind: foci.ReadOnly, Op: "commit", Where: b.opts.Dir, Msg: why,
		Fix: "free space on the disk; writing resumes by itself",
	}
}

// stop makes the backend read-only until it is reopened. It returns the first reason given.
func (b *Backend) stop(why *foci.Error) error {
	if b.stopped.CompareAndSwap(nil, why) {
		b.log.Error("backend is read-only", "err", why)
	}
	return b.stopped.Load()
}
