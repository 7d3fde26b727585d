package quorum

import (
	"cmp"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// asked records one replica request of an operation: its group and its phase.
type asked struct {
	group foci.Group
	phase int
	ended bool
	node  foci.NodeID // the node that responded or was tried last
}

// op is the state common to all operations: their requests, deadline and result.
type op struct {
	cfg            Config
	requests       []asked
	inlineRequests [inlineRequestCount]asked // initial backing array of requests
	inlineAsks     [inlineGroupCount]Ask     // initial backing array of out.Asks
	phase          int                       // responses from earlier phases are ignored
	awaiting       foci.Epoch
	done           bool
	err            error
	failed         []foci.Replica // the failed requests of this phase
	out            Out
}

// An operation has inline storage for this many groups, and for the requests of a write to
// them: two version queries and three stores. Larger operations allocate.
const (
	inlineGroupCount   = 3
	inlineRequestCount = 5
)

// ask adds a request of the current phase.
func (o *op) ask(g foci.Group, m codec.Message) RequestID {
	if o.requests == nil {
		o.requests = o.inlineRequests[:0]
	}
	if o.out.Asks == nil {
		o.out.Asks = o.inlineAsks[:0]
	}
	request := RequestID(len(o.requests))
	o.requests = append(o.requests, asked{group: g, phase: o.phase})
	o.out.Asks = append(o.out.Asks, Ask{RequestID: request, Group: g, Msg: m})
	return request
}

// observe marks a request as finished. It returns the request's group, and whether the request
// belongs to the current phase. Duplicate and unknown responses are ignored.
func (o *op) observe(request RequestID, a *Answer) (foci.Group, bool) {
	if int(request) >= len(o.requests) || o.requests[request].ended {
		return 0, false
	}
	l := &o.requests[request]
	l.ended, l.node = true, a.Node
	return l.group, l.phase == o.phase
}

// silent returns the groups that have not responded in the current phase.
func (o *op) silent() []foci.Group {
	var gs []foci.Group
	for _, l := range o.requests {
		if l.phase == o.phase && !l.ended {
			gs = append(gs, l.group)
		}
	}
	return gs
}

// begin starts a phase; responses of earlier phases do not count in it.
func (o *op) begin() {
	o.phase++
	o.failed = nil
}

// stale handles a StaleLayout error. If the replica's layout is newer, stale suspends the
// operation until Replan and returns true. A replica with an older layout simply does not count
// toward the quorum.
func (o *op) stale(a *Answer) bool {
	if o.done || foci.KindOf(a.Err) != foci.StaleLayout || a.Epoch <= o.cfg.Plan.Epoch {
		return false
	}
	o.awaiting = a.Epoch
	o.out.Layout = a.Epoch
	return true
}

// replan switches to a newer layout and reports whether the phase must start again.
func (o *op) replan(p Plan) bool {
	if o.done || p.Epoch <= o.cfg.Plan.Epoch {
		return false
	}
	o.cfg.Plan, o.cfg.Ballot = p, foci.Version{}
	o.awaiting = 0
	return true
}

// finish sets the operation's result. Later calls have no effect.
func (o *op) finish(err error) {
	if !o.done {
		invariant.Check(o.phase > 0 || err != nil, "an operation that sent no request cannot succeed")
		o.done, o.err, o.out.Done = true, err, true
		o.out.Wake = 0
	}
}

// expired reports whether the deadline has passed.
func (o *op) expired(now time.Duration) bool { return now >= o.cfg.Deadline }

// wakeAt asks to be woken at t, or at the deadline when that is earlier.
func (o *op) wakeAt(t time.Duration) {
	if o.done {
		o.out.Wake = 0
		return
	}
	o.out.Wake = o.cfg.Deadline
	if t > 0 && t < o.cfg.Deadline {
		o.out.Wake = t
	}
}

// take returns and clears the pending Out. Its Asks are valid until the next event.
func (o *op) take() Out {
	invariant.Check(o.done || o.out.Wake != 0, "an unfinished operation has a wake time")
	out := o.out
	o.out = Out{Wake: out.Wake}
	return out
}

// Idle reports whether the operation has ended and no request is open.
func (o *op) Idle() bool {
	return o.done && !slices.ContainsFunc(o.requests, func(l asked) bool { return !l.ended })
}

// fail records the failure of a request.
func (o *op) fail(g foci.Group, a *Answer, err error) {
	o.failed = append(o.failed, foci.Replica{Group: g, Node: a.Node, Err: err})
}

// explain builds the operation's error, with the outcome at each replica. If the quorum failed and a replica returned
// Denied, explain returns that error, because the other replicas would deny the request too.
func (o *op) explain(k foci.Kind, msg, fix string) error {
	if at := slices.IndexFunc(o.failed, func(r foci.Replica) bool { return isDenied(r.Err) }); at >= 0 && k == foci.NoQuorum {
		return o.failed[at].Err
	}
	e := &foci.Error{Kind: k, Msg: msg, Fix: fix}
	if !mutant.On(mutant.NamelessReplicas) {
		e.Err = o.replicas()
	}
	return e
}

func isDenied(err error) bool { return err != nil && foci.KindOf(err) == foci.Denied }

// replicas returns the outcome of the current phase for each group in the plan.
func (o *op) replicas() foci.Replicas {
	var all foci.Replicas
	for _, g := range o.cfg.Plan.Groups {
		r := o.replica(g)
		if o.cfg.Name != nil && !r.Node.IsZero() {
			r.Name = o.cfg.Name(r.Node)
		}
		all = append(all, r)
	}
	slices.SortFunc(all, func(a, b foci.Replica) int { return cmp.Compare(a.Group, b.Group) })
	return all
}

func (o *op) replica(g foci.Group) foci.Replica {
	for i := len(o.failed) - 1; i >= 0; i-- {
		if o.failed[i].Group == g {
			return o.failed[i]
		}
	}
	r := foci.Replica{Group: g, Err: foci.Errorf(foci.Canceled, "no request was sent")}
	for i := range o.requests {
		switch l := &o.requests[i]; {
		case l.group != g || l.phase != o.phase:
		case !l.ended:
			return foci.Replica{Group: g, Err: foci.Errorf(foci.Stalled, "no answer yet")}
		default:
			r = foci.Replica{Group: g, Node: l.node}
		}
	}
	return r
}
