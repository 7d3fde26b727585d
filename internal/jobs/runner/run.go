package runner

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"runtime/debug"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/lock"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
)

const (
	// tick is the interval at which a run checks its lock and its definition.
	tick = 500 * time.Millisecond
	// drainTimeout is how long the running tasks may continue when a run ends.
	drainTimeout = 2 * time.Second
	// grace is how long after a takeover the former runner's requests may still arrive. That runner cancels its
	// requests before its lock expires, so the period must cover only the network and the destination.
	grace = 15 * time.Second
)

// stepBackoff spaces the attempts of a step that concerns the whole job, such as opening the worker.
var stepBackoff = backoff.Policy{First: 250 * time.Millisecond, Max: 10 * time.Second}

// driver is the part of a run that differs between jobs with a feed and periodic jobs. The caller holds run.mu during
// every call except drive.
type driver interface {
	// drive uses the worker until ctx ends, and returns when all the worker's calls have returned. Deliveries use
	// run.working instead of ctx. It fails if the worker has the wrong type.
	drive(ctx context.Context, w Worker) error
	// ask passes on Job.CompareAsked.
	ask(asked time.Time)
	// busy reports whether a delivery is in flight.
	busy() bool
	// checkpoint stores the position and the status in run.state. If the retry records must be saved before that
	// state, it returns them with their revision. Otherwise the revision is 0.
	checkpoint(now time.Time) (records []job.Failure, revision uint64)
}

// run is one node's work on one definition of a job.
type run struct {
	*slot
	job   job.Job
	log   *slog.Logger
	lease *lock.Session
	fence client.Fence
	began bool // began reports that the run has got past its start.

	// destination is the version of the destination's definition, or zero if there is no such destination.
	destination foci.Version
	end         context.CancelCauseFunc // end ends the run.
	working     context.Context         // working ends when deliveries must be abandoned.
	driver      driver

	saving wait.Mutex // saving serializes saves, and guards stored.
	stored job.State  // stored is the last state that this run has written.

	mu       sync.Mutex // mu guards the fields below and the driver.
	state    job.State
	problems problems
	// confirmedAt is the latest time at which the destination's definition was certainly unchanged.
	confirmedAt time.Time
	// activeAt is when something last happened that is worth a prompt save.
	activeAt time.Time
	// finishedAt is when a delivery last returned, and abandoned reports that a delivery was canceled.
	finishedAt time.Time
	abandoned  bool
	// savedRecords describes the last write of the retry records.
	savedRecords recordsWrite
}

func newRun(s *slot, lease *lock.Session, fence client.Fence) *run {
	j := s.order.Load().job
	return &run{slot: s, job: j, log: s.Log.With("job", j.Name), lease: lease, fence: fence}
}

// run returns the reason for which the run has ended.
func (r *run) run(outer context.Context) error {
	ctx, end := context.WithCancelCause(outer)
	defer end(nil)
	working, abandon := context.WithCancel(context.WithoutCancel(outer))
	defer abandon()
	r.end, r.working = end, working
	if err := r.start(ctx); err != nil {
		return err
	}
	r.began = true
	r.log.Info("running a job")
	var running sync.WaitGroup
	worked := make(chan struct{})
	running.Go(func() { defer close(worked); r.work(ctx) })
	running.Go(func() { r.saveRegularly(ctx) })
	heldAt := r.supervise(ctx)
	select {
	case <-worked:
	case <-time.After(r.drainTime()):
	case <-r.lease.Done():
	}
	abandon()
	running.Wait()
	r.finish(outer, heldAt)
	r.log.Info("stopped a job", "reason", context.Cause(ctx))
	return context.Cause(ctx)
}

func (r *run) drainTime() time.Duration {
	if r.isBusy() {
		return drainTimeout
	}
	return 0
}

func (r *run) isBusy() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.driver.busy()
}

// start loads the state, and announces the run before anything is sent.
func (r *run) start(ctx context.Context) error {
	r.confirmedAt = time.Now()
	target, err := r.readDestination(ctx, &r.destination)
	if err != nil {
		return err
	}
	if r.state, err = r.store.ClaimState(ctx, r.job.ID, r.fence); err != nil {
		return err
	}
	now := time.Now()
	r.problems.inherit(&r.state, now)
	if r.job.Kind == job.Mirror {
		r.state.Downtimes = r.state.DowntimesUntil(now)
	}
	if r.job.Kind.Traits().Periodic {
		r.driver = newRounds(r, target)
	} else if r.driver, err = newFollower(ctx, r, target); err != nil {
		return err
	}
	if r.state.Start == 0 {
		r.state.Progressed = now
	}
	r.state.Start, r.state.Node, r.state.Stopped, r.state.Settled, r.state.Activity = r.job.Start.Number, r.Node, false, false, ""
	if r.activeAt = now; target != "" {
		r.state.Target = target
	}
	if err := r.save(ctx); err != nil {
		return err
	}
	// Read the definition after the save. A command may pause the job and then see from the saved state that the job is
	// stopped. With this order, such a job stays stopped.
	current, err := r.store.Get(ctx, r.job.Name)
	if foci.KindOf(err) == foci.NotFound || err == nil && !sameRun(current, r.job) {
		err = errChanged
	}
	if err != nil {
		r.finish(ctx, now)
	}
	return err
}

// sameRun reports whether a run can continue although the definition has changed from a to b.
func sameRun(a, b job.Job) bool {
	a.CompareAsked, a.Resumed = b.CompareAsked, b.Resumed
	return reflect.DeepEqual(a, b)
}

