package oprunner

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	core "github.com/foci-store/foci/internal/core/operation"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Op describes an operation to run.
type Op struct {
	ID       foci.ID // selects the replicas
	Bucket   string
	Scope    wire.Scope // the name that ID is derived from; a member may omit it
	Object   foci.Name  // an alternative to Scope for objects
	Class    foci.Class
	Deadline time.Duration // on the clock of Config.Now
	Trace    foci.TraceID  // 0 = generate a new trace ID
	Among    []foci.Group  // the only groups to contact; nil = all groups of the bucket
	Stall    time.Duration // time without a response after which a replica request stalls; 0 = Config.Stall
	Resends  int           // maximum resends of a stalled replica request; 0 = Config.Resends, < 0 = none
	// IsUnordered lets the operation overtake others with the same ID.
	IsUnordered bool
	// MaxOutage, unless it is 0, fails the requests to a node that has been unreachable for this long.
	MaxOutage time.Duration
	// Timeout applies to an operation with a long payload, and ends the operation if it stops making progress.
	Timeout core.ProgressTimeout
	// Payload is the content of the operation's record, or nil. The operation holds
	// a reference until it is idle.
	Payload *Payload
	// Bodies owns the response bodies. The operation holds a reference until it is
	// idle. If Bodies is nil, the bodies are garbage collected.
	Bodies *Bodies
	// Done is called exactly once, when the result is known. Replica requests may
	// still be in flight: a write keeps sending to reachable nodes for a while, and
	// holds its payload until then.
	Done func()
	// Owner, if not nil, has its Ended method called instead of Done.
	Owner Owner

	ended chan struct{} // if set, is signaled instead of calling Done; see Runner.Wait
}

// Owner is an alternative to [Op.Done] that avoids allocating a closure.
type Owner interface{ Ended() }

// Running is an operation that was started.
type Running struct {
	Op
	lane     *lane
	core     core.Operation
	refs     atomic.Int32 // references to Payload and Bodies: one is held until the operation is idle, another until Done has returned
	scopeBuf [64]byte     // inline buffer for the scope of an object
}

// GiveUp ends the operation for its caller now, as if the deadline had come.
func (o *Running) GiveUp() {
	o.lane.step(func(out []core.Effect, now time.Duration) []core.Effect {
		return o.lane.machine.GiveUp(out, now, &o.core)
	})
}

// Run starts an operation and returns immediately. The returned function is the operation's
// [Running.GiveUp].
func (r *Runner) Run(m quorum.Machine, op Op) (giveUp func()) { return r.Start(m, op).GiveUp }

// Start starts an operation and returns at once.
func (r *Runner) Start(m quorum.Machine, op Op) *Running {
	o := &Running{Op: op}
	o.refs.Store(2)
	if o.Trace == 0 {
		o.Trace = newTrace()
	}
	if op.Object != (foci.Name{}) {
		op.Scope = wire.ObjectScopeIn(o.scopeBuf[:0], op.Object)
	}
	o.core.Op = core.Op{
		Quorum: m, Scope: op.Scope, Class: op.Class, Deadline: op.Deadline, Trace: o.Trace, Stall: op.Stall, Resends: op.Resends,
		Timeout: op.Timeout, MaxOutage: op.MaxOutage, Ref: o,
	}
	if op.Payload != nil {
		op.Payload.hold()
		o.core.Reread = op.Payload.reread()
	}
	op.Bodies.Hold()
	o.lane = r.laneOf(&o.Op)
	o.lane.step(func(out []core.Effect, now time.Duration) []core.Effect {
		return o.lane.machine.Begin(out, now, &o.core)
	})
	return o
}

// Wait runs an operation and blocks until it ends; op.Done is not called. If
// ctx ends first, Wait abandons the operation, and its result reflects what is
// known so far.
func (r *Runner) Wait(ctx context.Context, m quorum.Machine, op Op) {
	ended, isReused := r.waits.Get().(chan struct{})
	if !isReused {
		ended = make(chan struct{}, 1)
	}
	op.ended = ended
	o := r.Start(m, op)
	select {
	case <-ended:
	case <-ctx.Done():
		o.GiveUp()
		<-ended
	}
	r.waits.Put(ended)
}

// notifyCaller notifies the caller that the result is known.
func (o *Running) notifyCaller() {
	if o.ended != nil {
		o.ended <- struct{}{}
		return
	}
	if o.Owner != nil {
		o.Owner.Ended()
		return
	}
	o.Done()
}

// release drops a reference of the operation; the last one releases payload and bodies.
func (o *Running) release() {
	if o.refs.Add(-1) > 0 {
		return
	}
	if o.Payload != nil {
		o.Payload.Release()
	}
	o.Bodies.Release()
}

// Ask sends one request to the replica that the message targets. The done callback is called
// once with the response.
func (r *Runner) Ask(m codec.Message, op Op, done func(quorum.Answer)) (giveUp func()) {
	t := m.(interface{ Aim() *wire.Target }).Aim()
	q := quorum.NewSingle(t.Group, m)
	op.Trace, op.Done = t.Trace, func() { done(q.Result()) }
	return r.Run(q, op)
}

// Call is like Ask, but blocks until the response arrives or ctx ends.
func (r *Runner) Call(ctx context.Context, m codec.Message, op Op) quorum.Answer {
	done := make(chan quorum.Answer, 1)
	giveUp := r.Ask(m, op, func(a quorum.Answer) { done <- a })
	select {
	case a := <-done:
		return a
	case <-ctx.Done():
	}
	giveUp()
	a := <-done
	if a.Err != nil && errors.Is(ctx.Err(), context.Canceled) {
		a.Err = foci.Errorf(foci.Canceled, "the caller canceled the request: %w", a.Err)
	}
	return a
}
