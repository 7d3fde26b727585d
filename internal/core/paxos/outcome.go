package paxos

import (
	"slices"

	"github.com/foci-store/foci"
)

// outcome says what became of a record that some replica refused as outbid.
type outcome uint8

const (
	lost    outcome = iota // the change did not take effect, and never will if the next ballot is stored
	applied                // the change took effect
	unknown                // the lineage does not reach back far enough
)

// outcomeOf returns the outcome of the record with version v. The unconditional argument is true if
// the change has no condition. Only mutation tests set byBallot.
//
// If a newer unconditional put overwrote an unconditional put, the older put counts as having taken effect just before
// it. This is linearizable, because the newer put cannot have finished before the older one began. The comparison uses
// the version under which the newer put was first written, not the ballots under which it was later confirmed.
func (u *union) outcomeOf(v foci.Version, unconditional, byBallot bool) outcome {
	l := &u.lineage
	if u.has(v) || slices.Contains(l.Done, v) {
		return applied
	}
	base := u.base()
	if base == nil || base.Version.Less(v) {
		if u.watermark.Less(v) {
			return lost
		}
		return unknown
	}
	if !base.Op.IsBallot() {
		if unconditional && isBlind(base.Op) {
			return applied
		}
		return unknown
	}
	blind := l.Blind
	if byBallot && !blind.IsZero() {
		blind = base.Version
	}
	switch {
	case unconditional && v.Less(blind):
		return applied
	case l.Since.Less(v):
		return lost
	}
	return unknown
}
