package oprunner

import (
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/lockorder"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	core "github.com/foci-store/foci/internal/core/operation"
	"github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/core/txn"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Paths sends the attempts of replica requests to nodes.
type Paths interface {
	// Send passes a request to the first link on the attempt's path, or serves it
	// locally. It returns the same errors as [mesh.Link.Send].
	Send(a *core.Attempt, q *mesh.Request) error
	// Delivered records the outcome of an attempt sent through a relay. It corrects
	// the outcome in d if the error came from the relay itself.
	Delivered(relay, node foci.NodeID, d *txn.Delivery)
	// WhyDown returns why no channel to a node is open; nil if one is open or the
	// reason is unknown.
	WhyDown(node foci.NodeID) error
	// Outage returns how long a node has been unreachable, or 0 if the node is reachable.
	Outage(node foci.NodeID) time.Duration
}

// Layouts uses the layout to decide where the requests of an operation go.
type Layouts interface {
	// Route finds the node of a target, and the path to it. It is called under the
	// runner's lock.
	Route(t txn.Target, class foci.Class) (txn.Path, error)
	// Nearest returns the groups of an object, nearest owner first.
	Nearest(s *layout.Snapshot, bucket string, id foci.ID) []foci.Group
	// Observe records the response time of a request to the given target. It is called under the runner's lock.
	Observe(t txn.Target, s path.Sample)
	// Need calls notify once with a layout of at least the given epoch. deadline is a time on the
	// clock of Config.Now. If the deadline passes first, notify is not called.
	Need(epoch foci.Epoch, until time.Duration, tell func(*layout.Snapshot))
}

// Config configures a Runner.
type Config struct {
	Paths   Paths
	Layouts Layouts
	Traces  *status.Traces
	Now     func() time.Duration // the clock on which deadlines are measured

	Stall   time.Duration // time without a response after which a replica request stalls; 0 = 2 s
	Resends int           // maximum resends of a stalled replica request; 0 = 5
	MaxOps  int           // maximum number of running operations; 0 = 65,536
	MaxHeld int64         // maximum payload bytes held by running operations; 0 = 256 MiB
	Linger  time.Duration // see [core.Config]

	Forward txn.ForwardConfig // which payloads are sent once, through a forwarder; the zero value forwards none

	Self        foci.NodeID // see [txn.Config]
	ExtraWindow func() int64
}

// Runner runs operations.
type Runner struct {
	cfg     Config
	alarm   *alarm
	limits  limits
	drained chan struct{} // signals during shutdown that finished operations have no replica requests left

	mu lockorder.Mutex[lockorder.Operations]

	// Guarded by mu.
	machine *core.Machine
	closing bool

	// waits is a pool of the channels that Wait uses, because every get needs a channel. Each channel carries one signal
	// to one waiter. The pool is not global, because a channel must not move between the bubbles of testing/synctest.
	waits sync.Pool
}

// New returns a runner that initially treats every node as down.
func New(cfg Config) *Runner {
	r := &Runner{cfg: cfg, drained: make(chan struct{}, 1)}
	r.limits.init(cfg.MaxOps, cfg.MaxHeld)
	r.machine = core.New(core.Config{
		// Admit already limits operations before they start. The limits on replica requests are therefore set so high
		// that they are never reached.
		Txn: txn.Config{
			Route: cfg.Layouts.Route, Stall: cfg.Stall, Resends: cfg.Resends, Forward: cfg.Forward, MaxRequests: 1 << 20, MaxBytes: 1 << 40,
			Outage: cfg.Paths.Outage, Self: cfg.Self, ExtraWindow: cfg.ExtraWindow,
		},
		Linger: cfg.Linger, WhyDown: cfg.Paths.WhyDown, Channel: channel, Ended: r.observeLatency,
	})
	r.alarm = newAlarm(cfg.Now, r.tick)
	return r
}

// observeLatency records the response time of a query or fetch.
func (r *Runner) observeLatency(request codec.Message, o txn.Outcome) {
	if s, ok := core.SampleOf(request, &o); ok {
		q := request.(wire.Aimed)
		r.cfg.Layouts.Observe(txn.Target{Group: q.Aim().Group, Backend: q.Aim().Backend, ID: q.About()}, s)
	}
}

// effectBuffers is a pool of effect slices, because every message causes a call to step.
var effectBuffers = sync.Pool{New: func() any { b := make([]core.Effect, 0, 16); return &b }}

// step applies an event to the state machine under the lock, and executes the resulting effects after
// releasing the lock.
func (r *Runner) step(event func(out []core.Effect, now time.Duration) []core.Effect) {
	buf := effectBuffers.Get().(*[]core.Effect)
	r.mu.Lock()
	out := event((*buf)[:0], r.cfg.Now())
	r.prepare(out)
	wake, ok := r.machine.NextWake()
	quiet := r.closing && r.machine.Lingering() == 0
	r.mu.Unlock()
	if ok {
		r.alarm.scheduleBy(wake)
	}
	for i := range out {
		r.execute(&out[i])
	}
	if quiet {
		select {
		case r.drained <- struct{}{}:
		default:
		}
	}
	clear(out)
	*buf = out
	effectBuffers.Put(buf)
}

func (r *Runner) execute(e *core.Effect) {
	switch e.Do {
	case core.Send:
		e.Ref.(*attemptRequest).send()
	case core.Cancel:
		e.Ref.(*attemptRequest).req.Cancel()
	case core.Answer:
		run := e.Op.Ref.(*Running)
		run.notifyCaller()
		run.release()
	case core.Idle:
		e.Op.Ref.(*Running).release()
	case core.NeedLayout:
		o, deadline := e.Op, e.Until // copy, because e is reused
		r.cfg.Layouts.Need(e.Epoch, deadline, func(s *layout.Snapshot) { r.replan(o, deadline, s) })
	}
}

// replan gives an operation the layout that it was waiting for. If the bucket
// is still being created in that layout, replan waits for the next layout.
func (r *Runner) replan(o *core.Operation, deadline time.Duration, s *layout.Snapshot) {
	run := o.Ref.(*Running)
	groups := run.Among
	if groups == nil {
		if _, created := s.PlannedBy(run.Bucket); !created {
			r.cfg.Layouts.Need(s.Epoch+1, deadline, func(s *layout.Snapshot) { r.replan(o, deadline, s) })
			return
		}
		groups = r.cfg.Layouts.Nearest(s, run.Bucket, run.ID)
	}
	r.step(func(out []core.Effect, now time.Duration) []core.Effect {
		return r.machine.Replan(out, now, o, s.PlanFor(run.Bucket, s.Epoch, groups))
	})
}

// tick handles the timeouts of the state machine that have expired.
func (r *Runner) tick() {
	r.step(func(out []core.Effect, now time.Duration) []core.Effect {
		for _, a := range r.machine.ToPoll(now) {
			q := &a.Ref.(*attemptRequest).req
			own, others := q.Moved()
			r.machine.Progress(now, a, own, others)
			r.machine.Uploaded(now, a, q.Written())
		}
		return r.machine.Tick(out, now)
	})
}

// PeerUp records that a channel to a node is open, and sends the replica
// requests that were waiting for that node or for a path.
func (r *Runner) PeerUp(node foci.NodeID) {
	r.step(func(out []core.Effect, now time.Duration) []core.Effect {
		return r.machine.RouteChanged(r.machine.PeerUp(out, now, node), now)
	})
}

// PeerDown records that no channel to a node is open.
func (r *Runner) PeerDown(node foci.NodeID) {
	r.step(func(out []core.Effect, now time.Duration) []core.Effect { return r.machine.PeerDown(out, now, node) })
}

// RouteChanged retries path selection for replica requests that have no path.
func (r *Runner) RouteChanged() {
	r.step(r.machine.RouteChanged)
}

// Linger waits a limited time for the replica requests of finished operations, and for their hints. A hint is sent if a
// replica did not respond, and asks another replica to repair the missed write later.
func (r *Runner) Linger() {
	timeout := r.cfg.Linger
	if timeout == 0 {
		timeout = core.DefaultLinger
	}
	timeout += core.HintPatience
	end := time.NewTimer(timeout)
	defer end.Stop()
	for {
		r.mu.Lock()
		r.closing = true
		r.mu.Unlock()
		r.step(r.machine.Closing)
		r.mu.Lock()
		lingers := r.machine.Lingering() > 0
		r.mu.Unlock()
		if !lingers {
			return
		}
		select {
		case <-r.drained: // check again: more operations may have started to linger
		case <-end.C:
			return
		}
	}
}

// Close ends all operations. It may be called twice.
func (r *Runner) Close() {
	r.step(r.machine.Close)
	r.alarm.close()
}
