package claims

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
)

// Release describes the claim that a collector wants to remove.
type Release struct {
	Object foci.ID
	// Origin reports that Object is the object whose name is in the upload's chunks. It must be
	// exact: if it is set for another object, the chunks of a live object may be freed.
	Origin bool
	// HeldUntil is the latest [Claim.HeldSince] of a claim that may be removed.
	HeldUntil int64
}

// Outcome is the result of [NewRelease].
type Outcome uint8

// The outcomes of a release.
const (
	// Kept means that the object still has its claim.
	Kept Outcome = iota
	// Released means that the object has no claim, but other objects do.
	Released
	// Dead means that no object has a claim or will ever get one. The chunks may be freed.
	Dead
)

// NewRelease returns a machine that removes an object's claim on an upload. The claim stays if any replica still has a
// record of the object that references the upload. It takes these steps:
//
//  1. Mark the claim as closing, with a random number.
//  2. Ask the object's replicas in all groups.
//  3. If their bases differ, bring all replicas up to the newest base.
//  4. Remove the claim if it still has that number.
//
// The machine fails if any group does not respond. A claim that is left closing protects the
// upload like an active one.
func NewRelease(cfg quorum.Config, u Upload, r Release) *Machine[Outcome] {
	m := newMachine[Outcome](cfg, u)
	m.start = func(now time.Duration) quorum.Out {
		return m.read(now, func(now time.Duration, s *snapshot) quorum.Out {
			at := s.claimsOf(&r)
			if len(at) == 0 || slices.ContainsFunc(at, func(i int) bool { return s.Claims[i].HeldSince > r.HeldUntil }) {
				return m.finish(s.outcome(&r))
			}
			closed, changed := s.close(at, m.Config.Nonce)
			ask := func(now time.Duration) quorum.Out {
				return m.unreferenced(now, r.Object, func(now time.Duration, is bool) quorum.Out {
					if !is {
						return m.finish(Kept)
					}
					return remove(m, now, &r, closed)
				})
			}
			if !changed {
				return ask(now)
			}
			return m.write(now, s, ask, m.start)
		})
	}
	return m
}

// remove removes the claims that have not changed since they were closed.
func remove(m *Machine[Outcome], now time.Duration, r *Release, closed []Claim) quorum.Out {
	return m.read(now, func(now time.Duration, s *snapshot) quorum.Out {
		before := len(s.Claims)
		s.Claims = slices.DeleteFunc(s.Claims, func(c Claim) bool { return slices.Contains(closed, c) })
		done := func(time.Duration) quorum.Out { return m.finish(s.outcome(r)) }
		if len(s.Claims) == before {
			return done(now)
		}
		return m.write(now, s, done, func(now time.Duration) quorum.Out { return remove(m, now, r, closed) })
	})
}

// claimsOf returns the positions of an object's claims. The origin may have two claims: one under its own ID and one
// under the zero ID.
func (r *Record) claimsOf(of *Release) (at []int) {
	for i := range r.Claims {
		if id := r.Claims[i].Object; id == of.Object || of.Origin && id == (foci.ID{}) {
			at = append(at, i)
		}
	}
	return at
}

// close marks the claims at the given positions as closing, and returns them.
func (r *Record) close(at []int, nonce func() uint64) (closed []Claim, changed bool) {
	for _, i := range at {
		if r.Claims[i].Closing == 0 {
			r.Claims[i].Closing, changed = nonce(), true
		}
		closed = append(closed, r.Claims[i])
	}
	return closed, changed
}

func (r *Record) outcome(of *Release) Outcome {
	switch {
	case r.IsDead():
		return Dead
	case len(r.claimsOf(of)) == 0:
		return Released
	}
	return Kept
}
