package quorum

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// A replica's content is in doubt if a range transfer brought records that a previous owner may have promised to
// reject; see [wire.Promises]. If too few replicas in a read's quorum are free of doubt, the read continues as follows:
//
//  1. It asks a replica that is in doubt to confirm the content. The confirmation resolves the doubt for all
//     later readers.
//  2. If the doubt remains, the read also queries the groups outside its quorum, because enough of them may be sure of
//     the content. This step is needed because a confirmation can fail, and because a confirmation in place, which
//     stores no new record, ends the doubt of only one replica.

// doubt is the state of a read that has met content in doubt.
type doubt struct {
	confirmations int           // confirmations counts the confirmations that the read has requested.
	waitsUntil    time.Duration // waitsUntil is when the read stops waiting for the groups outside its quorum, or 0.
}

// A read waits for the groups outside its quorum for widerWaitHedges hedging delays, and at least for minWiderWait. The
// wait is short because the groups may be down. It grows with the number of failed confirmations.
const (
	widerWaitHedges = 4
	minWiderWait    = 50 * time.Millisecond
)

// InDoubt reports whether the last version query cannot be trusted, because too many of its responses describe
// content that is in doubt. A read at level One is not linearizable, so it ignores doubts.
func (r *Read) InDoubt() bool {
	if r.cfg.Level == foci.One || !r.cfg.Ballot.IsZero() || mutant.On(mutant.InheritedCounts) {
		return false
	}
	base, sure := r.newestBase(), 0
	for i := range r.query.states {
		if !r.query.states[i].reply.IsUnconfirmed(base) {
			sure++
		}
	}
	return sure < len(r.query.states) && (sure < r.cfg.Holders() || !r.agreed())
}

// Replies returns the responses to the last version query.
func (r *Read) Replies() []wire.QueryReply {
	replies := make([]wire.QueryReply, len(r.query.states))
	for i := range replies {
		replies[i] = r.query.states[i].reply
	}
	return replies
}

// NewestHolder returns the group that reported the newest record in the last version query, or 0 if no group has a record.
func (r *Read) NewestHolder() (g foci.Group) {
	var newest foci.Version
	for i := range r.query.states {
		if s := &r.query.states[i]; newest.Less(s.reply.ReplicaState.Newest) {
			g, newest = s.group, s.reply.ReplicaState.Newest
		}
	}
	return g
}

func (r *Read) newestBase() (base foci.Version) {
	for i := range r.query.states {
		if b := r.query.states[i].reply.ReplicaState.Base; base.Less(b) {
			base = b
		}
	}
	return base
}

// resolveDoubt waits for further groups, or requests a confirmation.
func (r *Read) resolveDoubt(now time.Duration) {
	d, groups := &r.doubt, &r.query.groups
	if d.confirmations > 0 && d.waitsUntil == 0 && r.agreed() {
		d.waitsUntil = now + max(widerWaitHedges*r.cfg.Hedge, minWiderWait)<<min(d.confirmations/2, 5)
		for groups.hasUnasked() {
			groups.askNext(&r.op, now)
		}
	}
	if now < d.waitsUntil && groups.open > 0 && r.agreed() {
		return
	}
	d.confirmations++
	g := r.latestDoubter()
	r.startRemoteRepair(now, g, g, foci.Outbid)
}

// latestDoubter returns the group whose doubt extends to the highest version. A ballot above that version resolves the
// doubts of the other groups too.
func (r *Read) latestDoubter() foci.Group {
	latest := &r.query.states[0]
	for i := range r.query.states {
		if s := &r.query.states[i]; latest.reply.Inherited.Less(s.reply.Inherited) {
			latest = s
		}
	}
	return latest.group
}

// waitsForWiderQuorum reports whether the read is waiting for the groups outside its quorum.
func (r *Read) waitsForWiderQuorum() bool {
	return r.doubt.waitsUntil != 0 && r.querying() && r.awaiting == 0 && !r.done
}
