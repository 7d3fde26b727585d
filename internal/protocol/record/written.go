package record

import (
	"encoding/binary"

	"github.com/foci-store/foci"
)

// Twenty-four bits in the nonce of an append or a void hold a fixed bit pattern; see [ReplicaState.Written].
const (
	noncePatternMask = 0xffffff << 24
	noncePattern     = 0xa99e4d << 24
)

// Nonce turns a random number into the nonce for an unconditional write of this operation.
func (o Op) Nonce(random uint64) uint64 {
	if o != OpAppend && o != OpVoid {
		return random
	}
	return random&^noncePatternMask | noncePattern
}

// HasAppends reports whether appends follow the base.
func (v *ReplicaState) HasAppends() bool { return v.Count > 1 || v.Count == 1 && v.Base.IsZero() }

// Written returns the identity of unversioned content. Its time is that of the newest transaction.
//
// The newest version alone does not identify content with appends, because a delayed append or put can arrive with an
// older version. Written therefore mixes the sum of all transactions into the nonce. It does so only if the newest
// version's nonce contains noncePattern. Older releases did not write this pattern, so their content keeps its ETag.
func (v *ReplicaState) Written() foci.Version {
	switch {
	case v.Count == 1 && !v.Base.IsZero():
		return v.Base
	case !v.HasAppends() || v.Newest.Nonce&noncePatternMask != noncePattern:
		return v.Newest
	}
	return foci.Version{Time: v.Newest.Time, Nonce: v.Newest.Nonce&originMask | binary.LittleEndian.Uint64(v.Sum[:])&^originMask | derivedBits}
}

// A nonce that [ReplicaState.Written] derives keeps the bits in originMask, and has all derivedBits set.
// The pattern differs in those bits, so a derived nonce never equals a nonce with the pattern.
const (
	originMask  = 1<<24 - 1
	derivedBits = 0xf << 32
)

// MayBeDerived reports whether [ReplicaState.Written] can have derived v from another version.
func MayBeDerived(v foci.Version) bool { return v.Nonce&derivedBits == derivedBits }

// DerivedFrom reports whether the written argument identifies appended content whose newest transaction has the version
// in the origin argument.
func DerivedFrom(written, origin foci.Version) bool {
	return MayBeDerived(written) && written.Time == origin.Time && origin.Nonce&(noncePatternMask|originMask) == noncePattern|written.Nonce&originMask
}
