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

// Prepare is the first phase of a compare-and-set: it collects a quorum of promises of one
// ballot. The nearest groups are asked first, one more whenever one is late or fails.
type Prepare struct {
	op
	msg      wire.Prepare
	asked    int
	open     int
	hedge    time.Duration // when one more group is asked
	promises []Promise
	outbid   foci.Version
	patience time.Duration // until when the others are waited for once one has refused
}

// refusedPatience is the least time for which others are waited for when a group has refused.
const refusedPatience = 10 * time.Millisecond

// Promise is the promise of one group.
type Promise struct {
	Group foci.Group
	*wire.PrepareReply
}

// NewPrepare makes the machine; m is without its target.
func NewPrepare(cfg Config, m wire.Prepare) *Prepare { return &Prepare{op: op{cfg: cfg}, msg: m} }

// Start begins.
func (p *Prepare) Start(now time.Duration) Out {
	p.begin()
	p.asked, p.open, p.outbid = 0, 0, foci.Version{}
	if !mutant.On(mutant.KeepVotes) {
		p.promises = nil
	}
	for p.asked < min(p.cfg.needs(), len(p.cfg.Plan.Groups)) || p.cfg.Hedge == 0 && p.asked < len(p.cfg.Plan.Groups) {
		p.askNext(now)
	}
	return p.give()
}

func (p *Prepare) askNext(now time.Duration) {
	m := p.msg
	g := p.cfg.Plan.Groups[p.asked]
	m.Target = wire.Target{Epoch: p.cfg.Plan.Epoch, Group: g}
	p.ask(g, codec.Message(&m))
	p.asked++
	p.open++
	p.hedge = now + p.cfg.Hedge
}

// Answer ends a leg.
func (p *Prepare) Answer(now time.Duration, leg Leg, a Answer) Out {
	g, current := p.observe(leg, &a)
	if !current || p.done || p.awaiting != 0 || p.stale(&a) {
		return p.give()
	}
	p.open--
	r, ok := a.Msg.(*wire.PrepareReply)
	switch {
	case a.Err != nil:
		p.fail(g, &a, a.Err)
	case !ok || r.Epoch != p.cfg.Plan.Epoch:
		p.fail(g, &a, foci.Errorf(foci.Protocol, "group %d: not a promise of epoch %d", g, p.cfg.Plan.Epoch))
	case r.Outbid: // others may promise all the same, unless they are down
		if p.outbid.IsZero() {
			p.patience = now + max(2*p.cfg.Hedge, refusedPatience)
		}
		if p.outbid.Less(r.Promised) {
			p.outbid = r.Promised
		}
	default:
		p.count(g, r)
		return p.give()
	}
	if p.asked < len(p.cfg.Plan.Groups) {
		p.askNext(now)
	}
	switch {
	case len(p.promises)+p.open >= p.cfg.needs():
	case !p.outbid.IsZero():
		p.finish(nil)
	default:
		p.finish(p.noQuorum(len(p.promises)))
	}
	return p.give()
}

func (p *Prepare) count(g foci.Group, r *wire.PrepareReply) {
	for i := range p.promises {
		invariant.Check(p.promises[i].Group != g || mutant.On(mutant.KeepVotes), "group %d promises once in a phase", g)
	}
	if p.promises = append(p.promises, Promise{g, r}); len(p.promises) >= p.cfg.needs() {
		p.finish(nil)
	}
}

// Wake handles the time of Out.Wake.
func (p *Prepare) Wake(now time.Duration) Out {
	switch {
	case p.done:
	case p.expired(now):
		p.finish(p.noQuorum(len(p.promises)))
	case p.awaiting == 0 && !p.outbid.IsZero() && now >= p.patience:
		p.finish(nil)
	case p.awaiting == 0 && now >= p.hedge && p.asked < len(p.cfg.Plan.Groups):
		p.askNext(now)
	}
	return p.give()
}

// Replan takes a newer layout. The phase starts again, with the same ballot and without the
// promises of earlier owners.
func (p *Prepare) Replan(now time.Duration, plan Plan) Out {
	if p.replan(plan) {
		return p.Start(now)
	}
	return p.give()
}

// Result is the promises of a quorum, once Done. If there is none because of something newer
// that replicas have promised or hold, that is outbid.
func (p *Prepare) Result() (all []Promise, outbid foci.Version, err error) {
	if len(p.promises) < p.cfg.needs() {
		return nil, p.outbid, p.err
	}
	return p.promises, foci.Version{}, p.err
}

// Refused is the newest ballot for which a group refused to promise, though others did; zero: none.
func (p *Prepare) Refused() foci.Version { return p.outbid }

func (p *Prepare) give() Out {
	next := time.Duration(0)
	if p.awaiting == 0 && p.asked < len(p.cfg.Plan.Groups) {
		next = p.hedge
	}
	if p.awaiting == 0 && !p.outbid.IsZero() && (next == 0 || p.patience < next) {
		next = p.patience
	}
	p.wakeAt(next)
	return p.take()
}

// NewFollow makes the machine that stores a ballot for which no [Prepare] was sent, as [Write.Promises] of
// the caller's last one stand for its answer. Something newer may have come since: then it waits a moment
// for all groups, since a ballot that none of them took has certainly not taken effect.
func NewFollow(cfg Config, rec record.Record) *Write {
	w := NewRepeat(cfg, rec)
	w.follows = true
	return w
}

// Promises is what a quorum would answer to a Prepare of the next version after that of a ballot that was
// stored; nil: it was not. Nothing is between the two versions, and a replica that has a ballot takes nothing
// older. So it has promised the next one by that, and below it has nothing but this record.
func (w *Write) Promises() []Promise {
	e := w.rec.Entry
	if !w.done || w.err != nil {
		return nil
	}
	rep := &wire.PrepareReply{Epoch: w.cfg.Plan.Epoch, Vote: record.Vote{Base: e.Version, BaseOp: e.Op, Newest: e.Version}}
	rep.Vote.Include(&e)
	rep.Entries = []wire.FetchedEntry{{Entry: e, Meta: bytes.Clone(record.Standing(e.Op, w.rec.Meta))}}
	all := make([]Promise, 0, len(w.store.acked))
	for _, g := range w.store.acked {
		all = append(all, Promise{g, rep})
	}
	return all
}

// Untaken reports, once Done with an error, that all groups have said that they did not take the record.
func (w *Write) Untaken() bool {
	return w.err != nil && w.sent == 1 && w.store.refused == len(w.cfg.Plan.Groups)
}
