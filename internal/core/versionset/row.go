package versionset

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Row summarizes a log's facts about one version ID above the floor. The zero value means that
// there is no fact about the ID.
type Row struct {
	At     foci.Version // the record that holds the version; zero if Erased
	Erased bool
}

// Keep applies a Keep fact, and reports whether the row changed.
func (r *Row) Keep(at foci.Version) bool {
	if r.Erased || !r.At.Less(at) {
		return false
	}
	r.At = at
	return true
}

// Erase applies an Erasure of this one version, and reports whether the row changed.
func (r *Row) Erase() bool {
	changed := !r.Erased
	*r = Row{Erased: true}
	return changed
}

// Sum returns the row's contribution to the digest of the version set. The argument named "present" reports whether the
// replica has the record that the At field names. A missing record thus changes the digest too.
func (r *Row) Sum(id foci.Version, present bool) record.Hash {
	if *r == (Row{}) {
		return record.Hash{}
	}
	e := record.Entry{Version: id, Op: record.OpErase, Hash: r.At.Bytes()}
	switch {
	case present && !r.Erased:
		e.Op = record.OpVersion
	case !r.Erased:
		e.Op = record.OpKeep
	}
	return e.Sum()
}

// FloorSum returns the floor's contribution to the digest of the version set.
func FloorSum(floor foci.Version) record.Hash {
	if floor.IsZero() {
		return record.Hash{}
	}
	return (&record.Entry{Version: floor, Op: record.OpEmpty}).Sum()
}

// Need says whether a replica must keep a record.
type Need uint8

// The results of [Classify].
const (
	// Needed is the current version, a noncurrent version or a fact that applies.
	Needed Need = iota
	// Undecided is a record that may hold a version whose Keep fact this replica has missed. It must be kept.
	Undecided
	// Superseded is a record that lost to another ballot, or whose version was stored again. A reader
	// may still be using it, so it is dropped like history, after the history age.
	Superseded
	// Dead is an erased version, or a fact that is implied by another fact. Such a record may be dropped at once.
	Dead
)

// View gives [Classify] access to the rest of the object's log.
type View interface {
	// Base returns the version of the object's base.
	Base() foci.Version
	// Floor returns the ID up to which all versions are erased.
	Floor() foci.Version
	// Row returns the row of a version ID above the floor.
	Row(id foci.Version) (Row, error)
	// Next returns the oldest versioned record above v that is not imported, or nil. Its metadata
	// may be cut off as by [record.Standing], and it needs no payload.
	Next(v foci.Version) (*record.Record, error)
}

// Classify decides whether a versioned record or a fact is still needed. The record's metadata may
// be cut off as by [record.Standing].
func Classify(r *record.Record, log View) (Need, error) {
	switch {
	case !r.Version.Less(log.Base()):
		return Needed, nil
	case r.Op == record.OpErase:
		return classifyErasure(r, log)
	case r.Op == record.OpKeep:
		k, err := record.KeepOf(r.Meta)
		if err != nil {
			return Needed, err
		}
		row, err := rowOf(k.ID, log)
		if err != nil || row.At == k.At {
			return Needed, err
		}
		return Dead, nil
	case !r.Op.HoldsVersion():
		return Superseded, nil
	}
	return classifyVersion(r, log)
}

// rowOf returns the row of an ID, taking the floor into account.
func rowOf(id foci.Version, log View) (Row, error) {
	if !log.Floor().Less(id) {
		return Row{Erased: true}, nil
	}
	return log.Row(id)
}

// classifyErasure keeps an erasure until the floor covers it. A replica that missed the erasure
// could otherwise bring the version back, however late it returns. Only all groups together may destroy an erasure; see late.go.
func classifyErasure(r *record.Record, log View) (Need, error) {
	e, err := record.ErasureOf(r.Meta)
	switch floor := log.Floor(); {
	case err != nil:
		return Needed, err
	case mutant.On(mutant.ErasurePurged), e.ID.Less(floor), e.ID == floor && !e.AndOlder:
		return Dead, nil
	}
	return Needed, nil
}

func classifyVersion(r *record.Record, log View) (Need, error) {
	h, err := record.VersionHeaderOf(r.Meta)
	if err != nil {
		return Needed, err
	}
	row, err := rowOf(h.ID, log)
	switch {
	case err != nil || row.At == r.Version:
		return Needed, err
	case row.Erased:
		return Dead, nil
	case r.Version.Less(row.At), mutant.On(mutant.UndecidedDropped):
		return Superseded, nil
	case h.Imported, r.IsHeaderless():
		return Undecided, nil
	}
	next, err := log.Next(r.Version)
	if err != nil || next == nil {
		return Undecided, err
	}
	return classifyByNext(r, next)
}

// classifyByNext detects a record that lost to another ballot. The proposer of the next record saw every older record
// that a quorum had stored. The next record's lineage lists those records, and the proposer either built on the newest
// of them or confirmed that record. Any other record is not on a quorum, and never will be.
func classifyByNext(r, next *record.Record) (Need, error) {
	l, err := record.LineageOf(next.Meta)
	switch {
	case err != nil || slices.Contains(l.Done, r.Version):
		return Undecided, err
	case l.Since.Less(r.Version):
		return Superseded, nil
	}
	h, err := record.VersionHeaderOf(next.Meta)
	if err != nil || !h.Prev.Less(r.Version) {
		return Undecided, err
	}
	own, err := record.RevisionOf(r.Version, r.Meta)
	if err != nil {
		return Undecided, err
	}
	if confirmed, err := record.RevisionOf(next.Version, next.Meta); err != nil || confirmed == own {
		return Undecided, err
	}
	return Superseded, nil
}

// ClassifyLocked is [Classify] for a bucket with object lock. In such a bucket, a client may have forged the lineage of
// the next record. A record that stores a version again is therefore kept until a later record of that version replaces
// it, because another replica may already have a Keep fact that names the record.
func ClassifyLocked(r *record.Record, log View) (Need, error) {
	need, err := Classify(r, log)
	if err != nil || need != Superseded || r.Op != record.OpVersion {
		return need, err
	}
	h, err := record.VersionHeaderOf(r.Meta)
	if err != nil || h.ID == r.Version {
		return need, err
	}
	row, err := rowOf(h.ID, log)
	if err != nil || !r.Version.Less(row.At) {
		return Undecided, err
	}
	return Superseded, nil
}
