package claims

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/casrecord"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// A replica refuses a manifest record with one of these errors. After TooLarge, the client copies the content instead.
var (
	ErrDead error = &foci.Error{
		Kind: foci.Gone, Msg: "the content's chunks were freed, because its upload was aborted or its source was deleted", Fix: "upload the object again",
	}
	ErrTooManyClaims error = &foci.Error{Kind: foci.TooLarge, Msg: "too many objects already share this content", Fix: "copy the content"}
)

// Admission describes a manifest record that is about to be stored.
type Admission struct {
	Object foci.ID
	// Shared and Repair are the fields of the [wire.Store] request.
	Shared, Repair bool
	// HeldSince, if not zero, claims the upload for a multipart upload that has no manifest record yet. See
	// [Claim.HeldSince]. Shared must be set too, and Object must come from [Holder].
	HeldSince int64
	// Chunks is the version of the upload's chunks, which is the time at which the upload began.
	Chunks foci.Version
	// Age is the time within which an upload must be completed. The upload is behind the fence (see the package
	// comment) if the replicas of its reference record have seen a version that is at least Age newer than Chunks. Use
	// zero if some object must already reference the upload. A negative Age means no fence.
	Age time.Duration
	// Unproven reports that the upload is so old that its chunks may have been freed without a reference record. The
	// upload then counts as being behind the fence.
	Unproven bool
	// Used reports that the object's content or one of its versions already references the upload. No further proof
	// that the chunks exist is then needed.
	Used bool
}

// isBehindFence reports whether the chunks may have been freed even though no reference record says so. Either a dead
// record may have been removed, or the chunks may have been freed without a record.
func (a *Admission) isBehindFence(s *casrecord.Stored) bool {
	return a.Unproven || a.Age >= 0 && s.Seen.Time-a.Chunks.Time >= int64(a.Age) && !mutant.On(mutant.FenceIgnored)
}

// admission is the state of [NewAdmit].
type admission struct {
	*Machine[bool]
	Admission
	asked, referenced bool  // referenced is the origin's response. It is valid once the asked field is set.
	askErr            error // askErr is the reason why the origin has not responded.
}

// NewAdmit returns a machine that makes sure that an object has an active claim on an upload. It writes nothing if the
// claim exists. It also writes nothing for an unshared manifest record whose upload has no reference record. It takes
// these steps:
//
//  1. Read the reference record. Succeed if that record has provably never existed and the manifest record is not
//     shared.
//  2. If the upload is behind the fence, ask whether the origin references the upload. Skip this step if a manifest
//     record has already made a claim.
//  3. Make the claim.
//  4. Check that the first chunk has content. A dead reference record may have been removed since step 2, in which case
//     step 3 has created a new record for freed chunks.
//
// The result is false if step 2 or 4 finds no proof that the chunks exist. The machine fails with [ErrDead],
// [ErrTooManyClaims] or the errors of a read and a compare-and-set.
func NewAdmit(cfg quorum.Config, u Upload, a Admission) *Machine[bool] {
	m := &admission{Machine: newMachine[bool](cfg, u), Admission: a}
	m.start = func(now time.Duration) quorum.Out { return m.read(now, m.decide) }
	return m.Machine
}

func (m *admission) decide(now time.Duration, s *snapshot) quorum.Out {
	needsProof := s.hasOnlyOrigin() && !m.Used && !m.referenced && m.isBehindFence(&s.stored)
	isImplied := s.stored.Missing() && !m.Shared
	switch {
	case needsProof && !m.asked:
		return m.askOrigin(now)
	case needsProof && m.askErr != nil:
		return m.Fail(m.askErr)
	case needsProof:
		return m.finish(false)
	case isImplied && s.stored.Seen.Less(m.Chunks): // Removing a reference record leaves a tombstone or a watermark that is newer than the chunks.
		return m.finish(true)
	case isImplied:
		return m.checkFirstChunk(now)
	}
	switch changed, err := s.activate(&m.Admission); {
	case err != nil:
		return m.Fail(err)
	case !changed:
		return m.checkFirstChunk(now)
	}
	return m.write(now, s, m.checkFirstChunk, m.start)
}

// askOrigin asks whether the origin references the upload. It then restarts the admission, because a copy of the object
// may have claimed the upload meanwhile.
func (m *admission) askOrigin(now time.Duration) quorum.Out {
	m.asked = true
	ask := func(now time.Duration, origin foci.ID) quorum.Out {
		p := m.newPoll(origin)
		return m.Begin(now, p, func(now time.Duration) quorum.Out {
			m.referenced = p.referenced
			if origin != m.Object { // Ignore an error if the object is the origin, because its replicas refuse this request while the manifest record is in flight.
				m.askErr = p.err
			}
			return m.start(now)
		})
	}
	if !m.Shared {
		return ask(now, m.Object)
	}
	y := quorum.NewAny(m.Config, wire.Fetch{ID: m.upload.firstChunk(), Limit: 1})
	return m.Begin(now, y, func(now time.Duration) quorum.Out {
		switch reply, _, err := y.Result(); {
		case err == nil:
			return ask(now, foci.ObjectID(reply.Name))
		case foci.KindOf(err) == foci.NotFound:
			return m.finish(false)
		default:
			return m.Fail(err)
		}
	})
}

// checkFirstChunk ends the admission.
func (m *admission) checkFirstChunk(now time.Duration) quorum.Out {
	if m.Used || mutant.On(mutant.ChunkUnchecked) {
		return m.finish(true)
	}
	p := quorum.NewPresence(m.Config, m.upload.firstChunk(), m.Chunks)
	return m.Begin(now, p, func(time.Duration) quorum.Out {
		err := p.Result()
		if err != nil && foci.KindOf(err) != foci.Gone {
			return m.Fail(err)
		}
		return m.finish(err == nil)
	})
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
		active.HeldSince = max(active.HeldSince, r.Claims[i].HeldSince) // Gateways of earlier releases held parts under the object's ID.
		changed, r.Claims[i] = r.Claims[i] != active, active
		return changed, nil
	case len(r.Claims) >= maxStored, len(r.Claims) >= MaxClaims && a.Shared && !a.Repair:
		return false, ErrTooManyClaims
	}
	r.Claims = slices.Insert(r.Claims, i, active)
	return true, nil
}
