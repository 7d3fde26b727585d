package versionset

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// A client that deletes an object's oldest version proposes a floor. Another client may have inserted a lower ID since
// the first client read the version set. A replica that has such an inserted version therefore rejects the floor, and
// erases only the ID that the proposal names. Once any replica has stored a floor, the floor is a fact, and repairs
// copy it without this check.

// ProposedFloor returns the floor that a request proposes, or zero. The record must be valid.
func ProposedFloor(s *wire.Store) foci.Version {
	if s.Record.Op != record.OpErase || s.Repair || s.Inherited {
		return foci.Version{}
	}
	if e, _ := record.ErasureOf(s.Record.Meta); e.AndOlder {
		return e.ID
	}
	return foci.Version{}
}

// Blocks reports whether a version keeps a replica from storing a proposed floor. The argument named "at" is the record
// that holds the version, or zero if the version is erased. A version below the floor blocks the floor if the version's
// record is newer than its ID, because such a version may have been inserted. A version that is still in the record
// that first wrote it does not block the floor, because the replica has merely missed the version's erasure.
func Blocks(id, at, floor foci.Version) bool {
	return !id.IsZero() && id.Less(floor) && id.Less(at) && !mutant.On(mutant.FloorUnchecked)
}

// Limit returns the record that a replica with this set stores for a request.
func (s *Set) Limit(m *wire.Store) record.Record {
	floor, blocked := ProposedFloor(m), false
	if i, found := s.find(s.base); found && s.log[i].Op.HoldsVersion() {
		h, _ := record.VersionHeaderOf(s.log[i].Meta) // the record is valid
		blocked = Blocks(h.ID, s.base, floor)
	}
	for id, row := range s.rows {
		blocked = blocked || Blocks(id, row.At, floor)
	}
	if !blocked || !s.floor.Less(floor) {
		return m.Record
	}
	return record.Erasure{ID: floor}.Record(m.Record.ID, m.Record.Name)
}
