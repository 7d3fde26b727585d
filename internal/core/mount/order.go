package mount

import (
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/version"
)

// A session writes its slots and blocks in one round trip, under a guessed version. A guess skips the prepare phase,
// so the guess must be older than any seal of the same slot. The session object provides that order without a clock:
//
//  1. A guess has the timestamp of a successful heartbeat.
//  2. The write that marks the session dead follows all successful heartbeats, so its version is newer.
//  3. The ballot of a seal has a later timestamp than that write.

// guess returns the order for a write that may be applied twice.
func (s *session) guess() version.Order { return version.Order{Guess: s.revision.version.Time} }

// slotOrder returns the order for a slot. A slot may use a guessed version only once the stored session object has the
// flag Format2, which tells recovering mounts to order their seal after the guesses.
func (s *session) slotOrder() version.Order {
	if !s.stored.Format2 {
		return version.Order{}
	}
	return s.guess()
}

// sealOrder returns the order for a seal. dead is a revision of the session object from after its last heartbeat.
func sealOrder(id fsformat.SessionID, s *fsformat.Session, dead revision) version.Order {
	if !s.Format2 || mutant.On(mutant.SealBelowGuess) {
		return version.Order{}
	}
	return version.Order{Above: dead.version, Anchor: id.Key()}
}
