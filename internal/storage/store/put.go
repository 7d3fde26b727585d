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
// The record may be a shard or stub. If its version is stored in another form, [erasure.Replaces] decides
// between a replacement and a duplicate. A Reform write of an absent record is a duplicate too.
//
// Put encrypts a record that has an encryption mark, or whose bucket has a default key. If the key is
// unavailable, Put stores nothing; see [ErrNoKey].
//
// Kinds of errors: Busy (the queue is full, or many versions are being deleted), StaleLayout (see [Backend.Adopt]),
// ReadOnly, NotReady, Conflict, ClockAhead, BelowWatermark, TooLarge, Invalid, Corrupt (damaged index), Closed.
func (b *Backend) Put(s *wire.Store, done func(dup bool, err error)) {
	err := b.health.writeRefusal()
	if err == nil {
		err = checkShape(s)
	}
	if err == nil {
		err = b.accept(s, b.compliance.watch(&s.Record, done))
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
	if err := b.encryptWrite(&it); err != nil {
		return err
	}
	err := b.lookUpAndQueue(&it)
	if err != nil {
		it.ciphertext.Free()
	}
	return err
}

func (b *Backend) lookUpAndQueue(it *item) error {
	s := it.store
	visible := b.visible.batch.Load()
	// A cached row lacks the changes of later batches, which the committer takes from the plan. The
	// plan holds only the last few batches, so use the row only if it is recent.
	if seen, ok := b.rowCache.get(&s.Record.ID, visible-min(visible, retainedBatches/2)); ok {
		it.cached = seen
		return b.queueWrite(it)
	}
	var err error
	if it.cached, err = b.lookupRow(&s.Record.ID, true); err != nil {
		return err
	}
	return b.queueWrite(it)
}

// checkShape validates the properties that the log and the index rely on, without reading the
// payload. It skips the check of the id, a hash of the name, if s.Checked is set.
func checkShape(s *wire.Store) error {
	r, placed := &s.Record, s.Checked
	switch {
	case !r.Op.Valid() || !r.Encryption.Valid() || int(r.Length) != len(r.Payload) || r.Version.Time < 0 || r.Version.Time >= foci.MaxTime || r.Version.IsZero():
		return foci.Errorf(foci.Invalid, "record %v of %v: malformed", r.Version, r.Name)
	case len(r.Payload) > foci.MaxPayload || len(r.Meta) > foci.MaxMetaLen:
		return foci.Errorf(foci.TooLarge, "record %v of %v: payload of %d and metadata of %d bytes, at most %d and %d are allowed",
			r.Version, r.Name, len(r.Payload), len(r.Meta), foci.MaxPayload, foci.MaxMetaLen)
	case !r.Shard.IsFull() && !(r.HasValidLength() && r.IsCodable()):
		return foci.Errorf(foci.Invalid, "record %v of %v: a %v of %d bytes cannot be stored as this shard or stub", r.Version, r.Name, r.Op, r.Size)
	case r.Op != record.OpChunk && !placed && r.ID != foci.ObjectID(r.Name):
		return foci.Errorf(foci.Invalid, "record %v of %v: the object id does not match the name", r.Version, r.Name)
	}
	return r.Name.Validate()
}
