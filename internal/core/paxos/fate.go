package paxos

import (
	"slices"

	"github.com/foci-store/foci"
)

// fate is the outcome of a record that was sent and that some replica refused as outbid.
type fate uint8

const (
	lost    fate = iota // it did not take effect, and never will if the next ballot is stored
	took                // it took effect
	unknown             // the lineage does not reach back far enough
)

// fateOf returns the outcome of the record with version v. without means that the change is
// unconditional.
//
// If a newer unconditional put overwrote an unconditional put, the older put counts as having
// taken effect just before it. This is linearizable, because the newer put cannot have finished
// before the older one began. The comparison uses the newer put's original version, not the
// ballots under which it was later confirmed.
func (u *union) fateOf(v foci.Version, without, byBallot bool) fate {
	l := &u.lineage
	if u.has(v) || slices.Contains(l.Done, v) {
		return took
	}
	base := u.base()
	if base == nil || base.Version.Less(v) {
		if u.gone.Less(v) {
			return lost
		}
		return unknown
	}
	if !base.Op.IsBallot() {
		if without && isBlind(base.Op) {
			return took
		}
		return unknown
	}
	blind := l.Blind
	if byBallot && !blind.IsZero() {
		blind = base.Version
	}
	switch {
	case without && v.Less(blind):
		return took
	case l.Since.Less(v):
		return lost
	}
	return unknown
}
