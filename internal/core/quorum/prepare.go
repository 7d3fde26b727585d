package quorum

import (
	"bytes"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Prepare is the first phase of a compare-and-set: it collects a quorum of promises for one
// ballot. It contacts the nearest groups first, and one more whenever a group is slow or fails.
type Prepare struct {
	op
	msg             wire.Prepare
	groups          fanOut
	promises        []Promise
	outbid          foci.Version
	refusalDeadline time.Duration // after a refusal, when to stop waiting for the other groups
}

// minRefusalWait is the minimum time to wait for the other groups after a refusal.
const minRefusalWait = 10 * time.Millisecond

// Promise is one group's response to a prepare request.
type Promise struct {
	Group foci.Group
	*wire.PrepareReply
}

// NewPrepare returns a machine that sends the prepare request m. The caller leaves the target of m
// unset.
func NewPrepare(cfg Config, m wire.Prepare) *Prepare { return &Prepare{op: op{cfg: cfg}, msg: m} }

// Start implements [Machine].
func (p *Prepare) Start(now time.Duration) Out {
	p.outbid = foci.Version{}
	if !mutant.On(mutant.KeepVotes) {
		p.promises = nil
	}
	p.groups.start(&p.op, now, p, p.cfg.Plan.Groups, p.cfg.needs())
	return p.output()
}

func (p *Prepare) request(_ time.Duration, to wire.Target) codec.Message {
	m := p.msg
	m.Target = to
	return &m
}

// Answer handles the result of a replica request.
func (p *Prepare) Answer(now time.Duration, request RequestID, a Answer) Out {
	g, current := p.observe(request, &a)
	if !current || p.done || p.awaiting != 0 || p.stale(&a) {
		return p.output()
	}
	p.groups.answered()
	r, ok := a.Msg.(*wire.PrepareReply)
	switch {
	case a.Err != nil:
		p.fail(g, &a, a.Err)
	case !ok || r.Epoch != p.cfg.Plan.Epoch:
		p.fail(g, &a, foci.Errorf(foci.Protocol, "group %d: the response is not a promise of epoch %d", g, p.cfg.Plan.Epoch))
	case r.Outbid: // the other groups may still promise, unless they are down
		if p.outbid.IsZero() {
			p.refusalDeadline = now + max(2*p.cfg.Hedge, minRefusalWait)
		}
		if p.outbid.Less(r.Promised) {
			p.outbid = r.Promised
		}
	default:
		p.count(g, r)
		return p.output()
	}
	p.groups.askNext(&p.op, now)
	switch {
	case len(p.promises)+p.groups.open >= p.cfg.needs():
	case !p.outbid.IsZero():
		p.finish(nil)
	default:
		p.finish(p.noQuorum(len(p.promises)))
	}
	return p.output()
}

func (p *Prepare) count(g foci.Group, r *wire.PrepareReply) {
	for i := range p.promises {
		invariant.Check(p.promises[i].Group != g || mutant.On(mutant.KeepVotes), "group %d promises once in a phase", g)
	}
	if p.promises = append(p.promises, Promise{g, r}); len(p.promises) >= p.cfg.needs() {
		p.finish(nil)
	}
}

// Wake must be called at the time in Out.Wake.
func (p *Prepare) Wake(now time.Duration) Out {
	switch {
	case p.done:
	case p.expired(now):
		p.finish(p.noQuorum(len(p.promises)))
	case p.awaiting == 0 && !p.outbid.IsZero() && now >= p.refusalDeadline:
		p.finish(nil)
	default:
		p.groups.hedge(&p.op, now)
	}
	return p.output()
}

// Replan switches to a newer layout. The phase starts again, with the same ballot and without the
// promises of earlier owners.
func (p *Prepare) Replan(now time.Duration, plan Plan) Out {
	if p.replan(plan) {
		return p.Start(now)
	}
	return p.output()
}

// Result returns the promises of a quorum once the machine is done. If there is no quorum
// because replicas have promised or stored a newer version, the outbid result is that version.
func (p *Prepare) Result() (all []Promise, outbid foci.Version, err error) {
	if len(p.promises) < p.cfg.needs() {
		return nil, p.outbid, p.err
	}
	return p.promises, foci.Version{}, p.err
}

// Refused returns the newest ballot that made a group refuse, even if a quorum promised. It
// returns zero if no group refused.
func (p *Prepare) Refused() foci.Version { return p.outbid }

func (p *Prepare) output() Out {
	next := p.groups.nextHedge(&p.op)
	if p.awaiting == 0 && !p.outbid.IsZero() && (next == 0 || p.refusalDeadline < next) {
		next = p.refusalDeadline
	}
	p.wakeAt(next)
	return p.take()
}

// NewFollow returns a machine that stores a ballot without a [Prepare] phase. The [Write.Promises]
// of the caller's previous ballot replace that phase. If a newer version has arrived since, the
// machine waits briefly for all groups, because a ballot that every group refused has certainly not
// taken effect.
func NewFollow(cfg Config, rec record.Record) *Write {
	w := NewRepeat(cfg, rec)
	w.follows = true
	return w
}

// Promises returns the responses that a quorum would give to a Prepare for the version immediately
// after this ballot, or nil if the ballot was not stored.
//
// No version lies between this ballot and the next version, and a replica that holds a ballot accepts nothing older. By
// storing this record the replica has therefore promised the next version, and this record is its entire content below
// that version.
func (w *Write) Promises() []Promise {
	e := w.rec.Entry
	if !w.done || w.err != nil {
		return nil
	}
	rep := &wire.PrepareReply{Epoch: w.cfg.Plan.Epoch, ReplicaState: record.ReplicaState{Base: e.Version, BaseOp: e.Op, Newest: e.Version}}
	rep.ReplicaState.Include(&e)
	rep.Entries = []wire.FetchedEntry{{Entry: e, Meta: bytes.Clone(record.Standing(e.Op, w.rec.Meta))}}
	all := make([]Promise, 0, len(w.store.acked))
	for _, g := range w.store.acked {
		all = append(all, Promise{g, rep})
	}
	return all
}

// Untaken reports whether the write failed and every group confirmed that it did not store the
// record.
func (w *Write) Untaken() bool { return w.untaken }

// finish ends the write. It stores the results of [Write.Untaken] and [Write.Outbid], because the caller may read
// them while late responses arrive.
func (w *Write) finish(err error) {
	if w.done {
		return
	}
	w.op.finish(err)
	w.untaken, w.wasOutbid = err != nil && w.isRefusedByAll(), w.isOutbid()
}
