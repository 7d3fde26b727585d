package claims

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
)

// The errors by which a replica refuses a head. After TooLarge, the client copies the content instead.
var (
	ErrDead error = &foci.Error{
		Kind: foci.Gone, Msg: "the content's chunks were freed, because its upload was aborted or its source was deleted", Fix: "upload the object again",
	}
	ErrTooManyClaims error = &foci.Error{Kind: foci.TooLarge, Msg: "too many objects already share this content", Fix: "copy the content"}
	ErrSharingOff    error = &foci.Error{Kind: foci.TooLarge, Msg: "objects cannot share content until the upgrade is finalized", Fix: "copy the content"}
)

// Admission describes a head that is about to be stored.
type Admission struct {
	Object foci.ID
	// Shared and Repair are the fields of the [wire.Store] request.
	Shared, Repair bool
	// HeldSince, if not zero, claims the upload for a multipart upload that has no head yet. See
	// [Claim.HeldSince]. Shared must be set too, and Object must come from [Holder].
	HeldSince int64
	// Unproven reports that the upload is so old that its chunks may have been freed without a
	// reference record, before all nodes were upgraded. The machine then does not make the first claim.
	Unproven bool
}

// NewAdmit returns a machine that makes sure that an object has an active claim on an upload. It
// writes nothing if the claim exists, or if the record is missing and the head is not shared.
//
// The result is false only if Admission.Unproven is set and no head has made a claim. The machine fails
// with [ErrDead], [ErrTooManyClaims] or the errors of a read and a compare-and-set.
func NewAdmit(cfg quorum.Config, u Upload, a Admission) *Machine[bool] {
	m := newMachine[bool](cfg, u)
	admitted := func(time.Duration) quorum.Out { return m.finish(true) }
	m.start = func(now time.Duration) quorum.Out {
		return m.read(now, func(now time.Duration, s *snapshot) quorum.Out {
			if a.Unproven && s.hasOnlyOrigin() || s.stored.Missing() && !a.Shared {
				return m.finish(!a.Unproven)
			}
			switch changed, err := s.activate(&a); {
			case err != nil:
				return m.Fail(err)
			case !changed:
				return admitted(now)
			}
			return m.write(now, s, admitted, m.start)
		})
	}
	return m
}

// activate gives the object an active claim, and reports whether the record changed.
func (r *Record) activate(a *Admission) (changed bool, err error) {
	active := Claim{Object: a.Object, HeldSince: a.HeldSince}
	i, found := r.find(a.Object)
	switch {
	case r.IsDead() && !mutant.On(mutant.DeadClaimed):
		return false, ErrDead
	case found && mutant.On(mutant.ClosingAdmits):
		return false, nil
	case found:
		active.HeldSince = max(active.HeldSince, r.Claims[i].HeldSince) // An older gateway holds parts under the object's ID.
		changed, r.Claims[i] = r.Claims[i] != active, active
		return changed, nil
	case len(r.Claims) >= maxStored, len(r.Claims) >= MaxClaims && a.Shared && !a.Repair:
		return false, ErrTooManyClaims
	}
	r.Claims = slices.Insert(r.Claims, i, active)
	return true, nil
}
