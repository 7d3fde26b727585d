package versionset

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// An erasure that no floor covers is destroyed like a tombstone. The collector does the following, in order:
//
//  1. Check that every group has the erasure, and has no record that [Mentions] the erased ID.
//  2. Read the object from all groups. Every replica then has a base above all records of the version and above its successors.
//  3. Let each replica raise its watermark to the ID, repeat the check of step 1, and destroy the erasure.
//
// After step 2, promises refuse a delayed change. Only a late record below the base can still bring the version back,
// and [AdmitLate] refuses such a record.

// Mentions returns the version IDs that a record refers to. Their erasures must be kept while the record exists. Some
// results may be zero. The metadata may be cut off as by [record.Standing].
//
// A header implies facts, which every replica that receives the record stores again. If the predecessor's erasure were
// gone, the implied Keep fact would bring that deleted version back.
func Mentions(r *record.Record) ([]foci.Version, error) {
	switch {
	case r.Op == record.OpKeep:
		k, err := record.KeepOf(r.Meta)
		return []foci.Version{k.ID}, err
	case !r.Op.IsVersioned():
		return nil, nil
	}
	h, err := record.VersionHeaderOf(r.Meta)
	if mutant.On(mutant.MentionedDestroyed) {
		return []foci.Version{h.ID}, err
	}
	return []foci.Version{h.ID, h.PrevID, h.NullID, h.Erased.ID, h.Replaces.ID}, err
}

// Known gives [AdmitLate] access to the object's log, including the records that are not durable yet.
type Known interface {
	// Row returns the row of a version ID. The row is erased if the floor covers the ID.
	Row(id foci.Version) Row
	// Has reports whether the log has the record with version v.
	Has(v foci.Version) bool
}

// AdmitLate checks a valid record that [Admit] has reported as exempt. If the record concerns an ID at or below the watermark,
// the erasure of that ID may have been destroyed. AdmitLate fails with BelowWatermark if the record could then bring the version back.
//
// The result is false if the version is erased. The caller must then acknowledge the record without storing it, because the
// erasure may be about to be destroyed.
func AdmitLate(s *wire.Store, w record.Watermark, log Known) (store bool, err error) {
	id, oldest, basis := subjectOf(&s.Record)
	if s.Inherited || oldest.IsZero() || w.Version.Less(oldest) {
		return true, nil
	}
	row, isLate := log.Row(id), false
	switch {
	case row.Erased && !id.IsZero() && !w.Version.Less(id):
		return false, nil
	case s.Repair: // As for other records, an equal watermark proves that nothing was destroyed since the sender's read.
		isLate = s.Watermark != w && !mutant.On(mutant.LateHistoryAccepted)
	case s.Record.Op == record.OpKeep && mutant.On(mutant.LateKeepAccepted):
	case s.Record.Op != record.OpKeep && mutant.On(mutant.LateTagAccepted):
	case !basis.IsZero():
		isLate = row.At.IsZero() && !log.Has(basis)
	}
	if isLate {
		return false, foci.Errorf(foci.BelowWatermark, "version %v is not newer than the watermark %v, and may have been deleted", oldest, w.Version)
	}
	return true, nil
}

// subjectOf returns the version ID that a record is about, and the oldest ID that the record could bring back or erase. Both are
// zero for a floor. The basis, if not zero, is another record of the version that must exist. A new insertion has no basis.
func subjectOf(r *record.Record) (id, oldest, basis foci.Version) {
	switch r.Op { // The record is valid.
	case record.OpKeep:
		k, _ := record.KeepOf(r.Meta)
		return k.ID, k.ID, k.At
	case record.OpErase:
		if e, _ := record.ErasureOf(r.Meta); !e.AndOlder {
			id = e.ID
		}
		return id, id, basis
	}
	h, _ := record.VersionHeaderOf(r.Meta)
	oldest = h.ID
	if oldest.IsZero() || !h.PrevID.IsZero() && h.PrevID.Less(oldest) {
		oldest = h.PrevID
	}
	if l, _ := record.LineageOf(r.Meta); h.Imported {
		basis = l.Blind // A change of the metadata names the version's previous record.
	}
	return h.ID, oldest, basis
}
