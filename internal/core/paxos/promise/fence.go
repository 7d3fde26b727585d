package promise

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Fenced judges a record that is not in the replica's log by the fencing tokens that the
// object has seen, which are in its base. vote is the replica's. It fails with Outbid if a
// plain change would take the place of such a base, and with it the tokens; a compare-and-set
// then makes the change, and takes the tokens along.
//
// Nor is a record with tokens taken below a plain base, unless it is a repair that is
// [wire.Store.Held]. So no replica has both a fenced change and a newer plain one unless it has taken them
// over from others, and of the two only one can be held by a quorum. What is [wire.Store.Inherited] is
// always taken, as it may be either; compaction then keeps the tokens below the plain base.
func Fenced(m *wire.Store, vote *record.Vote) error {
	r := &m.Record
	switch {
	case m.Inherited:
		return nil
	case r.Op == record.OpAppend && vote.BaseOp.IsStrict() && vote.Base.Less(r.Version):
		return foci.Errorf(foci.Outbid, "version %v is an append, and the object is changed by compare-and-set alone", r.Version)
	case !r.Op.IsBase() || r.Op == record.OpChunk:
		return nil
	case r.Op.IsStrict() && !m.Repair && r.Version.Less(vote.Newest):
		return foci.Errorf(foci.Outbid, "version %v is older than %v", r.Version, vote.Newest)
	case vote.BaseOp.IsFenced() && !r.Op.IsBallot() && vote.Base.Less(r.Version):
		return foci.Errorf(foci.Outbid, "version %v would forget the fencing tokens of %v", r.Version, vote.Base)
	case r.Op.IsFenced() && !(m.Repair && m.Held) && vote.BaseOp != 0 && !vote.BaseOp.IsBallot() && r.Version.Less(vote.Base):
		return foci.Errorf(foci.Outbid, "version %v has fencing tokens, and %v is newer and has none", r.Version, vote.Base)
	}
	return nil
}
