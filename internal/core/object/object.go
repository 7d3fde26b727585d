// Package object defines how one replica's state for an object ([record.ReplicaState]) changes with
// each transaction, and which records a replica accepts. To store a record, the caller does the
// following, in order:
//
//  1. Call [Admit] to validate the record's timestamp. If the timestamp is ahead of the clock,
//     an [Inquiry] can look for evidence on the other owners.
//  2. If the log already has the version, call [SameContent] and store nothing.
//  3. Call [AdmitGuess] and [Apply], and store the record together with the new state.
//
// [History] and [AsOf] interpret the merged log of a quorum. Add its transactions oldest first,
// then call [History.Plan] or [AsOf.Result].
//
// The package does no I/O and has no goroutines or locks. [Log] keeps transactions in memory,
// for the simulator and as the model that stores are tested against.
package object

import (
	"iter"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/version"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Admit checks whether a replica may store the record in s. The record's timestamp must be
// plausible, and above the garbage collection watermark of its range. newest is the object's
// newest version in the replica's log, and now is the replica's clock. The caller must keep
// newest and watermark unchanged until the record is in the log.
//
// A timestamp ahead of the clock needs evidence (see [version.Accept]). The newest and watermark
// arguments count as evidence, and so does the request's Evidence field. The request's Seen field
// does not count.
//
// A repair may be at or below the watermark, because the watermark covers a whole range and the replica may have missed
// this object. The sender of such a repair must have seen the replica's current watermark. If the watermark has risen
// since the sender saw it, more objects have been destroyed, and the repair could bring a destroyed object back.
//
// Chunks have no order and no tombstones, so the watermark does not apply to them. Their
// timestamps are checked like any other.
func Admit(s *wire.Store, newest foci.Version, watermark record.Watermark, now int64) error {
	v := s.Record.Version
	chunk := s.Record.Op == record.OpChunk
	if !chunk && !watermark.Version.Less(v) && (!s.Repair || s.Watermark != watermark) {
		return foci.Errorf(foci.BelowWatermark, "version %v is not newer than the watermark %v; in its token range, removed objects up to that watermark have been destroyed", v, watermark.Version)
	}
	e := s.Evidence
	e.Held = max(e.Held, newest.Time, watermark.Version.Time)
	switch {
	case mutant.On(mutant.SeenBelieved):
		e.Held = max(e.Held, s.Seen)
	case s.Repair && mutant.On(mutant.RepairUnchecked), chunk && mutant.On(mutant.ChunkTimeUnchecked):
		return nil
	}
	return version.Accept(v.Time, e, now)
}

// Apply checks e with [Fits] and then returns the result of [Applied]. e must not be in the log
// yet.
func Apply(v record.ReplicaState, e *record.Entry, newer iter.Seq[record.Entry]) (record.ReplicaState, error) {
	if err := Fits(&v, e); err != nil {
		return v, err
	}
	return Applied(v, e, newer), nil
}

// Fits fails with TooLarge if e would exceed the number of appends that a replica can hold.
// Writers stop well before this limit: see [record.MaxCount].
func Fits(v *record.ReplicaState, e *record.Entry) error {
	content := !e.Version.Less(v.Base) && !e.Op.IsBase() && !e.Op.IsAnnotation()
	if content && v.Count-baseCount(v) >= record.MaxCount-1 { // leave room for a base that may arrive later
		return foci.Errorf(foci.TooLarge, "the object has %d transactions since its last put: replace it with a put", v.Count)
	}
	return nil
}

// Applied returns the replica state after adding the new entry e. The iterator named "newer" yields the object's
// entries that are newer than e, in any order. The iterator is used only when e becomes the base below newer appends.
func Applied(v record.ReplicaState, e *record.Entry, newer iter.Seq[record.Entry]) record.ReplicaState {
	switch {
	case e.Version.Less(v.Base):
		// The entry is older than the base, so it is history and does not change the content.
	case e.Op.IsBase():
		v = rebase(v, e, newer)
	default:
		v.Include(e)
	}
	if v.Newest.Less(e.Version) {
		v.Newest = e.Version
	}
	return v
}

// baseCount returns 1 if v.Count includes a base, and 0 otherwise.
func baseCount(v *record.ReplicaState) uint32 {
	if v.BaseOp != 0 {
		return 1
	}
	return 0
}

func rebase(v record.ReplicaState, e *record.Entry, newer iter.Seq[record.Entry]) record.ReplicaState {
	n := record.ReplicaState{Base: e.Version, BaseOp: e.Op, Newest: v.Newest, Watermark: v.Watermark}
	n.Include(e)
	if v.Newest.Less(e.Version) {
		return n
	}
	return including(n, newer)
}

// including is a separate function from rebase, so that the common case of rebase does not allocate.
func including(v record.ReplicaState, newer iter.Seq[record.Entry]) record.ReplicaState {
	for e := range newer {
		v.Include(&e)
	}
	return v
}
