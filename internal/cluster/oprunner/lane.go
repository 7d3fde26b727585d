package oprunner

import (
	"sync"
	"time"

	"github.com/foci-store/foci/internal/base/lockorder"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	core "github.com/foci-store/foci/internal/core/operation"
	"github.com/foci-store/foci/internal/core/txn"
)

// lane is one state machine with its lock and its timer. An operation stays in one lane.
type lane struct {
	*Runner
	alarm *alarm

	mu lockorder.Mutex[lockorder.Operations]

	// Guarded by mu.
	machine *core.Machine
	// isAwaited reports that [Runner.Linger] waits for this lane's signal.
	isAwaited bool
}

func newLane(r *Runner) *lane {
	cfg := &r.cfg
	l := &lane{Runner: r, machine: core.New(core.Config{
		// Admit already limits operations before they start. The limits on replica requests are therefore set so high
		// that they are never reached.
		Txn: txn.Config{
			Route: cfg.Layouts.Route, Stall: cfg.Stall, Resends: cfg.Resends, Forward: cfg.Forward, MaxRequests: 1 << 20, MaxBytes: 1 << 40,
			Outage: cfg.Paths.Outage, Self: cfg.Self, ExtraWindow: cfg.ExtraWindow,
		},
		Linger: cfg.Linger, WhyDown: cfg.Paths.WhyDown, Channel: channel, Ended: r.observeLatency,
	})}
	l.alarm = newAlarm(cfg.Now, l.tick)
	return l
}

// effectBuffers is a pool of effect slices, because every message causes a call to step.
var effectBuffers = sync.Pool{New: func() any { b := make([]core.Effect, 0, 16); return &b }}

// step applies an event to the state machine under the lock, and executes the resulting effects after
// releasing the lock.
func (l *lane) step(event func(out []core.Effect, now time.Duration) []core.Effect) {
	buf := effectBuffers.Get().(*[]core.Effect)
	l.mu.Lock()
	out := event((*buf)[:0], l.cfg.Now())
	l.prepare(out)
	wake, ok := l.machine.NextWake()
	quiet := l.isAwaited && l.machine.Lingering() == 0
	l.isAwaited = l.isAwaited && !quiet
	l.mu.Unlock()
	if ok {
		l.alarm.scheduleBy(wake)
	}
	for i := range out {
		l.execute(&out[i])
	}
	if quiet {
		wait.Signal(l.drained)
	}
	clear(out)
	*buf = out
	effectBuffers.Put(buf)
}

func (l *lane) execute(e *core.Effect) {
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
		l.cfg.Layouts.Need(e.Epoch, deadline, func(s *layout.Snapshot) { l.replan(o, deadline, s) })
	}
}

// replan gives an operation the layout that it was waiting for. If the bucket
// is still being created in that layout, replan waits for the next layout.
func (l *lane) replan(o *core.Operation, deadline time.Duration, s *layout.Snapshot) {
	run := o.Ref.(*Running)
	groups := run.Among
	if groups == nil {
		if _, created := s.PlannedBy(run.Bucket); !created {
			l.cfg.Layouts.Need(s.Epoch+1, deadline, func(s *layout.Snapshot) { l.replan(o, deadline, s) })
			return
		}
		groups = l.cfg.Layouts.Nearest(s, run.Bucket, run.ID)
	}
	l.step(func(out []core.Effect, now time.Duration) []core.Effect {
		return l.machine.Replan(out, now, o, s.PlanFor(run.Bucket, s.Epoch, groups))
	})
}

// tick handles the timeouts of the state machine that have expired.
func (l *lane) tick() {
	l.step(func(out []core.Effect, now time.Duration) []core.Effect {
		for _, a := range l.machine.ToPoll(now) {
			q := &a.Ref.(*attemptRequest).req
			own, others := q.Moved()
			l.machine.Progress(now, a, own, others)
			l.machine.Uploaded(now, a, q.Written())
		}
		return l.machine.Tick(out, now)
	})
}

// beginClosing prepares the lane for shutdown, and returns the number of operations that linger. If there are any, the
// lane signals [Runner.drained] when the last has ended.
func (l *lane) beginClosing() int {
	l.step(l.machine.Closing)
	l.mu.Lock()
	defer l.mu.Unlock()
	lingering := l.machine.Lingering()
	l.isAwaited = lingering > 0
	return lingering
}
