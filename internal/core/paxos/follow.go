package paxos

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
)

// maxAge is for how long changes of a caller may follow one another without new promises. Their versions
// have the time of the first one, which must stay near the clock.
const maxAge = 5 * time.Second

// Last is what a change has left for the next one of the same caller.
type Last struct {
	// Promises are what a quorum is known to have below Ballot. Nil: nothing is known.
	Promises []quorum.Promise
	Began    time.Duration // when the change was sent, or a later one that was refused
	Lost     bool          // it was refused: others change the object, too
	// Ballot is free for the next change: the next version after that of the last one, or what the quorum has
	// promised to one that was refused.
	Ballot foci.Version
}

// Last is what the change has left, once Done. The next version is the caller's: nothing is between them, and
// others draw theirs at random. So if the object is strict and nothing else changes it until then, the
// caller's next change needs no promises.
func (p *Proposer) Last() Last { return p.last }

// begin judges the change by what the caller's last one has left. It can be stored at once, if the condition
// is met: replicas that have something newer by now refuse it, and the proposer begins again with a ballot. It
// can be refused at once, if it was asked for before the last one began: when that took effect, the condition was
// not met. Of many callers that want to change the same version one asks the replicas.
func (p *Proposer) begin(now time.Duration) quorum.Out {
	l, c := p.change.Last, &p.change
	if l.Lost && l.Ballot.IsZero() && now-l.Began < maxAge {
		return p.look(now)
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
	case !holds: // without a ballot, after which the last change could not be followed
		return p.look(now)
	}
	return p.propose(now)
}

// unchanged is what the caller's last change has left, if the object is still the same as it is refused.
func (p *Proposer) unchanged() Last {
	l := p.change.Last.Promises
	if len(l) == 0 || !p.ballot.IsZero() || !p.union.vote.Same(&l[0].Vote) {
		return Last{Began: p.began, Lost: true}
	}
	return Last{Promises: l, Began: p.began, Ballot: p.change.Last.Ballot, Lost: true}
}

// lost is what a change leaves that was refused after a quorum had promised its ballot. Nothing
// was stored under it, so the caller's next change can be, as soon as it is asked for. Promises with
// appends are not kept: such objects are never strict, and the promises may be long.
func (p *Proposer) lost() Last {
	if len(p.sent) > 0 || len(p.union.entries) > 1 {
		return Last{Began: p.began, Lost: true}
	}
	return Last{Promises: p.promises, Ballot: p.ballot, Began: p.began, Lost: true}
}

// follows reports whether the next version after that of the caller's last change can be stored.
func (p *Proposer) follows(u *union) bool {
	c := &p.change.Record
	return (u.vote.BaseOp.IsStrict() || mutant.On(mutant.FollowsPlain)) && p.change.Last.Promises[0].Epoch == p.cfg.Plan.Epoch &&
		p.cfg.Clock()-p.change.Last.Ballot.Time <= int64(maxAge) && c.Op != record.OpAppend && !c.Manifest
}
