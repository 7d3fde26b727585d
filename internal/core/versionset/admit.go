package versionset

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Admit checks a record that is not in the replica's log yet, given the object's state and the
// versioning state of its bucket.
//
// The result named "exempt" reports that the record only adds to the history below a versioned base. Such a record
// cannot change the current version, so fences and promises do not apply, and [AdmitLate] applies the watermark.
func Admit(s *wire.Store, state *record.ReplicaState, bucket record.Versioning) (exempt bool, err error) {
	r := &s.Record
	history := state.BaseOp.IsVersioned() && r.Version.Less(state.Base)
	held := s.Repair && s.Held
	switch {
	case r.Op == record.OpChunk:
		return false, nil
	case r.Op.IsFact():
		return history, nil
	case !r.Op.IsVersioned():
		return false, admitUnversioned(s, state, bucket)
	case held || s.Inherited:
		return history, nil
	}
	h, err := record.VersionHeaderOf(r.Meta)
	switch {
	case err != nil:
		return false, err
	case h.Imported && !history:
		return false, foci.Errorf(foci.PreconditionFailed, "version %v is noncurrent, but this replica has no newer version of the object", h.ID)
	case r.Version.Less(state.Base) && !state.BaseOp.IsVersioned():
		return false, foci.Errorf(foci.Outbid, "version %v is older than %v", r.Version, state.Base)
	}
	return h.Imported, nil
}

// admitUnversioned refuses a record that would replace a version without keeping it. The sender
// then continues with a compare-and-set, which stores a versioned record.
//
// In a versioned bucket the rule covers repairs too, unless every quorum has already seen the
// record. An unversioned record that the first versioned change did not see can therefore never
// take effect, and readers may ignore it.
func admitUnversioned(s *wire.Store, state *record.ReplicaState, bucket record.Versioning) error {
	r := &s.Record
	above := state.BaseOp.IsVersioned() && state.Base.Less(r.Version)
	unseen := bucket != record.VersioningOff && !(s.Repair && s.Held) && !mutant.On(mutant.UnversionedAccepted)
	if s.Inherited || !above && !unseen {
		return nil
	}
	return foci.Errorf(foci.Outbid, "version %v would replace a version of the object without keeping it", r.Version)
}
