package index

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
)

// OnlyTombstone reports whether the index has only a destroyable tombstone for an object. A
// tombstone with fencing tokens is never destroyed. The log may still hold other records of the
// object; compaction and replaced forms leave originals behind.
//
// If all versions of the object have been erased, the index may also hold the erasures that still apply. Any other fact
// must be dropped before the object is destroyed. Otherwise an index rebuild could bring that fact back without the
// erasure that covers it.
func OnlyTombstone(s *Summary) bool {
	if set := &s.Versions; s.ReplicaState.BaseOp == record.OpEmpty {
		erasures := set.Erased
		if !set.Floor.IsZero() {
			erasures++
		}
		return s.Sole && set.Kept == 0 && s.Total == 1+erasures
	}
	return s.Total == 1 && s.ReplicaState.BaseOp.IsTombstone() && !s.ReplicaState.BaseOp.IsFenced()
}

// OnlyEmptied reports whether the index has only the empty record that frees a chunk.
func OnlyEmptied(s *Summary) bool {
	return s.Total == 1 && s.ReplicaState.BaseOp == record.OpChunk && s.ReplicaState.Size == 0
}

// HasUnneeded reports whether an object has records besides its content, its versions and the facts that apply.
func HasUnneeded(s *Summary) bool {
	set := &s.Versions
	needed := max(1, uint64(s.ReplicaState.Count)) + set.Noncurrent + set.Kept + set.Erased
	if !set.Floor.IsZero() {
		needed++
	}
	return s.Total > needed
}

// HoldsVersion reports whether a record holds the version with ID v.
func HoldsVersion(at *Placed, v foci.Version) bool {
	return at.Entry.Op.HoldsVersion() && at.About == v
}

// IsDead reports whether a record is an erased version, or a fact that another fact implies. row is
// the row of the record's version ID. For a record below the base, the result matches
// [versionset.Dead], but IsDead does not need the record's metadata.
func IsDead(at *Placed, floor foci.Version, row versionset.Row) bool {
	switch v := at.Entry.Version; {
	case at.About.IsZero():
		return false
	case at.Entry.Op == record.OpErase:
		return !floor.Less(at.About) && v != FloorFact(floor)
	case !floor.Less(at.About) || row.Erased:
		return true
	case at.Entry.Op == record.OpKeep:
		return row.At.IsZero() || v != RowFact(at.About, row)
	}
	return false
}

// RowFact returns the version of the fact from which a row of the version set was derived.
func RowFact(v foci.Version, row versionset.Row) foci.Version {
	if row.Erased {
		return record.Erasure{ID: v}.Record(foci.ID{}, foci.Name{}).Version
	}
	return record.Keep{ID: v, At: row.At}.Record(foci.ID{}, foci.Name{}).Version
}

// FloorFact returns the version of the erasure that sets a floor.
func FloorFact(floor foci.Version) foci.Version {
	return record.Erasure{ID: floor, AndOlder: true}.Record(foci.ID{}, foci.Name{}).Version
}

// AboveAllVersions is higher than every valid version.
var AboveAllVersions = foci.Version{Time: foci.MaxTime}

// InVersionSet reports whether the version set, rather than the history limit, decides how long records
// with this operation are kept.
func InVersionSet(op record.Op) bool { return op.IsVersioned() || op.IsFact() }
