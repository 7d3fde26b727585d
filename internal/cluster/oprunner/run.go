package oprunner

import (
	"context"
	"errors"
	"sync"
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
	ID       foci.ID // its owners are the replicas
	Bucket   string
	Scope    wire.Scope // what the id is made of; a member may leave it out
	Object   foci.Name  // instead of Scope, of an object
	Class    foci.Class
	Deadline time.Duration // on the clock of Config.Now
	Trace    foci.TraceID  // 0 = a new one
	Among    []foci.Group  // the only groups to ask; nil: all of the bucket
	Stall    time.Duration // a leg without an answer for this long is stalled; 0 = Config.Stall
	Resends  int           // of a stalled leg; 0 = Config.Resends, < 0 = none
	// Timeout ends an operation with a long payload when it makes no progress.
	Timeout core.ProgressTimeout
	// Payload is that of the operation's record. The operation holds it until it is
	// idle. It may be nil.
	Payload *Payload
	// Bodies owns the bodies of the replies. The operation holds it until it is idle. If
	// it is nil the collector owns them.
	Bodies *Bodies
	// Done is called exactly once, when the result is known. Legs may still be open
	// then: those of a write go on for a while, unless their node is unreachable,
	// and hold its payload.
	Done func()
	// Owner is called instead of Done, if it is not nil.
	Owner Owner

	ended chan struct{} // gets a signal instead of Done: see Runner.Wait
}

// Owner is called as [Op.Done] is. It takes no memory for a function.
type Owner interface{ Ended() }

// Running is an operation that was started.
type Running struct {
	Op
	runner *Runner
	core   core.Operation
	held   atomic.Int32 // references to Payload and Bodies: one until idle, one until Done has returned
	room   [64]byte     // memory for the scope of an object
}

// GiveUp ends the operation for its caller now, as if the deadline had come.
func (o *Running) GiveUp() {
	r := o.runner
	r.step(func(out []core.Effect, now time.Duration) []core.Effect { return r.machine.GiveUp(out, now, &o.core) })
}

// Run starts an operation. It returns at once; giveUp is [Running.GiveUp].
func (r *Runner) Run(m quorum.Machine, op Op) (giveUp func()) { return r.Start(m, op).GiveUp }

// Start starts an operation and returns at once.
func (r *Runner) Start(m quorum.Machine, op Op) *Running {
	o := &Running{Op: op, runner: r}
	o.held.Store(2)
	if o.Trace == 0 {
		o.Trace = newTrace()
	}
	if op.Object != (foci.Name{}) {
		op.Scope = wire.ObjectScopeIn(o.room[:0], op.Object)
	}
	o.core.Op = core.Op{
		Quorum: m, Scope: op.Scope, Class: op.Class, Deadline: op.Deadline, Trace: o.Trace, Stall: op.Stall, Resends: op.Resends,
		Timeout: op.Timeout, Ref: o,
	}
	if op.Payload != nil {
		op.Payload.hold()
		o.core.Reread = op.Payload.reread()
	}
	op.Bodies.Hold()
	r.step(func(out []core.Effect, now time.Duration) []core.Effect { return r.machine.Begin(out, now, &o.core) })
	return o
}

// waits are pooled, as every get takes one. Each carries one signal to one waiter.
var waits = sync.Pool{New: func() any { return make(chan struct{}, 1) }}

// Wait runs an operation without Done and waits for its end. When ctx ends first, the
// operation is given up and its result says what is known.
func (r *Runner) Wait(ctx context.Context, m quorum.Machine, op Op) {
	ended := waits.Get().(chan struct{})
	op.ended = ended
	o := r.Start(m, op)
	select {
	case <-ended:
	case <-ctx.Done():
		o.GiveUp()
		<-ended
	}
	waits.Put(ended)
}

// answer tells the caller that the result is known.
func (o *Running) answer() {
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
	if o.held.Add(-1) > 0 {
		return
	}
	if o.Payload != nil {
		o.Payload.Release()
	}
	o.Bodies.Release()
}

// Ask sends one question to the replica that is its target. done is called once, with
// the answer.
func (r *Runner) Ask(m codec.Message, class foci.Class, deadline time.Duration, done func(quorum.Answer)) (giveUp func()) {
	t := m.(interface{ Aim() *wire.Target }).Aim()
	q := quorum.NewSingle(t.Group, m)
	return r.Run(q, Op{Class: class, Deadline: deadline, Trace: t.Trace, Done: func() { done(q.Result()) }})
}

// Call is Ask that waits for the answer, or for the end of ctx.
func (r *Runner) Call(ctx context.Context, m codec.Message, class foci.Class, deadline time.Duration) quorum.Answer {
	done := make(chan quorum.Answer, 1)
	giveUp := r.Ask(m, class, deadline, func(a quorum.Answer) { done <- a })
	select {
	case a := <-done:
		return a
	case <-ctx.Done():
	}
	giveUp()
	a := <-done
	if a.Err != nil && errors.Is(ctx.Err(), context.Canceled) {
		a.Err = foci.Errorf(foci.Canceled, "the caller gave up: %w", a.Err)
	}
	return a
}