// readDestination stores the version of the destination's definition, and returns a text that changes when the
// destination points to another address. Both are zero if the destination cannot be used. The worker reports the
// reason.
func (r *run) readDestination(ctx context.Context, version *foci.Version) (target string, err error) {
	if !r.job.NeedsDestination() {
		return "", nil
	}
	d, err := destination.OnNode(r.store.Session, r.Keys).Get(ctx, r.job.Destination)
	if k := foci.KindOf(err); err != nil && (k == foci.NotFound || k == foci.Invalid || k == foci.Corrupt || k == foci.Internal) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	*version = d.Version
	return job.TargetOf(d), nil
}

// supervise ends the run when the lock is lost or the definition changes, and returns when the run has ended. The
// result is the last time at which the node certainly held the lock.
func (r *run) supervise(ctx context.Context) (heldAt time.Time) {
	heldAt = time.Now()
	preferredAt := heldAt
	for ok := true; ok; ok = wait.For(ctx, tick) {
		now, o := time.Now(), r.order.Load()
		if r.lease.Err() != nil {
			r.end(errLost)
			break
		}
		if heldAt = now; o.rank == 0 {
			preferredAt, r.yields = now, 0
		}
		r.mu.Lock()
		switch {
		case !sameRun(o.job, r.job):
			r.end(errChanged)
		case now.Sub(preferredAt) > yieldBackoff.Delay(r.yields) && !r.driver.busy():
			r.yields++
			r.end(errYielded)
		default:
			r.driver.ask(o.job.CompareAsked)
		}
		r.mu.Unlock()
	}
	return heldAt
}

// confirm ends the run if the destination has changed, or if a mirror's bucket has been removed. The next call repeats
// a read that fails.
func (r *run) confirm(ctx context.Context) {
	var version foci.Version
	began := time.Now()
	if _, err := r.readDestination(ctx, &version); err == nil && version != r.destination {
		r.end(errChanged)
	} else if err == nil {
		r.mu.Lock()
		r.confirmedAt = began
		r.mu.Unlock()
	}
	if r.job.Kind != job.Notification && !r.hasProblem(bucketStep) {
		if removed, _ := r.store.BucketRemoved(ctx, &r.job); removed {
			r.end(errChanged)
		}
	}
}

// errBucketRemoved stops a mirror, because a new bucket with the same name may belong to someone else.
var errBucketRemoved = &foci.Error{
	Kind: foci.NotFound, Msg: "the source bucket was removed",
	Fix: "remove the mirror, or run foci jobs resume to mirror a new bucket with the same name",
}

// work opens the worker and uses it until ctx ends.
func (r *run) work(ctx context.Context) {
	if r.job.Kind != job.Notification {
		removed := false
		if r.retry(ctx, openStep, func() (err error) { removed, err = r.store.BucketRemoved(ctx, &r.job); return err }); removed {
			r.report(bucketStep, errBucketRemoved)
			return
		}
	}
	var w Worker
	env := Env{Job: r.job, Client: r.Client, Keys: r.Keys, Log: r.log, Fence: r.fence, Progress: progress{r}}
	r.mu.Lock()
	env.Downtimes = r.state.Downtimes
	r.mu.Unlock()
	if !r.retry(ctx, openStep, func() (err error) { w, err = r.Kinds[r.job.Kind](r.working, env); return err }) {
		return
	}
	r.report(openStep, r.driver.drive(ctx, w))
	if err := r.protect(w.Close); err != nil {
		r.log.Info("cannot close the connection to a destination", "err", err)
	}
}

// retry repeats a step with backoff until it succeeds, and shows its errors in the status. It returns false if ctx
// ends first.
func (r *run) retry(ctx context.Context, s step, try func() error) bool {
	for attempt := 0; ctx.Err() == nil; attempt++ {
		err := r.protect(try)
		if err != nil && ctx.Err() != nil {
			break
		}
		if r.report(s, err); err == nil {
			return true
		}
		wait.For(ctx, stepBackoff.Delay(attempt))
	}
	return false
}

// protect turns a panic into an error. Otherwise one response that a worker cannot handle would crash each node in
// turn, as the job moves from node to node.
func (r *run) protect(call func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			r.log.Error("a job has panicked", "panic", p, "stack", string(debug.Stack()))
			err = &foci.Error{Kind: foci.Internal, Msg: "the job has hit a bug", Fix: "report it with the log of node " + r.Node}
		}
	}()
	return call()
}

// finished notes the return of a delivery, and reports whether the delivery was abandoned. The caller holds r.mu.
func (r *run) finished(err error, now time.Time) (abandoned bool) {
	r.finishedAt, r.activeAt = now, now
	abandoned = err != nil && r.working.Err() != nil
	r.abandoned = r.abandoned || abandoned
	switch {
	case err == nil:
		r.state.Delivered++
		r.state.Progressed, r.problems.inherited = now, time.Time{}
	case errors.Is(err, ErrSkipped):
		r.state.Progressed = now
	case !abandoned:
		r.state.Errors++
	}
	return abandoned
}

// finish saves the final state. All other goroutines of the run have returned.
func (r *run) finish(ctx context.Context, heldAt time.Time) {
	if r.lease.Err() == nil {
		parting, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*partingTimeout)
		defer cancel()
		r.state.Stopped, r.state.Settled, r.state.Activity = true, !r.abandoned, ""
		_ = r.save(parting) // After an error, the next run repeats some work.
		return
	}
	if r.job.Kind != job.Mirror || r.finishedAt.Sub(heldAt) < grace {
		return
	}
	// The process was frozen with requests in flight, and the next runner's grace period may not have covered them.
	for attempt := 0; ; attempt++ {
		if err := r.store.Compare(ctx, r.job.Name); err == nil || foci.KindOf(err) == foci.NotFound || !wait.For(ctx, stepBackoff.Delay(attempt)) {
			return
		}
	}
}
