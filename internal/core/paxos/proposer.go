package paxos

import (
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/version"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Change describes a conditional change or read.
type Change struct {
	// Record is a put, append or remove without a version. If Op is zero, the proposer only
	// reads. ID and Name must always be set.
	Record record.Record
	If     Condition
	// Edit applies only to a versioned object, except for Edit.Above and Edit.Anchor.
	Edit Edit
	// Tried is the version under which this change was already sent as a plain write and
	// refused as outbid, or zero.
	Tried foci.Version
	// Earlier lists further versions below Tried under which the change was sent; see [Proposer.Sent].
	Earlier []foci.Version
	// Last is the result of [Proposer.Last] from the caller's previous change to the object,
	// or zero. Each Last may be used for only one change.
	Last Last
	// Asked is when the change was requested, if it had to wait for the caller's previous
	// change. Otherwise it is zero.
	Asked time.Duration
	// Disputed lists replica states that a read must supersede, even if its own quorum agrees; see dispute.go.
	Disputed []wire.QueryReply
	// PromisesOnly ends a read after its prepare phase. The result is then the ballot; see [Proposer.Promises].
	PromisesOnly bool
	// Settles makes a read decide the final outcome of every change with a version up to Edit.Above. After the read,
	// each such change has either taken effect or never will. A promise is not enough, because a later ballot can adopt
	// a record that a replica outside the quorum holds. The read therefore stores the content again, unless the base is
	// already newer.
	Settles bool
}

// Proposer is the state machine that performs one change or read by compare-and-set.
type Proposer struct {
	quorum.Stages
	cfg    quorum.Config
	change Change

	began     time.Duration
	ballot    foci.Version
	seen      foci.Version     // seen is the version that the next ballot must exceed.
	clock     int64            // the replicas' time if they rejected the caller's clock as too far ahead; otherwise 0
	limit     uint32           // limit is the maximum number of entries in a promise.
	outbid    int              // number of times the proposer was outbid
	backoffs  int              // backoffs counts the pauses that let other proposers go first.
	promises  []quorum.Promise // the promises for the current ballot
	sent      []foci.Version
	last      Last
	following bool                            // the next record is stored without a prepare phase
	known     map[foci.Group]record.Watermark // watermarks reported with earlier promises

	// versioning and migrating are the bucket's state in the epoch of the current promises.
	versioning record.Versioning
	migrating  bool
	headers    map[foci.Version]record.VersionHeader // the headers of the versioned records in sent
	lookedUp   map[foci.Version]outcome              // the outcomes that the version set has shown; see [Proposer.lookUp]
	resumes    bool                                  // the change is tried again once the current content is confirmed
	confirmed  foci.Version                          // the last confirmation that this proposer stored on a quorum
	needsCopy  bool
	// provesKeep reports that a quorum has stored the proposer's own record of a new version. A duplicate proves nothing, because
	// a client can construct another record with the same hash.
	provesKeep bool
	// overQuota is the quota error with which all replicas refused the change. It is set only if an earlier attempt may
	// have been stored.
	overQuota error
	// reserved is the result of [Proposer.Reservation].
	reserved *Reservation

	union   *union
	version foci.Version // the version that Result returns
	err     error
}

const (
	firstLimit  = 16 // initial limit on entries in a promise; enough unless the object has many appends since its base
	maxAttempts = 64 // limit on attempts to store a change
)

// Level returns the consistency level that a [Proposer] uses for l: All if l is All, and
// otherwise Quorum. Level One is too weak, because two callers with the same condition could
// both succeed.
func Level(l foci.Level) foci.Level {
	if l == foci.All {
		return l
	}
	return foci.Quorum
}

// New returns a proposer for one change. Each phase needs responses from as many groups as [Level]
// requires.
func New(cfg quorum.Config, c Change) *Proposer {
	cfg.Level = Level(cfg.Level)
	if newest := c.newestDisputed(); c.Edit.Above.Less(newest) {
		c.Edit.Above = newest
	}
	p := &Proposer{cfg: cfg, change: c, limit: firstLimit, known: map[foci.Group]record.Watermark{}}
	expected := c.If.Version
	if c.If.Is != nil {
		expected = c.If.Is.Newest
	}
	if expected.Time <= cfg.Clock()+int64(foci.MaxClockAhead) { // a version further ahead of the clock may not exist, and no ballot could exceed it
		p.seen = expected
	}
	if p.seen.Less(c.Edit.Above) {
		p.seen = c.Edit.Above
	}
	if !c.Tried.IsZero() {
		p.sent, p.seen = append(slices.Clone(c.Earlier), c.Tried), c.Tried
	}
	return p
}

// Start implements [quorum.Machine].
func (p *Proposer) Start(now time.Duration) quorum.Out {
	p.began = now
	if r := p.change.Edit.Reserved; r != nil {
		return p.resume(now, r)
	}
	return p.begin(now)
}

// Replan switches to a newer layout.
func (p *Proposer) Replan(now time.Duration, plan quorum.Plan) quorum.Out {
	if p.cfg.Plan.Epoch < plan.Epoch {
		p.cfg.Plan = plan
	}
	return p.Stages.Replan(now, plan)
}

// Result returns the version of the change after Out.Done. It fails with PreconditionFailed if the
// object did not meet the condition. [Proposer.Found] then returns the object's actual state.
func (p *Proposer) Result() (foci.Version, error) { return p.version, p.err }

// Found returns the identity of the content that failed the condition, and whether the object
// exists.
func (p *Proposer) Found() (s record.State, exists bool) {
	return *p.union.state(), p.union.replicaState.Exists()
}

// Ballot returns the last ballot that the proposer has used.
func (p *Proposer) Ballot() foci.Version { return p.ballot }

// Untouched reports whether no replica has the change, even in its history.
func (p *Proposer) Untouched() bool { return len(p.sent) == 0 }

// Sent returns the versions under which replicas may have the change, oldest first. A caller that
// repeats the change after OutcomeUnknown passes them in [Change], so that it takes effect only once.
func (p *Proposer) Sent() []foci.Version { return p.sent }

// HeaderOf returns the version header of the record that this proposer sent under version v, or zero.
func (p *Proposer) HeaderOf(v foci.Version) record.VersionHeader { return p.headers[v] }

// Promises returns the promises for the ballot, after a read with [Change.PromisesOnly] has succeeded.
func (p *Proposer) Promises() []quorum.Promise { return p.promises }

// propose starts an attempt with a new ballot.
func (p *Proposer) propose(now time.Duration) quorum.Out {
	own := p.cfg.Clock()
	if p.clock != 0 {
		own = p.clock
	}
	b, err := version.Next(p.seen, own, nil, p.cfg.Nonce())
	switch {
	case err != nil:
		return p.fail(err)
	case now >= p.cfg.Deadline || len(p.sent) == maxAttempts:
		return p.fail(&foci.Error{Kind: foci.Busy, Msg: "too much contention: other clients keep changing the object", Fix: "try again", RetryAfter: 50 * time.Millisecond})
	}
	p.ballot, p.seen = b, b
	return p.prepare(now)
}

// prepare requests promises for the current ballot. It may be called again for the same ballot.
func (p *Proposer) prepare(now time.Duration) quorum.Out {
	request := wire.Prepare{ID: p.change.Record.ID, Ballot: p.ballot, Limit: p.limit, Trial: p.trial()}
	if edit := &p.change.Edit; version.Explains(edit.Above.Time, p.ballot.Time) {
		request.Anchor = edit.Anchor
	}
	m := quorum.NewPrepare(p.cfg, request)
	return p.Begin(now, m, func(now time.Duration) quorum.Out {
		promises, outbid, err := m.Result()
		switch {
		case err != nil && p.clock == 0 && errors.Is(err, foci.ClockAhead):
			return p.askClocks(now)
		case err != nil:
			return p.fail(err)
		case !outbid.IsZero():
			return p.retry(now, outbid)
		case p.mayInclude(m.Refused()):
			return p.retry(now, m.Refused())
		}
		return p.promised(now, promises)
	})
}

// mayInclude reports whether a read should retry once with a ballot above the promise of a group that refused. Without
// the retry, the other groups could agree on the content, and the refusing group would never receive that content.
func (p *Proposer) mayInclude(refused foci.Version) bool {
	return p.change.Record.Op == 0 && p.outbid == 0 && !refused.IsZero() && refused.Time < p.cfg.Clock()+int64(foci.MaxClockAhead)/2
}

// askClocks reads the replicas' clocks, after they refused the caller's time as too far ahead.
func (p *Proposer) askClocks(now time.Duration) quorum.Out {
	s := quorum.NewStamp(p.cfg, p.change.Record.ID)
	return p.Begin(now, s, func(now time.Duration) quorum.Out {
		v, err := s.Result()
		if err != nil {
			return p.fail(err)
		}
		p.clock, p.seen = v.Time, p.change.Edit.Above
		if n := len(p.sent); n > 0 && p.seen.Less(p.sent[n-1]) {
			p.seen = p.sent[n-1]
		}
		return p.propose(now)
	})
}

// retry retries with a ballot higher than the given version. After repeated conflicts it backs
// off first, because proposers that retry at once keep outbidding each other.
func (p *Proposer) retry(now time.Duration, above foci.Version) quorum.Out {
	if p.seen.Less(above) {
		p.seen = above
	}
	p.outbid++
	if p.outbid == 1 || len(p.sent) > 0 && !p.change.If.isNone() {
		return p.peek(now)
	}
	unit := max(p.cfg.Hedge, 2*time.Millisecond)
	return p.backOff(now, backoff.Policy{First: unit, Max: max(4*unit, maxBackoff)}.Delay(p.outbid))
}

// maxBackoff is the longest backoff when replicas are near.
const maxBackoff = 200 * time.Millisecond

// backOff waits for a random time below the given limit, and then calls [Proposer.peek].
func (p *Proposer) backOff(now, maxDelay time.Duration) quorum.Out {
	delay := time.Duration(p.cfg.Nonce() % uint64(maxDelay))
	return p.Begin(now, &pause{until: min(now+delay, p.cfg.Deadline)}, p.peek)
}

// peek reads the replica states without a ballot, so that no other proposer is preempted. It checks whether the
// condition still holds. If many proposers race with the same condition, the losers fail here. The proposer takes a
// ballot anyway if the caller's previous change was refused too and the object accepts only compare-and-set. The next
// change can use that ballot; see [Last].
//
// A change whose record was refused also learns its outcome here. The change must learn the outcome soon, because the
// lineage drops a change after [record.MaxDone] later changes.
func (p *Proposer) peek(now time.Duration) quorum.Out {
	if p.change.If.isNone() || len(p.sent) > 0 && p.outbid == 1 || now >= p.cfg.Deadline {
		return p.propose(now)
	}
	m := quorum.NewPrepare(p.cfg, wire.Prepare{ID: p.change.Record.ID, Limit: p.limit})
	return p.Begin(now, m, func(now time.Duration) quorum.Out {
		states, _, err := m.Result()
		if err != nil {
			return p.fail(err)
		}
		if p.union, err = join(states, &p.cfg); err != nil {
			return p.fail(err)
		}
		competes := p.change.Last.Lost && p.union.replicaState.BaseOp.IsStrict()
		refused := p.union.agreed && !p.holds()
		switch {
		case refused && len(p.sent) > 0 && p.isOver():
			return p.decide(now)
		case refused && len(p.sent) == 0 && !competes:
			p.err, p.last = p.refusal(), p.unchanged()
			return p.End()
		case p.isUnderWay(states):
			if p.backoffs++; len(p.sent) > 0 {
				p.backoffs = 1 // check again soon, before other clients have made many changes
			}
			return p.backOff(now, backoff.Policy{First: yieldTime / 16, Max: 4 * yieldTime}.Delay(p.backoffs))
		}
		return p.propose(now)
	})
}

// yieldTime is how long [Proposer.peek] waits before outbidding another proposer that has just
// obtained a promise.
const yieldTime = 40 * time.Millisecond

// isUnderWay reports whether another proposer has just obtained a promise and has not stored
// its record yet. Outbidding it would cost both proposers another attempt.
func (p *Proposer) isUnderWay(states []quorum.Promise) bool {
	newest := p.union.replicaState.Newest
	for i := range states {
		if newest.Less(states[i].Promised) {
			newest = states[i].Promised
		}
	}
	switch newest {
	case p.union.replicaState.Newest, p.ballot, p.change.Last.Ballot: // the newest ballot is already stored, or belongs to this proposer
		return false
	}
	return time.Duration(p.cfg.Clock()-newest.Time).Abs() < yieldTime
}

// promised continues once a quorum has promised the ballot.
func (p *Proposer) promised(now time.Duration, promises []quorum.Promise) quorum.Out {
	if p.change.PromisesOnly {
		p.version, p.promises = p.ballot, promises
		return p.End()
	}
	u, err := join(promises, &p.cfg)
	if err != nil {
		return p.fail(err)
	}
	u.agreed = u.agreed && u.supersedesAll(p.change.Disputed)
	if p.change.Settles && !p.change.Edit.Above.Less(u.replicaState.Base) {
		u.agreed = false
	}
	p.versioning, p.migrating = p.cfg.Plan.Versioning, p.cfg.Plan.Migrating
	settled := u.settled(promises, p.known)
	for i := range promises {
		p.known[promises[i].Group] = promises[i].ReplicaState.Watermark
	}
	switch {
	case u.truncated && p.mustConvert(u) && p.limit < wire.MaxFetchEntries:
		p.limit = wire.MaxFetchEntries
		return p.prepare(now)
	case u.truncated && p.mustConvert(u) && u.agreed: // the caller will store a copy of the content
	case u.truncated && (!u.agreed || p.change.Record.Op == record.OpAppend):
		if p.limit == wire.MaxFetchEntries {
			return p.fail(foci.Errorf(foci.TooLarge, "the object has over %d appends: replace it with a put", wire.MaxFetchEntries))
		}
		p.limit = wire.MaxFetchEntries
		return p.prepare(now)
	case !settled:
		return p.prepare(now)
	}
	p.union, p.promises = u, promises
	return p.decide(now)
}

// fail returns an error to the caller.
func (p *Proposer) fail(err error) quorum.Out {
	if len(p.sent) > 0 && foci.KindOf(err) != foci.OutcomeUnknown {
		err = &foci.Error{Kind: foci.OutcomeUnknown, Msg: "the change may have taken effect, or may still take effect", Fix: "read the object to check", Err: err}
	}
	p.err = err
	return p.End()
}

// pause is a stage that only waits until a given time.
type pause struct{ until time.Duration }

func (s *pause) Start(time.Duration) quorum.Out { return quorum.Out{Wake: max(s.until, 1)} }

func (s *pause) Wake(now time.Duration) quorum.Out {
	if now < s.until {
		return quorum.Out{Wake: s.until}
	}
	return quorum.Out{Done: true}
}

func (s *pause) Answer(time.Duration, quorum.RequestID, quorum.Answer) quorum.Out {
	return quorum.Out{Wake: max(s.until, 1)}
}

func (s *pause) Replan(time.Duration, quorum.Plan) quorum.Out {
	return quorum.Out{Wake: max(s.until, 1)}
}

func (s *pause) Idle() bool { return true }
