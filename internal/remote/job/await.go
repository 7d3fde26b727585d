package job

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// awaitInterval is the time between two reads of a status that a caller waits for.
const awaitInterval = 200 * time.Millisecond

// Await polls the status of a job until done returns true or an error.
func (s Store) Await(ctx context.Context, name string, done func(*Status) (bool, error)) (Status, error) {
	var last Status
	for {
		status, err := s.Status(ctx, name)
		if err == nil {
			last = status
			if ok, err := done(&last); ok || err != nil {
				return last, err
			}
		} else if ctx.Err() == nil && !errors.Is(err, foci.NoQuorum) {
			return last, err
		}
		if !wait.For(ctx, awaitInterval) {
			msg := fmt.Sprintf("stopped waiting for the job, which is %s with a lag of %s", last.Health, last.Lag.Round(time.Second))
			return last, &foci.Error{Kind: foci.Canceled, Where: "job " + name, Msg: msg, Err: context.Cause(ctx), Fix: "run foci jobs show for details"}
		}
	}
}

func (s Store) delivered(status *Status, t time.Time) (bool, error) {
	if status.Through.After(s.onClockOf(status.State.Node, t)) && !status.Job.CompareAsked.After(status.State.CompareSeen) {
		return true, nil
	}
	return false, refusePaused(status)
}

func refusePaused(s *Status) error {
	if s.Health != Paused {
		return nil
	}
	return &foci.Error{Kind: foci.Invalid, Where: "job " + s.Name, Msg: "the job is paused and has not caught up", Fix: "resume it", Command: "foci jobs resume"}
}

// onClockOf converts a local time to the latest time that a node's clock may have shown at that moment. It returns t if
// the node's offset has not been measured.
func (s Store) onClockOf(node string, t time.Time) time.Time {
	p := peer.Of(s.Session.Client())
	if n := p.Layout().NodeNamed(node); n != nil {
		if offset, known := p.Paths().ClockOffset(n.ID); known {
			return t.Add(offset.By + offset.Bound)
		}
	}
	return t
}

// Drain prepares a failover. It waits until every change that was acknowledged before the call has reached the
// destination. It makes a periodic job run a round, and fails if the job is paused.
func (s Store) Drain(ctx context.Context, name string) (Status, error) {
	began := time.Now()
	first, err := s.Status(ctx, name)
	if err == nil {
		err = refusePaused(&first)
	}
	if err == nil && first.Kind.Traits().Periodic {
		err = s.Compare(ctx, name)
	}
	if err != nil {
		return first, err
	}
	return s.Await(ctx, name, func(status *Status) (bool, error) {
		// Also wait until Through has passed the save time in the first status, in case the local clock is far behind.
		if !status.Through.After(first.State.Saved) && !status.Kind.Traits().Periodic {
			return false, refusePaused(status)
		}
		return s.delivered(status, began)
	})
}

// RunRound makes a job with costly rounds begin a round, and waits for the end of that round. It fails if the round fails
// or the job is paused. It depends on no clock.
func (s Store) RunRound(ctx context.Context, name string) (Status, error) {
	asked, err := s.Update(ctx, name, func(j *Job) error {
		if j.Paused {
			return &foci.Error{Kind: foci.Invalid, Where: "job " + name, Msg: "the job is paused", Fix: "resume it", Command: "foci jobs resume"}
		}
		j.askCompare()
		return nil
	})
	if err != nil {
		return Status{}, err
	}
	return s.Await(ctx, name, func(status *Status) (bool, error) {
		switch a := status.State.Attempts; {
		case !status.State.CompareSeen.Before(asked.CompareAsked):
			return true, nil
		case a.Failed && !a.Asked.Before(asked.CompareAsked):
			return false, &foci.Error{Kind: foci.Unreachable, Where: "job " + name, Msg: "the run has failed, and the job will try again: " + display.Text(a.Error)}
		}
		return false, refusePaused(status)
	})
}

// AwaitStopped waits until no node runs a job. Call it after [Store.Pause].
func (s Store) AwaitStopped(ctx context.Context, name string) (Status, error) {
	return s.Await(ctx, name, func(s *Status) (bool, error) { return s.Node == "" || !s.Job.Paused, nil })
}
