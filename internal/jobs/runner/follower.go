package runner

import (
	"context"
	"errors"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/jobwindow"
	"github.com/foci-store/foci/internal/remote/job"
)

// follower drives a [Mirror] or a [Notifier]. It does the I/O for a window of package jobwindow.
type follower struct {
	*run
	cursor client.ChangeCursor // cursor is where the run's feed begins.
	tasks  sync.WaitGroup

	// run.mu guards the fields below.
	window *jobwindow.Window[job.Change]
	// deliver performs a task. It is nil while no task may start.
	deliver func(w *Work, t *jobwindow.Task[job.Change]) error
	timer   *time.Timer
	// room is signaled when the window has changed. The due field is signaled when a comparison may be due.
	room, due *sync.Cond
	watch     *watch // watch is nil unless the worker is a [Watcher].
}

func (f *follower) busy() bool { return f.window.Running() > 0 }

func (f *follower) ask(asked time.Time) {
	now := time.Now()
	if f.window.Ask(asked, now) {
		f.activeAt = now
		f.pump(now)
	}
}

func (f *follower) drive(ctx context.Context, w Worker) error {
	var deliver func(*Work, *jobwindow.Task[job.Change]) error
	source := &source{follower: f}
	if m, ok := w.(Mirror); ok && f.job.Kind == job.Mirror {
		deliver = func(work *Work, _ *jobwindow.Task[job.Change]) error { return f.apply(m, work) }
		if filter, ok := m.(Filter); ok {
			source.admit = filter.Admit
		}
		f.tasks.Go(func() { f.compare(ctx, m) })
		if watcher, ok := m.(Watcher); ok {
			f.startWatching(ctx, watcher)
		}
	} else if n, ok := w.(Notifier); ok && f.job.Kind == job.Notification {
		deliver, source.admit = func(work *Work, t *jobwindow.Task[job.Change]) error { return f.notify(n, work, t) }, n.Admit
	} else {
		return errWrongWorker(w)
	}
	f.change(func(time.Time) { f.deliver = deliver })
	stopped := make(chan struct{})
	context.AfterFunc(ctx, func() {
		f.change(func(time.Time) { f.deliver = nil })
		f.due.Broadcast()
		close(stopped)
	})
	source.follow(ctx)
	<-stopped
	f.tasks.Wait()
	return nil
}

// change changes the window, and starts the tasks that become possible.
func (f *follower) change(change func(now time.Time)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	change(now)
	f.pump(now)
}

// pump starts all tasks that the window offers, and sets the timer. The caller holds f.mu.
func (f *follower) pump(now time.Time) {
	defer f.room.Broadcast()
	if f.timer != nil {
		f.timer.Stop()
	}
	deliver := f.deliver
	if deliver == nil || f.lease.Err() != nil {
		return
	}
	for task, ok := f.window.Next(now); ok; task, ok = f.window.Next(now) {
		f.tasks.Go(func() { f.perform(deliver, &task) })
	}
	if f.window.Comparison().Needed() {
		f.due.Signal()
	}
	switch at := f.window.Wake(now); {
	case at.IsZero():
	case f.timer == nil:
		f.timer = time.AfterFunc(at.Sub(now), func() { f.change(func(time.Time) {}) })
	default:
		f.timer.Reset(at.Sub(now))
	}
}

// await waits on a condition variable until the holds function returns true, and reports whether ctx is still active.
// The context must end together with that of drive.
func (f *follower) await(ctx context.Context, signal *sync.Cond, holds func() bool) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for ctx.Err() == nil && !holds() {
		signal.Wait()
	}
	return ctx.Err() == nil
}

func (f *follower) perform(deliver func(*Work, *jobwindow.Task[job.Change]) error, t *jobwindow.Task[job.Change]) {
	work := &Work{Key: t.Key, Full: t.Full, Changes: make([]client.Change, len(t.Changes))}
	for i, c := range t.Changes {
		work.Changes[i] = c.Of(t.Key)
	}
	err := f.protect(func() error { return deliver(work, t) })
	result := jobwindow.Result{Outcome: jobwindow.Failed, Reason: f.reasonOf(err), Done: work.Done, Pause: PauseOf(err)}
	switch {
	case err == nil:
		result.Outcome = jobwindow.Delivered
	case errors.Is(err, ErrSkipped):
		result.Outcome = jobwindow.Skipped
	case IsDeferred(err):
		result.Outcome = jobwindow.Deferred
	case IsRefused(err):
		result.Outcome = jobwindow.Refused
	}
	f.change(func(now time.Time) {
		if abandoned := f.finished(err, now); !abandoned { // An abandoned task stays in the window, and keeps the cursor from advancing.
			f.window.Finish(t.Key, result, now)
		}
	})
}

// apply copies a key, unless the bucket has been removed. The earlier check of the key's batch does not prove that the
// bucket's name still refers to the mirror's bucket, because the key may have waited a long time, or may come from a
// comparison.
func (f *follower) apply(m Mirror, work *Work) error {
	removed, err := f.store.BucketRemoved(f.working, &f.job)
	switch {
	case err != nil:
		return err
	case removed:
		f.end(errChanged) // The next run reports the removal.
		return errBucketRemoved
	}
	return m.Apply(f.working, work)
}

func (f *follower) notify(n Notifier, work *Work, t *jobwindow.Task[job.Change]) error {
	if t.Key != jobwindow.GapKey {
		return n.Notify(f.working, work)
	}
	for _, gap := range t.Changes {
		if err := n.NotifyGap(f.working, time.Unix(0, gap.Time), time.Unix(0, gap.GapEnd)); err != nil && !errors.Is(err, ErrSkipped) {
			return err
		}
		work.Done++
	}
	return nil
}

// compare runs the comparisons that the window asks for, until ctx ends.
func (f *follower) compare(ctx context.Context, m Mirror) {
	var c jobwindow.Comparison
	begin := func() (ok bool) {
		c, ok = f.window.BeginComparison(time.Now())
		return ok
	}
	for f.await(ctx, f.due, begin) {
		f.log.Info("comparing a mirror with its source", "reason", c.Reason)
		state := &comparison{follower: f, ctx: ctx, position: c.Position}
		// A worker may return nil after it was stopped, but only a complete comparison may count.
		if f.retry(ctx, compareStep, func() error { return m.Compare(ctx, state) }) && ctx.Err() == nil {
			f.change(func(now time.Time) { f.window.Compared(); f.activeAt = now })
		}
	}
}

// comparison implements [Comparison].
type comparison struct {
	*follower
	ctx      context.Context
	position string // run.mu guards position.
}

func (c *comparison) Position() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.position
}

func (c *comparison) Check(ctx context.Context, key string) error {
	defer context.AfterFunc(ctx, func() { c.change(func(time.Time) {}) })()
	if !c.await(c.ctx, c.room, func() bool { return ctx.Err() != nil || c.window.CanCheck() }) || ctx.Err() != nil {
		return errors.Join(c.ctx.Err(), ctx.Err())
	}
	c.change(func(time.Time) { c.window.Check(key) })
	return nil
}

func (c *comparison) Reached(position string) {
	c.change(func(now time.Time) {
		c.state.Progressed, c.activeAt, c.problems.texts[compareStep] = now, now, ""
		if utf8.ValidString(position) && c.ctx.Err() == nil { // JSON would alter invalid UTF-8. A stopped worker may have skipped keys.
			c.position = position
			c.window.Reached(position)
		}
	})
}
