package paxos

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// A read-only proposer normally stores nothing if its quorum agrees. But a replica outside that quorum may have content
// that is in doubt, or may hold a record that the quorum has promised to reject. Every read that includes such a
// replica fails until a newer base supersedes the replica's state. A repair therefore passes the states that it has
// seen in [Change.Disputed], and the proposer stores the content again under a ballot above those states.

// newestDisputed returns the version that a ballot must exceed to supersede the disputed states. It ignores
// promises, because a replica accepts a record despite its promise once a quorum holds the record.
func (c *Change) newestDisputed() (newest foci.Version) {
	for i := range c.Disputed {
		d := &c.Disputed[i]
		newest = slices.MaxFunc([]foci.Version{newest, d.ReplicaState.Newest, d.Inherited}, foci.Version.Compare)
	}
	return newest
}

// supersedes reports whether copying the union's records to a replica would resolve that replica's disputed state d.
// After one confirmation, supersedes is true for all disputed states. Concurrent repairs therefore store only one
// record between them.
func (u *union) supersedes(d *wire.QueryReply) bool {
	have := &u.replicaState
	switch {
	case d.IsUnconfirmed(have.Base):
		return false
	case d.ReplicaState.Same(have):
		return true
	}
	// The base must be a ballot, because a replica with fencing tokens rejects any other base.
	return d.ReplicaState.Base.Less(have.Base) && have.BaseOp.IsBallot()
}

// supersedesAll reports whether [union.supersedes] is true for all the given states.
func (u *union) supersedesAll(disputed []wire.QueryReply) bool {
	for i := range disputed {
		if !u.supersedes(&disputed[i]) {
			return false
		}
	}
	return true
}
