package claims

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// NewAsk returns a machine that reports whether any replica keeps a record of the object that references the upload. It
// changes nothing, so a result of false may be stale by the time it is returned. The machine fails if no group reports
// a reference and some group does not respond.
func NewAsk(cfg quorum.Config, u Upload, object foci.ID) *Machine[bool] {
	m := newMachine[bool](cfg, u)
	m.start = func(now time.Duration) quorum.Out {
		return m.ask(now, object, func(_ time.Duration, p *poll) quorum.Out { return m.finish(p.referenced) })
	}
	return m
}

func (o *operation) newPoll(object foci.ID) *poll {
	p := &poll{plan: o.Config.Plan, deadline: o.Config.Deadline, request: wire.Referenced{Object: object, Upload: o.upload.ID}}
	if mutant.On(mutant.QuorumAsked) {
		p.plan.Groups = p.plan.Groups[:len(p.plan.Groups)/2+1]
	}
	return p
}

func (o *operation) ask(now time.Duration, object foci.ID, next func(time.Duration, *poll) quorum.Out) quorum.Out {
	p := o.newPoll(object)
	return o.Begin(now, p, func(now time.Duration) quorum.Out {
		if p.err != nil && !p.referenced {
			return o.Fail(p.err)
		}
		return next(now, p)
	})
}

// unreferenced checks that no replica references the upload. It also ensures that no repair can bring a reference back.
func (o *operation) unreferenced(now time.Duration, object foci.ID, next func(time.Duration, bool) quorum.Out) quorum.Out {
	return o.ask(now, object, func(now time.Duration, p *poll) quorum.Out {
		if p.referenced || !p.basesDiffer || mutant.On(mutant.BasesUncompared) {
			return next(now, !p.referenced)
		}
		// A replica may have sent a manifest record to a second replica and then replaced its own copy. The manifest record
		// would still be current on the second replica, which lacks the newer base.
		cfg := o.Config
		cfg.Level = foci.All
		r := quorum.NewRead(cfg, object, 0)
		return o.Begin(now, r, func(now time.Duration) quorum.Out {
			if _, err := r.Result(); err != nil {
				return o.Fail(err)
			}
			return next(now, true)
		})
	})
}

// poll sends a [wire.Referenced] request to every group. It ends when all have responded, or when one
// reports a reference.
type poll struct {
	plan     quorum.Plan
	deadline time.Duration
	request  wire.Referenced

	open, responses int
	done            bool
	base            foci.Version
	basesDiffer     bool
	referenced      bool
	err             error
}

// Start implements [quorum.Machine].
func (p *poll) Start(time.Duration) quorum.Out {
	out := quorum.Out{Wake: p.deadline}
	for i, g := range p.plan.Groups {
		m := p.request
		m.Target = wire.Target{Epoch: p.plan.Epoch, Group: g}
		out.Asks = append(out.Asks, quorum.Ask{RequestID: quorum.RequestID(i), Group: g, Msg: &m})
	}
	p.open = len(out.Asks)
	return out
}

// Answer implements [quorum.Machine].
func (p *poll) Answer(_ time.Duration, request quorum.RequestID, a quorum.Answer) quorum.Out {
	if p.open--; p.done {
		return quorum.Out{}
	}
	reply, ok := a.Msg.(*wire.ReferencedReply)
	switch {
	case a.Err != nil:
		p.err = foci.Errorf(foci.Busy, "group %d cannot confirm that the content is unused: %w", p.plan.Groups[request], a.Err)
	case !ok:
		p.err = foci.Errorf(foci.Protocol, "unexpected response type %T", a.Msg)
	default:
		p.basesDiffer = p.basesDiffer || p.responses > 0 && reply.Base != p.base
		p.base, p.referenced = reply.Base, reply.Referenced
		p.responses++
	}
	if p.done = p.open == 0 || p.referenced; p.done {
		return quorum.Out{Done: true}
	}
	return quorum.Out{Wake: p.deadline}
}

// Wake implements [quorum.Machine].
func (p *poll) Wake(now time.Duration) quorum.Out {
	switch {
	case p.done:
		return quorum.Out{}
	case now < p.deadline:
		return quorum.Out{Wake: p.deadline}
	}
	p.done, p.err = true, foci.Errorf(foci.Busy, "%d groups did not confirm in time that the content is unused", p.open)
	return quorum.Out{Done: true}
}

// Replan does not repeat the requests, because all responses must be from one epoch.
func (p *poll) Replan(now time.Duration, _ quorum.Plan) quorum.Out { return p.Wake(now) }

// Idle implements [quorum.Machine].
func (p *poll) Idle() bool { return p.done && p.open == 0 }
