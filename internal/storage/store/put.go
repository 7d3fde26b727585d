package store

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/commit"
)

// Put stores a record and calls done once, either when the record is fsynced and visible or
// with an error. dup reports that the record was already stored. The caller must not modify s
// or its payload until done is called. done must be quick and may run before Put returns.
//
// Put reads the index and may block on the disk. The caller must have validated the record with
// [record.Record.Check]. Setting s.Checked saves Put from recomputing the id.
//
// The record may be a shard or stub. If its version is stored in another form, [erasure.Replaces] decides between a
// replacement and a duplicate. If s.Reform is set and the backend lacks the record, the write also counts as a
// duplicate.
//
// Put encrypts a record that has an encryption label, or whose bucket has a default key. If the key is
// unavailable, Put stores nothing; see [atrest.ErrNoKey].
//
// Kinds of errors: Busy (the queue is full, or many versions are being deleted), StaleLayout (see [Backend.Adopt]),
// ReadOnly, NotReady, Conflict, ClockAhead, BelowWatermark, TooLarge, Invalid, Corrupt (damaged index), Closed.
func (b *Backend) Put(s *wire.Store, done func(dup bool, err error)) {
	err := b.checkWrite(s)
	if err == nil {
		err = b.accept(s, b.compliance.watch(&s.Record, done))
	}
	if err != nil {
		done(false, err)
	}
}

// checkWrite returns an error if a write must be refused regardless of its object's state.
func (b *Backend) checkWrite(s *wire.Store) error {
	if err := b.health.WriteRefusal(); err != nil {
		return err
	}
	return checkShape(s)
}

// accept looks up the object and queues the record. The lookup runs on the caller's goroutine, so
// that lookups for many callers can run in parallel.
func (b *Backend) accept(s *wire.Store, done func(dup bool, err error)) error {
	if err := b.reader.Enter(); err != nil {
		return err
	}
	defer b.reader.Leave()
	it := commit.Item{Store: s, Done: done}
	ciphertext, err := b.encryptWrite(&it)
	if err != nil {
		return err
	}
	err = b.intake.Put(&it)
	if err != nil {
		ciphertext.Free()
	}
	return err
}

// checkShape validates the properties that the log and the index rely on, without reading the
// payload. It skips the check of the id, a hash of the name, if s.Checked is set.
func checkShape(s *wire.Store) error {
	r, placed := &s.Record, s.Checked
	switch {
	case !r.Op.Valid() || !r.Encryption.Valid() || int(r.Length) != len(r.Payload) || r.Version.Time < 0 || r.Version.Time >= foci.MaxTime || r.Version.IsZero():
		return foci.Errorf(foci.Invalid, "record %v of %v: malformed", r.Version, r.Name)
	case r.IsCompressed() && !r.HasValidLength():
		return foci.Errorf(foci.Invalid, "record %v of %v: a %v of %d bytes cannot be compressed to %d bytes", r.Version, r.Name, r.Op, r.Size, r.Compressed)
	case len(r.Payload) > foci.MaxPayload || len(r.Meta) > foci.MaxMetaLen:
		return foci.Errorf(foci.TooLarge, "record %v of %v: payload of %d and metadata of %d bytes, at most %d and %d are allowed",
			r.Version, r.Name, len(r.Payload), len(r.Meta), foci.MaxPayload, foci.MaxMetaLen)
	case !r.Shard.IsFull() && !(r.HasValidLength() && hasStorableForm(r)):
		return foci.Errorf(foci.Invalid, "record %v of %v: a %v of %d bytes cannot be stored as this shard or stub", r.Version, r.Name, r.Op, r.Size)
	case r.Op != record.OpChunk && !placed && r.ID != foci.ObjectID(r.Name):
		return foci.Errorf(foci.Invalid, "record %v of %v: the object id does not match the name", r.Version, r.Name)
	}
	return r.Name.Validate()
}

// hasStorableForm reports whether a record that is not a full copy may have its form.
func hasStorableForm(r *record.Record) bool {
	if r.Shard.Form.IsLossMarker() {
		return r.CanStoreLossMarker()
	}
	return r.IsCodable()
}

// Shed fails the queued records that no worker has taken, which releases their memory. None of those records has
// reached the log, so the caller is allowed to pass an error whose kind means "not applied". Records that a worker has
// taken stay pending, and so do layout seals. Shed does no I/O.
func (b *Backend) Shed(err error) { b.queue.Shed(err) }

// Adopt switches the backend to the layout of epoch e. The ownedSince function returns the epoch in which the owners of
// an id prefix last changed. From then on, a write whose epoch is lower than that result for its id fails with
// StaleLayout and [commit.Sealed]. When Adopt returns, the epoch is durable and every write admitted earlier is
// visible. A reader therefore sees every write that this backend will ever accept under an older layout.
//
// Adopting the current epoch writes no record, and adopting a lower epoch changes nothing.
// Between startup and the first call, the epoch in the log applies to all ids. Adopt may use
// the reserved disk space, so that ranges can move off a full disk.
//
// ownedSince must be fast, and its results must not change.
//
// Kinds of errors: ReadOnly, NotReady, Closed. After an error, the seal is in effect but not
// durable, and Adopt can be called again.
func (b *Backend) Adopt(e foci.Epoch, ownedSince func(prefix uint64) foci.Epoch) error {
	return b.seals.Adopt(e, ownedSince)
}

// Epoch returns the highest layout epoch that the backend has adopted.
func (b *Backend) Epoch() foci.Epoch { return b.reader.Visible().Epoch() }
