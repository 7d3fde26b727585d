package runner

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/transport/auth"
)

// Open creates the worker of a job, on the node that holds the job's lock. The worker must be a [Mirror], a
// [Notifier] or a [Periodic], according to the job's kind. An error appears in the job's status, and the runner
// calls Open again later.
//
// The runner closes the worker and opens a new one when the job's definition or its destination's definition
// changes, so Open is the place to check that the job may still use the destination. The context ends when the
// worker must stop.
type Open func(ctx context.Context, env Env) (Worker, error)

// Env is what a worker gets from the runner.
type Env struct {
	Job job.Job
	// Client is the node's own client, which has administrator rights.
	Client *client.Client
	// Keys opens the secrets of destinations. It is nil in a cluster without a key.
	Keys *auth.Keys
	Log  *slog.Logger
	// Fence is the token of the job's lock. A later runner of the job has a greater token.
	Fence client.Fence
	// Downtimes is [job.State.Downtimes], including the period before this run.
	Downtimes []job.Downtime
	Progress
}

// Progress lets a worker keep its own progress. It is safe for concurrent use.
type Progress interface {
	// Memo returns the value of the last SaveMemo, on any node. It is nil after a new [job.Start], and after the
	// destination's address has changed.
	Memo() json.RawMessage
	// SaveMemo durably saves a small JSON value. It fails if another node has taken over the job.
	SaveMemo(ctx context.Context, memo json.RawMessage) error
	// Report shows a phrase such as "copying a.iso" in the status. A worker must call it at least once a minute
	// while a long call makes progress, or the job counts as stuck. Report is cheap.
	Report(activity string)
}

// Worker is the part that all workers share. The runner calls Close after all other calls have returned.
type Worker interface {
	Close() error
}

// Work is the undelivered work for one key.
type Work struct {
	Key string
	// Changes has at most [MaxChanges] changes, sorted by version. A change may be delivered again later.
	Changes []client.Change
	// Full asks a mirror to compare all versions and locks of the key, because Changes is not complete. Comparisons
	// and takeovers set it, and so does a key with very many changes. It is never set for a [Notifier].
	Full bool
	// Done lets a call that fails report how many leading Changes it has delivered. Those are not retried.
	Done int
}

// MaxChanges limits Work.Changes.
const MaxChanges = 100

// Concurrency is the greatest number of concurrent calls of Apply or Notify. Two concurrent calls never have the
// same key.
const Concurrency = 32

// Mirror is the worker of a [job.Mirror].
type Mirror interface {
	Worker
	// Apply reads the present state of a key, and returns nil when the destination has acknowledged that state.
	// See [Refused] and [Deferred] for errors. The runner sets no deadline, so the worker must time out requests that stall.
	Apply(ctx context.Context, w *Work) error
	// Compare finds the keys that may differ at the destination, and passes them to c.Check. It must not write to
	// the destination. It runs concurrently with Apply: when the job starts, after a gap in the feed, after a change
	// of the destination, and on request. After an error, the runner calls Compare again with a later position.
	Compare(ctx context.Context, c Comparison) error
}

// Filter is a [Mirror] that wants only some changes. Apply can still get other keys, from the retry records of earlier runs.
type Filter interface {
	// Admit reports whether the mirror wants a change. It must not block.
	Admit(c *client.Change) bool
}

// Comparison is one call of [Mirror.Compare].
type Comparison interface {
	// Position returns the position at which to resume, or "" to begin.
	Position() string
	// Check queues a call of Apply with Work.Full. It blocks while the queue is full, and fails only when the
	// worker must stop.
	Check(ctx context.Context, key string) error
	// Reached reports that Check has been called for all differences before the given position, which must be valid
	// UTF-8. The runner saves the position when those keys are done. Call Reached after each page of a listing.
	Reached(position string)
}

// Notifier is the worker of a [job.Notification].
type Notifier interface {
	Worker
	// Admit filters the feed, in the feed's order. It may change c.Version, which sorts the changes of a key and is
	// kept in retry records. It must not block.
	Admit(c *client.Change) bool
	// Notify delivers the events of w.Changes, and returns nil when the destination has acknowledged them.
	// Errors and deadlines are as for [Mirror.Apply].
	Notify(ctx context.Context, w *Work) error
	// NotifyGap delivers a gap event: changes between the two times may have produced no event. The runner retries
	// and records a gap like any other event.
	NotifyGap(ctx context.Context, from, to time.Time) error
}

// Periodic is the worker of a kind with the trait Periodic.
type Periodic interface {
	Worker
	// Sync runs one round, and returns a time such that all earlier changes have reached the destination, such as the
	// time just before it took its snapshot. The runner calls Sync once per Job.Interval, on request, and after an
	// error.
	//
	// Only a round that returns nil or [ErrSkipped] counts as done. After a restart or a takeover, the runner therefore calls
	// Sync for an interrupted round without waiting for the interval. To continue that round, keep its position in the memo.
	Sync(ctx context.Context) (through time.Time, err error)
}

// Timed is a [Periodic] worker that chooses when its rounds begin.
type Timed interface {
	// Pause returns the time from the start of the previous round, the began argument, to the start of the next round.
	// It overrides Job.Interval.
	Pause(began time.Time) time.Duration
}

// ErrSkipped is the result of a call that had nothing to deliver. The work is done, but the runner does not count a
// delivery, and does not conclude that the destination is up.
var ErrSkipped = errors.New("nothing to deliver")

// Refused marks an error that concerns only one key, such as a name that the destination cannot store. The key gets
// a retry record and appears in the status, and the job continues with other keys.
//
// Any other error may mean that the whole destination is down, so the runner slows down and records nothing. Leave
// timeouts, throttling, server errors and rejected credentials unmarked. A key that keeps failing while other keys
// succeed counts as refused, even with unmarked errors.
//
// The text of every error appears in the status, so it must hold no secret.
func Refused(err error) error {
	if err == nil {
		return nil
	}
	return refusal{err}
}

// IsRefused reports whether [Refused] has marked err.
func IsRefused(err error) bool { return errors.As(err, new(refusal)) }

type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

// Deferred marks the error of a destination that is up, but that cannot finish the work of a key at present, for example
// because one of its nodes is down. The job continues with other keys at full speed. The key appears in the status as a
// refused key does, but is retried sooner.
func Deferred(err error) error { return deferral{err} }

// IsDeferred reports whether [Deferred] has marked err.
func IsDeferred(err error) bool { return errors.As(err, new(deferral)) }

type deferral struct{ error }

func (d deferral) Unwrap() error { return d.error }

// Throttled marks an error to say that the destination wants no requests, for any key, until the pause has passed.
func Throttled(err error, pause time.Duration) error { return throttle{err, pause} }

// PauseOf returns the time with which [Throttled] has marked err, or 0.
func PauseOf(err error) time.Duration {
	t, _ := errors.AsType[throttle](err)
	return t.pause
}

type throttle struct {
	error
	pause time.Duration
}

func (t throttle) Unwrap() error { return t.error }
