package quorum

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// VersionPoll collects one page of an object's version set from a quorum. It contacts the nearest
// groups first, and one more whenever a group is slow or fails.
type VersionPoll struct {
	op
	msg     wire.VersionSet
	groups  fanOut
	replies []*wire.VersionSetReply
}

// NewVersionPoll returns a machine that sends the request m. The caller leaves the target of m unset.
func NewVersionPoll(cfg Config, m wire.VersionSet) *VersionPoll {
	return &VersionPoll{op: op{cfg: cfg}, msg: m}
}

// Start implements [Machine].
func (p *VersionPoll) Start(now time.Duration) Out {
	p.replies = nil
	p.groups.start(&p.op, now, p, p.cfg.Plan.Groups, p.cfg.needs())
	return p.output()
}

func (p *VersionPoll) request(_ time.Duration, to wire.Target) codec.Message {
	m := p.msg
	m.Target = to
	return &m
}

// Answer handles the result of a replica request.
func (p *VersionPoll) Answer(now time.Duration, request RequestID, a Answer) Out {
	g, current := p.observe(request, &a)
	if !current || p.done || p.awaiting != 0 || p.stale(&a) {
		return p.output()
	}
	p.groups.answered()
	r, ok := a.Msg.(*wire.VersionSetReply)
	switch {
	case a.Err != nil:
		p.fail(g, &a, a.Err)
	case !ok || r.Epoch != p.cfg.Plan.Epoch:
		p.fail(g, &a, foci.Errorf(foci.Protocol, "group %d: the response is not a list of versions of epoch %d", g, p.cfg.Plan.Epoch))
	default:
		if p.replies = append(p.replies, r); len(p.replies) >= p.cfg.needs() {
			p.finish(nil)
		}
		return p.output()
	}
	p.groups.askNext(&p.op, now)
	if len(p.replies)+p.groups.open < p.cfg.needs() {
		p.finish(p.noQuorum(len(p.replies)))
	}
	return p.output()
}

// Wake must be called at the time in Out.Wake.
func (p *VersionPoll) Wake(now time.Duration) Out {
	switch {
	case p.done:
	case p.expired(now):
		p.finish(p.noQuorum(len(p.replies)))
	default:
		p.groups.hedge(&p.op, now)
	}
	return p.output()
}

// Replan switches to a newer layout and asks the groups again.
func (p *VersionPoll) Replan(now time.Duration, plan Plan) Out {
	if p.replan(plan) {
		return p.Start(now)
	}
	return p.output()
}

// Result returns the responses of a quorum after Out.Done.
func (p *VersionPoll) Result() ([]*wire.VersionSetReply, error) { return p.replies, p.err }

func (p *VersionPoll) output() Out {
	p.wakeAt(p.groups.nextHedge(&p.op))
	return p.take()
}
