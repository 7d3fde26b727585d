package objmeta

import (
	"time"

	"github.com/foci-store/foci/client"
)

// LockEffect says what replacing a retention or a legal hold does to the protection of a version.
type LockEffect int

// The effects of a change. A legal hold has only the effects Unchanged, Extends and Weakens.
const (
	// Unchanged means that both locks agree.
	Unchanged LockEffect = iota
	// Extends places a hold, or gives the retention a later date. A retention that is in force keeps its mode.
	Extends
	// Lapsed replaces an expired retention with a retention that ends no later. Neither retention protects the version.
	Lapsed
	// Tightens turns a governance retention into a compliance retention that ends no earlier. Although the version
	// loses no protection, the request must bypass the governance retention.
	Tightens
	// Weakens lifts a hold, or shortens or removes a governance retention.
	Weakens
	// Forbidden shortens or removes a compliance retention, or changes its mode. Every store refuses that change.
	Forbidden
)

// CompareLocks returns the effects of replacing a version's current lock (the have argument) with a new lock (the want
// argument). Imports and mirrors use it to decide which parts of a copy's lock may be updated to match the source.
//
// The effects Extends and Lapsed need no bypass of a governance retention. Without a bypass, the store refuses the
// change if the lock was extended after it was read, or if the now argument is ahead of the store's clock.
func CompareLocks(have, want client.ObjectLock, now time.Time) (retention, hold LockEffect) {
	switch {
	case want.LegalHold && !have.LegalHold:
		hold = Extends
	case have.LegalHold && !want.LegalHold:
		hold = Weakens
	}
	sameMode, inForce := want.Mode == have.Mode, have.RetainUntil.After(now)
	switch order := want.RetainUntil.Compare(have.RetainUntil); {
	case order == 0 && sameMode:
		retention = Unchanged
	case order > 0 && (sameMode || !inForce):
		retention = Extends
	case !inForce:
		retention = Lapsed
	case have.Mode == client.Compliance:
		retention = Forbidden
	case order >= 0 && want.Mode == client.Compliance:
		retention = Tightens
	default:
		retention = Weakens
	}
	return retention, hold
}
