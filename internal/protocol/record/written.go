package record

import (
	"encoding/binary"

	"github.com/foci-store/foci"
)

// Sixteen bits in the nonce of an append or a void hold a fixed mark; see [ReplicaState.Written].
const (
	nonceMarkMask = 0xffff << 32
	nonceMark     = 0xa99e << 32
)

// Nonce turns a random number into the nonce for an unconditional write of this operation.
func (o Op) Nonce(random uint64) uint64 {
	if o != OpAppend && o != OpVoid {
		return random
	}
	return random&^nonceMarkMask | nonceMark
}

// HasAppends reports whether appends follow the base.
func (v *ReplicaState) HasAppends() bool { return v.Count > 1 || v.Count == 1 && v.Base.IsZero() }

// Written returns the identity of unversioned content. Its time is that of the newest transaction.
//
// The newest version alone does not identify content with appends, because a delayed append or put can
// arrive below it. Written therefore mixes the sum of all transactions into the nonce. It does so only if
// the newest version is marked, so that content from releases without the mark keeps its ETag.
func (v *ReplicaState) Written() foci.Version {
	switch {
	case v.Count == 1 && !v.Base.IsZero():
		return v.Base
	case !v.HasAppends() || v.Newest.Nonce&nonceMarkMask != nonceMark:
		return v.Newest
	}
	return foci.Version{Time: v.Newest.Time, Nonce: (v.Newest.Nonce ^ binary.LittleEndian.Uint64(v.Sum[:])) | 1}
}
