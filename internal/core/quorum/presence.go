package quorum

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Presence checks that a chunk is stored and has not been freed. It uses the version query
// of a write, so the right to write is enough and no content is transferred.
//
// Presence asks as many groups as the level needs. If none of them has the chunk, it asks the
// other groups too, because the chunk may have been stored with a lower level.
type Presence struct {
	op
	query   versionQuery
	version foci.Version
}

// NewPresence returns the machine that looks for the chunk with this ID and version.
func NewPresence(cfg Config, id foci.ID, version foci.Version) *Presence {
	return &Presence{op: op{cfg: cfg}, query: versionQuery{id: id, intent: wire.ForWrite}, version: version}
}

// Start implements [Machine].
func (p *Presence) Start(now time.Duration) Out {
	p.query.start(&p.op, now, p.cfg.Plan.Groups)
	return p.output()
}

// Answer handles the result of a replica request.
func (p *Presence) Answer(now time.Duration, request RequestID, a Answer) Out {
	g, current := p.observe(request, &a)
	if !current || p.done || p.awaiting != 0 || p.stale(&a) {
		return p.output()
	}
	if _, err := p.query.answer(&p.op, now, g, &a); err != nil {
		p.finish(err)
	} else if len(p.query.states) >= p.cfg.needs() {
		p.decide(now)
	}
	return p.output()
}

// decide ends the operation if the responses allow it, and otherwise asks the remaining groups.
func (p *Presence) decide(now time.Duration) {
	q, found := &p.query, false
	for i := range q.states {
		newest := q.states[i].reply.ReplicaState.Newest
		if p.version.Less(newest) { // Only the record that frees a chunk is newer than the chunk.
			p.finish(foci.Errorf(foci.Gone, "the chunk has been freed"))
			return
		}
		found = found || newest == p.version
	}
	switch {
	case found:
		p.finish(nil)
	case len(q.states) == len(q.groups.order):
		p.finish(foci.Errorf(foci.Gone, "the chunk is not stored in this cluster"))
	case !q.groups.hasUnasked() && q.groups.open == 0:
		p.finish(p.undecided())
	default:
		for q.groups.hasUnasked() {
			q.groups.askNext(&p.op, now)
		}
	}
}

func (p *Presence) undecided() error {
	return p.explain(foci.NoQuorum, "the groups that responded do not have the chunk", "run foci node ls to see which nodes are down")
}

// Wake must be called at the time in Out.Wake.
func (p *Presence) Wake(now time.Duration) Out {
	if !p.done && p.expired(now) && len(p.query.states) >= p.cfg.needs() {
		p.finish(p.undecided())
	}
	p.query.wake(&p.op, now)
	return p.output()
}

// Replan switches to a newer layout and asks the groups again.
func (p *Presence) Replan(now time.Duration, plan Plan) Out {
	if p.replan(plan) {
		p.query.start(&p.op, now, plan.Groups)
	}
	return p.output()
}

// Result returns nil if the chunk is stored. Call it after Out.Done. The error has the kind Gone if
// the chunk was freed or no group has it.
func (p *Presence) Result() error { return p.err }

func (p *Presence) output() Out {
	p.wakeAt(p.query.next(&p.op))
	return p.take()
}
