package paxos

import (
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
)

// decide determines the result of the change, based on all records that can take effect below the
// ballot.
func (p *Proposer) decide(now time.Duration) quorum.Out {
	c := &p.change
	p.version, p.err = foci.Version{}, nil // discard an earlier result that could not be confirmed
	p.resumes = false
	if err := p.cfg.CheckAccess(c.Record.Name); err != nil && c.Record.Op != 0 {
		return p.fail(err)
	}
	blind := c.If.isNone() && !p.isVersioned() // a versioned put must be stored even if a newer put replaces it
	for _, v := range p.sent {
		result := p.union.outcomeOf(v, blind, mutant.On(mutant.BlindByBallot))
		if result == unknown && p.canLookUp(v) {
			stated, done := p.lookedUp[v]
			if !done {
				return p.lookUp(now, v)
			}
			result = p.oldOutcome(v, stated)
		}
		switch result {
		case applied:
			p.version = v
			return p.confirm(now)
		case unknown:
			return p.fail(foci.Errorf(foci.OutcomeUnknown, "version %v was rejected in favor of a newer version, but may have taken effect before that", v))
		}
	}
	switch {
	case !p.holds():
		p.err = p.refusal()
		if len(p.sent) == 0 && !p.union.admits(&c.If.Fence) {
			return p.End() // no confirmation is needed: an outdated fencing token is refused whatever the content is
		}
		return p.confirm(now)
	case p.overQuota != nil:
		p.err = p.overQuota
		return p.confirm(now)
	case c.Record.Op == 0 && c.Edit.Kind != Convert:
		return p.confirm(now)
	case p.isVersioned():
		return p.changeVersioned(now)
	case c.Edit.Kind != Write:
		return p.fail(foci.Errorf(foci.Invalid, "the bucket does not keep versions"))
	case c.Record.Op == record.OpAppend:
		return p.fold(now, p.change.Record.Entry, p.apply)
	}
	return p.apply(now, nil, nil)
}

// refusal returns the PreconditionFailed error that describes the object's actual state.
func (p *Proposer) refusal() error {
	if f := &p.change.If.Fence; !p.union.admits(f) {
		return p.union.refusal(f)
	}
	var f foci.Found
	if v := &p.union.replicaState; v.Exists() {
		f = foci.Found{Version: v.Newest, Appends: v.Count > 1}
	}
	return &foci.Error{Kind: foci.PreconditionFailed, Msg: f.Error() + ": nothing was changed", Err: foci.Cause(f)}
}

func (p *Proposer) holds() bool {
	if f := &p.change.If.Fence; mutant.On(mutant.FenceOfOne) && !f.IsZero() {
		return f.Token >= p.union.nearest.Of(f.Lock)
	}
	if is := p.change.If.Is; is != nil && mutant.On(mutant.NewestIsState) {
		return p.union.replicaState.Exists() && p.union.state().Newest == is.Newest
	}
	return !p.change.If.isLate(p.ballot) && p.change.If.holds(p.union)
}

// confirm makes the decided result final. It returns the result at once if the whole quorum
// agrees on the content and no record of this change can still take effect. Otherwise it first
// stores the unchanged content under the ballot.
func (p *Proposer) confirm(now time.Duration) quorum.Out {
	if mutant.On(mutant.NoUnconfirmed) || p.union.agreed && (p.isOver() || mutant.On(mutant.OwnUnderWay)) {
		if p.err != nil {
			p.last = p.lost()
		}
		return p.endApplied(now, p.union.header.ID, p.union.replicaState.Base)
	}
	return p.fold(now, record.Entry{}, p.keep)
}

// isOver reports whether every record that this change sent has either taken effect or can
// never do so.
func (p *Proposer) isOver() bool {
	if len(p.sent) == 0 {
		return true
	}
	last := p.sent[len(p.sent)-1]
	return p.union.has(last) || last.Less(p.union.replicaState.Base)
}

// stored continues after the store phase.
func (p *Proposer) stored(now time.Duration, w *quorum.Write, changes bool) quorum.Out {
	_, err := w.Result()
	if changes {
		p.last = Last{Promises: w.Promises(), Ballot: p.ballot.Next(), Began: p.began}
	}
	if w.Untaken() { // no group stored the record, so treat it as never sent
		p.sent = slices.DeleteFunc(p.sent, func(v foci.Version) bool { return v == p.ballot })
	}
	switch {
	case err == nil && changes:
		p.version = p.ballot
		return p.release(now, w)
	case err == nil && p.resumes:
		p.confirmed = p.ballot
		return p.propose(now)
	case err == nil: // the decided result is confirmed
		return p.endApplied(now, p.union.header.ID, p.ballot)
	case w.Outbid():
		return p.retry(now, p.ballot)
	case changes && len(p.sent) > 0 && w.Untaken() && errors.Is(err, foci.ErrQuotaExceeded):
		// The refusal is certain only after a new ballot has decided the earlier attempts.
		p.overQuota = err
		return p.retry(now, p.ballot)
	case !changes && len(p.sent) == 0: // the record only confirmed other clients' changes
		err = &foci.Error{Kind: foci.NoQuorum, Msg: "the object's current state could not be confirmed", Err: err}
	}
	p.version = foci.Version{}
	return p.fail(err)
}
