package paxos

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
)

// fence adopts the fencing tokens in a promise if they come from a newer record than the tokens seen so far. The
// current tokens are in the newest base that has any, because plain puts are refused above such a base. A replica can
// still receive a newer base without tokens, through a range transfer or a repair. Its promise then also includes the
// older record that has the tokens.
//
// It does not matter whether that record took effect. The record's token was granted in either case, so the holder of a
// smaller token has lost the lock.
func (u *union) fence(p *quorum.Promise) error {
	hasTokens := !p.ReplicaState.BaseOp.IsFenced()
	for i := range p.Entries {
		e := &p.Entries[i]
		if !e.Op.IsFenced() || p.ReplicaState.Base.Less(e.Version) {
			continue
		}
		hasTokens = hasTokens || e.Version == p.ReplicaState.Base
		if e.Version.Less(u.fenced) {
			continue
		}
		l, err := record.LineageOf(e.Meta)
		if err != nil {
			return err
		}
		u.fenced, u.fences = e.Version, l.Fences
	}
	if !hasTokens {
		return foci.Errorf(foci.Protocol, "a promise omits the fencing tokens of the base version %v", p.ReplicaState.Base)
	}
	return nil
}

// admits reports whether the object's fencing tokens allow a change with fence f. A zero fence is
// always allowed.
func (u *union) admits(f *record.Fence) bool {
	seen := u.fences.Of(f.Lock)
	return f.IsZero() || f.Token >= seen && (seen > 0 || len(u.fences) < record.MaxFences)
}

// refusal returns the error for a change that the fencing tokens do not allow.
func (u *union) refusal(f *record.Fence) error {
	if seen := u.fences.Of(f.Lock); seen > 0 {
		why := foci.Fenced{Token: seen}
		return &foci.Error{Kind: foci.PreconditionFailed, Msg: why.Error() + ": nothing was changed", Err: foci.Cause(why)}
	}
	return foci.Errorf(foci.PreconditionFailed, "the object already has fencing tokens of %d other locks, which is the limit: nothing was changed", record.MaxFences)
}
