package promise

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Fenced checks a new record against the fencing tokens in the object's base, given the
// replica's state. Fenced fails with Outbid if a plain write would replace such a base and so
// drop its tokens. The writer then uses compare-and-set, which carries the tokens over.
//
// Fenced also refuses a record with tokens that is older than a plain base, unless the record is a repair marked
// [wire.Store.Held]. A replica can therefore have both a fenced change and a newer plain change only by copying them
// from other replicas. At most one of the two changes is on a quorum. A record marked [wire.Store.Inherited] is always
// accepted, because it may be the change that a quorum holds. Compaction then keeps the tokens below the plain base.
func Fenced(m *wire.Store, state *record.ReplicaState) error {
	r := &m.Record
	switch {
	case m.Inherited:
		return nil
	case r.Op == record.OpAppend && state.BaseOp.IsStrict() && state.Base.Less(r.Version):
		return foci.Errorf(foci.Outbid, "version %v is an append, but the object accepts only compare-and-set", r.Version)
	case !r.Op.IsBase() || r.Op == record.OpChunk:
		return nil
	case r.Op.IsStrict() && !m.Repair && r.Version.Less(state.Newest):
		return foci.Errorf(foci.Outbid, "version %v is older than %v", r.Version, state.Newest)
	case state.BaseOp.IsFenced() && !r.Op.IsBallot() && state.Base.Less(r.Version):
		return foci.Errorf(foci.Outbid, "version %v would drop the fencing tokens of %v", r.Version, state.Base)
	case r.Op.IsFenced() && !(m.Repair && m.Held) && state.BaseOp != 0 && !state.BaseOp.IsBallot() && r.Version.Less(state.Base):
		return foci.Errorf(foci.Outbid, "version %v has fencing tokens, and %v is newer and has none", r.Version, state.Base)
	}
	return nil
}
