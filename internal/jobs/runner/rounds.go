package runner

import (
	"context"
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/remote/job"
)

// rounds drives a [Periodic] worker. It uses State.CursorTime for the time at which the last complete round began.
type rounds struct {
	*run
	asked   time.Time
	syncing bool
}

func newRounds(r *run, target string) *rounds {
	s := &r.state
	if s.Start != r.job.Start.Number {
		s.Through, s.CursorTime, s.Memo = r.job.Start.Time, time.Time{}, nil
	} else if target != "" && target != s.Target {
		s.Through, s.CursorTime, s.Memo = r.job.Created, time.Time{}, nil
	}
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
	for ok := true; ok; ok = wait.For(ctx, tick) {
		d.mu.Lock()
		due := time.Since(d.state.CursorTime) >= d.job.Interval || d.asked.After(d.state.CompareSeen)
		d.mu.Unlock()
		if due {
			d.retry(ctx, deliverStep, func() error { return d.round(worker) })
		}
	}
	return nil
}

func errWrongWorker(w Worker) error {
	return foci.Errorf(foci.Internal, "a %T cannot run this kind of job", w)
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
	d.state.CursorTime, d.state.CompareSeen = began, asked
	if through.After(d.state.Through) {
		d.state.Through, d.state.Progressed = through, d.finishedAt
	}
	return nil
}
