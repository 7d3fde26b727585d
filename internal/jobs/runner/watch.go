package runner

import (
	"context"
	"errors"
	"time"

	"github.com/foci-store/foci/internal/base/wait"
)

// Watcher is a [Mirror] that can notice when its destination has lost the copies, as a rebuilt store has.
type Watcher interface {
	// Watch checks the destination with a few requests. The runner calls it when a run begins, after deliveries and
	// failed attempts, and once a minute. A delivery counts towards the job's lag until a later call has succeeded.
	Watch(ctx context.Context, d Deliveries) error
}

// Deliveries is the runner's side of one call of [Watcher.Watch].
type Deliveries interface {
	// Comparing reports that a comparison is unfinished, so the destination may lack any key.
	Comparing() bool
	// Arrived reports whether the destination has acknowledged the present state of a key, which was written at the
	// given time.
	Arrived(key string, written time.Time) bool
	// Lost durably requests a comparison of the whole bucket. The reason completes the phrase "comparing all keys because".
	Lost(ctx context.Context, reason string) error
}

// ErrReopen is the result of [Watcher.Watch] if the worker's connection is of no further use. The runner opens a new worker.
var ErrReopen = errors.New("the worker needs a new connection")

const (
	// watchInterval is the shortest time between two calls of Watch, and idleWatchInterval is the longest.
	watchInterval     = time.Second
	idleWatchInterval = time.Minute
)

// watch describes the last call of [Watcher.Watch].
type watch struct {
	// began is when the last successful call began. The delivered field is the job's total of deliveries at that time.
	began     time.Time
	delivered uint64
	errors    uint64 // errors is the job's total of failed attempts at that time.
	// pending reports that no call has succeeded yet, or that the last call has failed.
	pending bool
}

// covers reports whether the destination was found intact after the given number of deliveries.
func (w *watch) covers(delivered uint64) bool { return !w.pending && w.delivered == delivered }

// startWatching calls the worker's Watch until ctx ends.
func (f *follower) startWatching(ctx context.Context, w Watcher) {
	f.change(func(time.Time) { f.watch = &watch{pending: true} })
	f.tasks.Go(func() {
		for ok := true; ok; ok = wait.For(ctx, watchInterval) {
			f.mu.Lock()
			due := !f.watch.covers(f.state.Delivered) || f.watch.errors != f.state.Errors || time.Since(f.watch.began) >= idleWatchInterval
			f.mu.Unlock()
			if due {
				f.retry(ctx, watchStep, func() error { return f.watchOnce(ctx, w) })
			}
		}
	})
}

func (f *follower) watchOnce(ctx context.Context, w Watcher) error {
	f.mu.Lock()
	next := watch{began: time.Now(), delivered: f.state.Delivered, errors: f.state.Errors}
	d := deliveries{f, f.window.Through()}
	f.mu.Unlock()

	err := w.Watch(ctx, d)
	if errors.Is(err, ErrReopen) {
		f.end(errChanged)
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil {
		f.watch.pending = true
		return err
	}
	*f.watch = next
	return nil
}

// through returns the value for State.Through. The value does not advance past a delivery that Watch has yet to
// confirm, because that delivery may have gone to a new, empty bucket. The caller holds f.mu.
func (f *follower) through() time.Time {
	through := f.window.Through()
	if f.watch == nil || f.watch.covers(f.state.Delivered) {
		return through
	}
	limit := f.state.Through
	if f.watch.began.After(limit) {
		limit = f.watch.began
	}
	if through.After(limit) {
		return limit
	}
	return through
}

// deliveries implements [Deliveries].
type deliveries struct {
	f       *follower
	through time.Time
}

func (d deliveries) Comparing() bool {
	d.f.mu.Lock()
	defer d.f.mu.Unlock()
	return d.f.window.Comparison().Needed()
}

func (d deliveries) Arrived(key string, written time.Time) bool {
	d.f.mu.Lock()
	defer d.f.mu.Unlock()
	return written.Before(d.through) && d.f.window.Settled(key)
}

func (d deliveries) Lost(ctx context.Context, reason string) error {
	f := d.f
	f.log.Warn("the destination of a mirror has lost copies", "reason", reason)
	// The saved position can lag behind the window, so only a request in the definition survives a crash.
	if err := f.store.Compare(ctx, f.job.Name); err != nil {
		return err
	}
	asked, err := f.store.Get(ctx, f.job.Name)
	if err != nil {
		return err
	}
	f.change(func(now time.Time) {
		f.window.Lost(f.job.Created, reason, now)
		f.window.Ask(asked.CompareAsked, now)
		f.activeAt = now
	})
	return nil
}
