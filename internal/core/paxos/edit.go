package paxos

import (
	"encoding/json"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Edit describes a change's effect on the versions of a versioned object. The zero value is an
// ordinary put, remove or append.
type Edit struct {
	Kind EditKind
	// ID, Written and Null identify the version that Reinstate or Insert makes current. For Clear, ID is the current version.
	ID, Written foci.Version
	Null        bool
	// NullID, if not zero, makes Describe record that the object has this null version.
	NullID foci.Version
	// Older makes Describe record that the object may have other versions.
	Older bool
	// Erase, if not zero, makes Describe erase this noncurrent version, but only if the change takes effect. The record
	// keeps the object's revision, so that the conditions of other writers still hold. The metadata must therefore stay the
	// same.
	Erase foci.Version
	// Erases applies to Clear in a bucket with object lock. It reports that the version in the ID field has no erasure
	// yet. The change then fails with PreconditionFailed unless that version is the object's last.
	Erases bool
	// Reserves makes a Write stop before it sends its record. The Reserved field continues such a change; see
	// reserve.go.
	Reserves bool
	Reserved *Reservation
	// Above is a version that the change's ballot must exceed.
	Above foci.Version
	// Anchor is the key of the object that has the version in the Above field, if that is another object; see
	// [wire.Prepare.Anchor].
	Anchor string
}

// deletes returns the ID of the version whose deletion begins with the edit, or zero.
func (e *Edit) deletes() foci.Version {
	if e.Erases {
		return e.ID
	}
	return e.Erase
}

// EditKind is the kind of an [Edit]. Every kind except Write and Convert needs a condition that
// identifies the current version.
type EditKind uint8

// The kinds of edits.
const (
	// Write applies Change.Record. A put or remove adds a version, and an append changes the
	// current version.
	Write EditKind = iota
	// Extend replaces the content of the current version with Change.Record, a put. Callers use it for an append if the
	// content is too large for one record.
	Extend
	// Describe replaces the metadata of the current version with that of Change.Record, a put
	// without content.
	Describe
	// Reinstate makes an existing version current. Change.Record is a put with that version's content
	// and metadata, or a remove if the version is a delete marker.
	Reinstate
	// Clear records that all versions are erased. Change.Record is a remove. If the condition identifies unversioned
	// content, Clear deletes that content for good, and needs no copy of it. For versioned content, a quorum must
	// already have the erasure of the current version, because the tombstone records that erasure even if the change
	// fails. If [Edit.Erases] is set, the erasure need not exist beforehand, but the caller must store it after such a
	// failure.
	Clear
	// Convert turns unversioned content into a version, and changes nothing else. If Change.Record
	// is a put, it must hold a copy of the content that the condition identifies; see
	// [Proposer.NeedsCopy].
	Convert
	// Insert is like Reinstate, but the object does not have the version yet, or has it with older content.
	Insert
)

// avoidsFloor reports whether versions with lower IDs may still be added to the object.
func (p *Proposer) avoidsFloor() bool { return p.migrating || p.cfg.NoFloor }

// successor returns the operation and header of the record that applies the change.
func (p *Proposer) successor() (record.Op, record.VersionHeader) {
	c, prev, u := &p.change, &p.union.header, p.union
	h := record.VersionHeader{PrevID: prev.ID, Erased: prev.Replaces, NullID: prev.NullID, Older: prev.Older || p.migrating || c.Edit.Older}
	if u.replicaState.BaseOp.IsVersioned() {
		h.Prev = u.replicaState.Base
	}
	if floor := p.formerVersions(); !floor.IsZero() && h.Erased.ID.IsZero() {
		h.Erased = record.Erasure{ID: floor, AndOlder: true}
	}
	op := record.OpVersion
	if c.Record.Op == record.OpRemove {
		op = record.OpMarker
	}
	switch e := &c.Edit; {
	case e.Kind == Clear:
		if h.Older = p.avoidsFloor(); !h.Older && !p.cfg.Plan.Locked && !h.Prev.IsZero() {
			h.NullID, h.Erased = foci.Version{}, record.Erasure{ID: h.Prev, AndOlder: true}
		} else if !prev.ID.IsZero() {
			// A repair may copy the tombstone to a replica that has already destroyed both the tombstone and the
			// object's erasures. If the header did not repeat the erasure, the header would imply a Keep fact on that
			// replica, and the deleted version would be listed again.
			h.Erased = record.Erasure{ID: prev.ID}
		}
		op = record.OpEmpty
	case e.Kind == Insert:
		h.Older = h.Older || !prev.ID.IsZero() && prev.ID != e.ID
		// Repeat the tombstone's erasure, because replicas may have destroyed it together with the tombstone. Do not
		// repeat an erasure that names only the last version, because readers would mistake that deletion for a side
		// effect of the insertion.
		if prev.ID.IsZero() && h.Erased.ID.IsZero() && prev.Erased != (record.Erasure{ID: prev.PrevID}) {
			h.Erased = prev.Erased
		}
		fallthrough
	case e.Kind == Reinstate:
		h.ID, h.Written, h.Null = e.ID, e.Written, e.Null
		if e.Null {
			h.NullID = e.ID
		}
	case e.Kind == Describe:
		h.ID, h.Written, h.Null, op = prev.ID, prev.Written, prev.Null, u.replicaState.BaseOp
		h.Replaces.ID = e.Erase
		if !e.NullID.IsZero() {
			h.NullID = e.NullID
		}
	case !p.cfg.Plan.Locked && (e.Kind == Extend || c.Record.Op == record.OpAppend && u.replicaState.Exists()):
		h.ID, h.Written, h.Null = prev.ID, p.ballot, prev.Null
	default:
		return p.newVersion(op, h)
	}
	return op, h
}

// formerVersions applies to an object whose versions have all been deleted. It returns an upper bound on their IDs, or
// zero if the object never had a version. Replicas destroy the erasures of such an object with its tombstone, so the
// next record must repeat the erasures. Otherwise a delayed Keep fact would bring a version back.
func (p *Proposer) formerVersions() foci.Version {
	switch u := p.union; {
	case p.avoidsFloor(), p.cfg.Plan.Locked, u.header.Older, !u.header.ID.IsZero(), mutant.On(mutant.FloorForgotten):
		return foci.Version{}
	case u.replicaState.BaseOp.IsVersioned():
		return u.replicaState.Base
	default:
		return u.watermark
	}
}

// newVersion completes the header of a put or remove that adds a version.
func (p *Proposer) newVersion(op record.Op, h record.VersionHeader) (record.Op, record.VersionHeader) {
	h.ID, h.Written = p.ballot, p.ballot
	if p.versioning == record.VersioningEnabled {
		h.Older = h.Older || !h.PrevID.IsZero()
		return op, h
	}
	if p.versioning == record.VersioningOff && !p.migrating {
		h.Older = false // The flag is left over from a removed bucket of the same name. That bucket had object lock, which sets the flag in every header.
	}
	h.Older = h.Older || !h.PrevID.IsZero() && h.PrevID != h.NullID
	if !h.NullID.IsZero() {
		h.Replaces = record.Erasure{ID: h.NullID, AndOlder: !h.Older}
	}
	h.Null, h.NullID = true, p.ballot
	if op == record.OpMarker && p.versioning == record.VersioningOff && !h.Older {
		// The bucket was versioned before it was removed and created again. It has no delete markers.
		return record.OpEmpty, record.VersionHeader{Prev: h.Prev, PrevID: h.PrevID, Erased: h.Erased, Replaces: h.Replaces}
	}
	return op, h
}

// confirmation returns the operation and header of a record that stores the current content again.
// Unversioned content becomes the null version. meta is the content's metadata.
func (p *Proposer) confirmation(meta []byte) (record.Op, record.VersionHeader) {
	u := p.union
	switch {
	case u.replicaState.BaseOp.IsVersioned():
		return u.replicaState.BaseOp, u.header
	case !u.replicaState.Exists():
		floor := p.formerVersions()
		return record.OpEmpty, record.VersionHeader{Older: p.migrating, Erased: record.Erasure{ID: floor, AndOlder: !floor.IsZero()}}
	}
	newest := u.state().Newest
	written := newest
	if u.replicaState.HasAppends() {
		written = u.replicaState.Written()
	}
	if id := gatewayID(meta); p.migrating && !id.IsZero() && id.Less(p.ballot) {
		return record.OpVersion, record.VersionHeader{ID: id, Written: written, Older: true}
	}
	return record.OpVersion, record.VersionHeader{ID: newest, Written: written, Null: true, NullID: newest, Older: p.migrating}
}

// gatewayID returns the version ID that the S3 gateway of release 0.3.0 stored in an object's
// metadata, or zero.
func gatewayID(meta []byte) foci.Version {
	var fields struct {
		Version string `json:"version"`
	}
	if json.Unmarshal(meta, &fields) != nil {
		return foci.Version{}
	}
	id, _ := foci.ParseVersion(fields.Version) // zero if the field is missing or malformed
	return id
}
