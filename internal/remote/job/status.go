package job

import (
	"context"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci/internal/base/display"
)

// Health summarizes a job's status in one word.
type Health string

// The values of [Health].
const (
	Running Health = "running" // A node runs the job, and nothing fails.
	Waiting Health = "waiting" // No node runs the job at the moment.
	Failing Health = "failing" // The job has a problem or failing keys.
	Stuck   Health = "stuck"   // The job has been failing, waiting or without progress for too long.
	Paused  Health = "paused"
)

const (
	// SilentAfter is the time without a save after which a job's node counts as down.
	SilentAfter = 15 * time.Second
	// AbandonedAfter is how long a job may be without a node before it counts as stuck.
	AbandonedAfter = time.Minute
	// StuckAfter is how long a job may fail, or lag without progress, before it counts as stuck.
	StuckAfter = 5 * time.Minute
)

// Status is a job's condition at one time. It is computed from the saved state, so the lag grows while no node
// runs the job. The JSON form is the output of the command line.
type Status struct {
	Name        string `json:"name"`
	ID          string `json:"id"`
	Kind        Kind   `json:"kind"`
	Bucket      string `json:"bucket"`
	Prefix      string `json:"prefix,omitempty"`
	Destination string `json:"destination"`
	Health      Health `json:"state"`
	// Reason explains every Health except Running.
	Reason string `json:"reason,omitempty"`
	// Node is the node that runs the job, or empty.
	Node string `json:"node,omitempty"`
	// Through is a time such that every change acknowledged before that time has reached the destination. Lag is the
	// age of Through.
	Through time.Time     `json:"through"`
	Lag     time.Duration `json:"lag_ns"`
	Counts
	// Comparing is the reason for an unfinished comparison, or empty. Checked counts that comparison's keys.
	Comparing string `json:"comparing,omitempty"`
	Checked   uint64 `json:"checked,omitempty"`
	// Rechecking reports that a mirror has yet to check the keys that changed around a takeover.
	Rechecking bool   `json:"rechecking,omitempty"`
	Activity   string `json:"activity,omitempty"`

	Job   Job   `json:"-"`
	State State `json:"-"`
}

// Source returns the job's bucket and prefix as a path, or "" for a job of the whole cluster.
func (s *Status) Source() string {
	if s.Prefix == "" {
		return s.Bucket
	}
	return s.Bucket + "/" + s.Prefix
}

// Work describes what the job is doing besides following its feed, or returns "".
func (s *Status) Work() string {
	var parts []string
	if s.Comparing != "" {
		parts = append(parts, fmt.Sprintf("comparing all keys because %s (%s to copy so far)", s.Comparing, display.Plural(int(s.Checked), "key")))
	}
	if s.Rechecking {
		parts = append(parts, "checking recent keys again after a takeover")
	}
	if s.Activity != "" {
		parts = append(parts, s.Activity)
	}
	return strings.Join(parts, "; ")
}

// StatusOf computes a job's status from its definition and its saved state.
func StatusOf(j Job, state State, now time.Time) Status {
	if state.Start != j.Start.Number {
		state = State{Through: j.Start.Time, Saved: j.Start.Time, Stopped: true, Counts: state.Counts, FailingSince: state.FailingSince}
	}
	s := Status{
		Name: j.Name, ID: j.ID, Kind: j.Kind, Bucket: j.Bucket, Prefix: j.keyPrefix(), Destination: j.Destination,
		Through: state.Through, Counts: state.Counts, Rechecking: state.Rechecking, Activity: state.Activity, Job: j, State: state,
	}
	if j.CompareAsked.After(state.CompareSeen) && j.CompareAsked.Before(s.Through) {
		s.Through = j.CompareAsked
	}
	s.Lag = max(now.Sub(s.Through), 0)
	if c := state.Comparison; c != nil {
		s.Comparing, s.Checked = c.Reason, c.Checked
	}
	if !state.Stopped && now.Sub(state.Saved) < SilentAfter {
		s.Node = state.Node
	}
	s.Health, s.Reason = s.health(now)
	return s
}

func (s *Status) health(now time.Time) (Health, string) {
	j, state := &s.Job, &s.State
	after := func(since time.Time, limit time.Duration, before Health) Health {
		if now.Sub(since) >= limit {
			return Stuck
		}
		return before
	}
	switch {
	case j.Failback.Active && j.Failback.Complete:
		return Paused, "a failback has fetched the changes at the destination, and the mirror has not been resumed"
	case j.Failback.Active:
		return Paused, "a failback is unfinished"
	case j.Restored:
		return Paused, "the job was restored from a backup"
	case j.Paused:
		return Paused, "an administrator has paused the job"
	case s.Node == "":
		since := state.Saved
		if j.Resumed.After(since) {
			since = j.Resumed
		}
		if j.Machine != "" {
			return after(since, AbandonedAfter, Waiting), "machine " + j.Machine + " has not run the job for " + age(now, since)
		}
		return after(since, AbandonedAfter, Waiting), "no node has run the job for " + age(now, since)
	case state.Problem != "" && (state.Failing == 0 || now.Sub(state.FailingSince) < StuckAfter || state.ProblemSince.Before(state.FailingSince)):
		return after(state.ProblemSince, StuckAfter, Failing), state.Problem
	case state.Failing > 0:
		return after(state.FailingSince, StuckAfter, Failing), display.Plural(state.Failing, "key") + " cannot be delivered"
	case min(s.Lag, now.Sub(state.Progressed), now.Sub(j.Resumed)) >= j.Interval+StuckAfter:
		return Stuck, "the job has made no progress for " + age(now, state.Progressed)
	}
	return Running, ""
}

func age(now, since time.Time) string { return max(now.Sub(since), 0).Round(time.Second).String() }

// Status returns the status of one job, or fails with NotFound. [Store.Failures] returns the failing keys.
func (s Store) Status(ctx context.Context, name string) (Status, error) {
	j, err := s.Get(ctx, name)
	if err != nil {
		return Status{}, err
	}
	return s.statusOf(ctx, j)
}

// statusOf reports a damaged state as a stuck job, so that the other jobs can still be listed.
func (s Store) statusOf(ctx context.Context, j Job) (Status, error) {
	text, err := s.read(ctx, record(StatePrefix, j.ID))
	if err != nil {
		return Status{}, err
	}
	state, damage := parse[State](record(StatePrefix, j.ID), text)
	if state, err = s.latest(ctx, j.ID, state); err != nil {
		return Status{}, err
	}
	status := StatusOf(j, state, time.Now())
	if damage != nil {
		status.Health, status.Reason = Stuck, damage.Error()
	}
	return status, nil
}

// Statuses returns the status of all jobs, sorted by name.
func (s Store) Statuses(ctx context.Context) ([]Status, error) {
	jobs, err := s.List(ctx)
	if err != nil {
		return nil, err
	}
	all := make([]Status, len(jobs))
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(16)
	for i, j := range jobs {
		reads.Go(func() (err error) {
			all[i], err = s.statusOf(ctx, j)
			return err
		})
	}
	if err := reads.Wait(); err != nil {
		return nil, err
	}
	return all, nil
}
