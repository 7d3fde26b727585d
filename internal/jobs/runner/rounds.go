package runner

import (
	"context"
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/remote/job"
)

// costlyBackoff spaces the attempts of a costly round. A pause never exceeds the job's interval.
var costlyBackoff = backoff.Policy{First: 15 * time.Second, Max: time.Hour}

// maxSkew is how far a saved time may be in the future. A later time comes from a wrong clock, and must not delay a job.
const maxSkew = time.Minute

// rounds drives a [Periodic] worker. It uses State.CursorTime for the time at which the last complete round began.
type rounds struct {
	*run
	asked   time.Time
	syncing bool
}

func newRounds(r *run, target string) *rounds {
	s := &r.state
	if s.Start != r.job.Start.Number {
		s.Through, s.CursorTime, s.Memo, s.Attempts = r.job.Start.Time, time.Time{}, nil, job.Attempts{}
	} else if target != "" && target != s.Target {
		s.Through, s.CursorTime, s.Memo, s.Attempts = r.job.Created, time.Time{}, nil, job.Attempts{}
	}
	r.problems.texts[deliverStep] = s.Attempts.Error
	return &rounds{run: r, asked: r.job.CompareAsked}
}

func (d *rounds) ask(asked time.Time) { d.asked = asked }

func (d *rounds) busy() bool { return d.syncing }

func (d *rounds) checkpoint(time.Time) ([]job.Failure, uint64) { return nil, 0 }

func (d *rounds) drive(ctx context.Context, w Worker) error {
	worker, ok := w.(Periodic)
	if !ok {
		return errWrongWorker(w)
	}
	for ok := ctx.Err() == nil; ok; ok = wait.For(ctx, tick) {
		d.mu.Lock()
		interval := d.job.Interval
		if timed, ok := w.(Timed); ok && d.state.Attempts.Count == 0 {
			interval = timed.Pause(d.state.CursorTime)
		}
		due := isDue(&d.state, interval, d.asked, time.Now())
		d.mu.Unlock()
		switch {
		case !due:
		case d.job.Kind.Traits().Costly:
			d.attempt(ctx, worker)
		default:
			d.retry(ctx, deliverStep, func() error { return d.round(worker) })
		}
	}
	return nil
}

// isDue reports whether a round must begin.
func isDue(s *job.State, interval time.Duration, asked, now time.Time) bool {
	last, pause, seen := s.CursorTime, interval, s.CompareSeen
	if a := s.Attempts; a.Count > 0 {
		last, pause, seen = a.At, min(costlyBackoff.Delay(a.Count-1), interval), a.Asked
	}
	return asked.After(seen) || now.Sub(last) >= pause || last.Sub(now) > maxSkew
}

func errWrongWorker(w Worker) error {
	return foci.Errorf(foci.Internal, "a %T cannot run this kind of job", w)
}

// attempt runs a costly round once. It first saves that the round has begun.
func (d *rounds) attempt(ctx context.Context, worker Periodic) {
	d.mu.Lock()
	before := d.state.Attempts
	d.state.Attempts = job.Attempts{Count: before.Count + 1, At: time.Now(), Asked: d.asked, Error: before.Error}
	d.mu.Unlock()

	err := d.save(ctx)
	if err == nil {
		err = d.round(worker)
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case err == nil:
		d.state.Attempts = job.Attempts{}
	case ctx.Err() != nil: // The run has ended in an orderly way, so the next run need not wait.
		d.state.Attempts = before
	default:
		a := &d.state.Attempts
		a.Failed, a.At, a.Error = true, time.Now(), d.reasonOf(err)
	}
	d.problems.texts[deliverStep], d.activeAt = d.state.Attempts.Error, time.Now()
}

func (d *rounds) round(worker Periodic) error {
	d.mu.Lock()
	began, asked := time.Now(), d.asked
	d.syncing = true
	d.mu.Unlock()

	var through time.Time
	err := d.protect(func() (err error) { through, err = worker.Sync(d.working); return err })

	d.mu.Lock()
	defer d.mu.Unlock()
	d.syncing, d.state.Activity = false, ""
	if d.finished(err, time.Now()); err != nil && !errors.Is(err, ErrSkipped) {
		return err
	}
	if d.job.Kind == job.Lifecycle { // The call may have resumed a lifecycle run. The interval counts from the start of that run.
		began = through
	}
	d.state.CursorTime, d.state.CompareSeen = began, asked
	if through.After(d.state.Through) || d.state.Through.Sub(d.finishedAt) > maxSkew {
		d.state.Through, d.state.Progressed = through, d.finishedAt
	}
	return nil
}
