package paxos

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
)

// maxAge limits how long a caller's changes may follow one another without a prepare phase.
// Their versions all carry the first change's timestamp, which must stay close to the clock.
const maxAge = 5 * time.Second

// Last is the state that a change hands to the same caller's next change.
type Last struct {
	// Promises describe what a quorum is known to hold below Ballot, or are nil.
	Promises []quorum.Promise
	Began    time.Duration // when the last change started, whether it was applied or refused
	Lost     bool          // the change was refused, so other clients are changing the object too
	// Ballot is a ballot that the next change may use. It is either the version immediately after
	// the last change, or the ballot that a quorum promised to a change whose condition failed.
	Ballot foci.Version
}

// Last returns the state for the caller's next change, once the machine is done. The caller may use the version
// immediately after this change as its next ballot. No version can lie between the two. Other clients will not pick the
// same version, because they choose their versions at random. If the object accepts only compare-and-set
// ([record.Op.IsStrict]) and no other client changes it, the next change therefore needs no prepare phase.
func (p *Proposer) Last() Last { return p.last }

// begin evaluates the change against the state that the caller's previous change left. There
// are two shortcuts:
//
//   - If the condition holds, the change may be stored at once. Replicas that have something
//     newer refuse it, and the proposer then starts over with a new ballot.
//   - If the condition fails and the change was requested before the previous change began, the change is refused at
//     once. That is correct, because the condition was false when the previous change took effect. If many queued
//     callers try to change the same version, only one of them contacts the replicas.
func (p *Proposer) begin(now time.Duration) quorum.Out {
	l, c := p.change.Last, &p.change
	if l.Lost && l.Ballot.IsZero() && now-l.Began < maxAge {
		return p.peek(now)
	}
	if len(l.Promises) == 0 || c.If.isNone() || !c.Tried.IsZero() || c.Record.Op == 0 {
		return p.propose(now)
	}
	u, err := join(l.Promises, &p.cfg)
	if err != nil {
		return p.propose(now)
	}
	switch holds := c.If.holds(u); {
	case holds && p.follows(u):
		p.union, p.ballot, p.following = u, l.Ballot, true
		p.seen = p.ballot
		return p.apply(now, nil, nil)
	case !holds && (c.Asked != 0 && c.Asked < l.Began || mutant.On(mutant.RefusedLate)):
		p.union, p.last = u, l
		p.err = p.refusal()
		return p.End()
	case !holds: // taking a new ballot would stop the next change from skipping the prepare phase
		return p.peek(now)
	}
	return p.propose(now)
}

// unchanged returns the Last of a refused change. It keeps the previous change's promises if
// the object is still in the same state.
func (p *Proposer) unchanged() Last {
	l := p.change.Last.Promises
	if len(l) == 0 || !p.ballot.IsZero() || !p.union.replicaState.Same(&l[0].ReplicaState) {
		return Last{Began: p.began, Lost: true}
	}
	return Last{Promises: l, Began: p.began, Ballot: p.change.Last.Ballot, Lost: true}
}

// lost returns the Last of a change that was refused after a quorum promised its ballot. Nothing was stored under the
// ballot, so the caller's next change can use it at once. Promises with appends are dropped, because they can be large
// and because a change to an object with appends never skips the prepare phase anyway.
func (p *Proposer) lost() Last {
	if len(p.sent) > 0 || len(p.union.entries) > 1 {
		return Last{Began: p.began, Lost: true}
	}
	return Last{Promises: p.promises, Ballot: p.ballot, Began: p.began, Lost: true}
}

// follows reports whether the change can skip the prepare phase and be stored under the version
// immediately after the caller's last change.
func (p *Proposer) follows(u *union) bool {
	c := &p.change.Record
	if p.cfg.Plan.Versioning != record.VersioningOff || u.replicaState.BaseOp.IsVersioned() {
		return false // a version ID must carry the time of its own write
	}
	return (u.replicaState.BaseOp.IsStrict() || mutant.On(mutant.FollowsPlain)) && p.change.Last.Promises[0].Epoch == p.cfg.Plan.Epoch &&
		p.cfg.Clock()-p.change.Last.Ballot.Time <= int64(maxAge) && c.Op != record.OpAppend && !c.Manifest && p.change.If.Until == 0
}
