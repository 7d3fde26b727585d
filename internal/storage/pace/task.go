package pace

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/foci-store/foci/internal/core/disksched"
	"github.com/foci-store/foci/internal/core/rate"
)

// Priority is the importance of background work.
type Priority = disksched.Priority

// The priorities, which package disksched describes.
const (
	Low     = disksched.Low
	Normal  = disksched.Normal
	Backlog = disksched.Backlog
	Restore = disksched.Restore
	Reclaim = disksched.Reclaim
)

const (
	// rateSlack is how far work may run ahead of its rate limit.
	rateSlack = 20 * time.Millisecond
	// Under a rate limit, a step holds at most 1/limitedSteps of one second's bytes, but at least minStepBytes.
	limitedSteps = 4
	minStepBytes = 64 << 10
)

// Task is one kind of background work on a device. It is safe for concurrent use, and its callers share the rate limit.
type Task struct {
	device *Device
	rate   func() int64

	mu       sync.Mutex // mu guards the fields below.
	priority Priority
	limiter  rate.Limiter
}

// NewTask returns a task on the device. The rate function returns the task's limit in bytes per second. The task has no
// limit if the function is nil or its result is not positive, or while the priority is [Reclaim].
func (d *Device) NewTask(p Priority, rate func() int64) *Task {
	return &Task{device: d, rate: rate, priority: p}
}

// SetPriority changes the priority of the task's later steps.
func (t *Task) SetPriority(p Priority) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.priority = p
}

// Priority returns the task's priority.
func (t *Task) Priority() Priority {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.priority
}

// limit returns the rate limit in bytes per second, or 0 if there is none.
func (t *Task) limit() int64 {
	if t.rate == nil || t.Priority() == Reclaim {
		return 0
	}
	return max(t.rate(), 0)
}

// StepBytes returns the number of bytes that the next step should read or write.
func (t *Task) StepBytes() int64 {
	bytes, _ := t.step()
	return bytes
}

func (t *Task) step() (bytes int64, length time.Duration) {
	bytes, length = t.device.step(t.Priority())
	if limit := t.limit(); limit > 0 {
		bytes = min(bytes, max(limit/limitedSteps, minStepBytes))
	}
	return bytes, length
}

// Do waits for a turn, and calls the step function during the turn. That function returns a number of bytes, and Do
// then waits until the rate limit allows those bytes, even if the function has failed. Do returns the function's error,
// or the context's cause if the context ends a wait.
func (t *Task) Do(ctx context.Context, step func() (bytes int64, err error)) error {
	ticket, ok := t.device.acquire(t.Priority(), ctx.Done())
	if !ok {
		return context.Cause(ctx)
	}
	bytes, err := step()
	t.device.release(ticket)
	return cmp.Or(err, t.Charge(ctx, bytes))
}

// Charge waits until the rate limit allows the given bytes, for work that has needed no turn. It returns the context's
// cause if the context ends the wait.
func (t *Task) Charge(ctx context.Context, bytes int64) error {
	if !t.pay(bytes, 0, ctx.Done()) {
		return context.Cause(ctx)
	}
	return nil
}

// pay charges finished work to the rate limit, and waits until the limit allows it. The arguments give the work's bytes
// and the time that it has taken. It returns false if stop is closed first.
func (t *Task) pay(bytes int64, took time.Duration, stop <-chan struct{}) bool {
	limit := t.limit()
	if limit == 0 {
		return true
	}
	t.mu.Lock()
	debt := t.limiter.Charge(time.Now().Add(-took), rate.Cost(bytes, limit)) - took
	t.mu.Unlock()
	return debt <= rateSlack || Sleep(debt-rateSlack, stop)
}

// Loop divides a loop over many small items into steps. It belongs to one goroutine.
type Loop struct {
	task *Task
	stop <-chan struct{}

	ticket   disksched.Ticket // ticket is zero unless the loop has the turn.
	began    time.Time
	length   time.Duration // length and maxBytes limit the current step.
	maxBytes int64
	bytes    int64 // bytes counts the bytes that have not yet been charged to the rate limit.
}

// Loop returns a loop that does not have the turn yet. Its waits end when stop is closed.
func (t *Task) Loop(stop <-chan struct{}) *Loop { return &Loop{task: t, stop: stop} }

// Next returns when the caller may process an item of the given size. If the current step is complete, Next first gives
// up the turn and waits for another. It returns false if the loop's stop channel ends that wait.
func (l *Loop) Next(bytes int64) bool {
	var took time.Duration
	if l.ticket != 0 {
		took = time.Since(l.began)
		if took < l.length && l.bytes < l.maxBytes {
			l.bytes += bytes
			return true
		}
		l.Release()
	}
	if !l.task.pay(l.bytes, took, l.stop) {
		return false
	}
	l.bytes = bytes
	var ok bool
	l.ticket, ok = l.task.device.acquire(l.task.Priority(), l.stop)
	l.began = time.Now()
	l.maxBytes, l.length = l.task.step()
	return ok
}

// Release gives up the turn, if the loop has it. Call Release before any other long wait, and at the end of the loop.
func (l *Loop) Release() {
	if l.ticket != 0 {
		l.task.device.release(l.ticket)
		l.ticket = 0
	}
}

// Sleep waits for d. It returns false if stop is closed first.
func Sleep(d time.Duration, stop <-chan struct{}) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-stop:
		return false
	}
}
