package notify

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3/notification"
)

const (
	// sendTimeout limits one attempt to deliver an event, from the connection to the acknowledgement.
	sendTimeout = 10 * time.Second
	// ackMargin bounds the time from the timestamp of a write to its acknowledgement, including clock skew.
	ackMargin = 5 * time.Minute
)

// sender delivers events to one destination. It is safe for concurrent use.
type sender interface {
	// send returns nil once the destination has acknowledged the event. An error that concerns only this
	// event is marked with [runner.Refused]. No error holds a secret.
	send(ctx context.Context, id string, body []byte) error
	Close() error
}

// worker implements [runner.Notifier].
type worker struct {
	sender
	job     job.Job
	rule    notification.Rule
	session *client.Session
	history history

	mu sync.Mutex
	// through is the job's saved Through, and throughRead is when the worker read it.
	through, throughRead time.Time
}

// Open implements [runner.Open] for notification rules. It fails if the rule may no longer use its destination.
func Open(ctx context.Context, env runner.Env) (runner.Worker, error) {
	rule, err := notification.RuleOf(&env.Job)
	if err != nil {
		return nil, err
	}
	w := &worker{job: env.Job, rule: rule, session: env.Client.Session(client.SessionOptions{})}
	d, err := destination.OnNode(w.session, env.Keys).Open(ctx, env.Job.Destination, destination.Webhook, destination.NATS)
	if err != nil {
		return nil, err
	}
	if err := notification.Permit(&d.Destination, &env.Job); err != nil {
		return nil, err
	}
	state, err := job.Store{Session: w.session}.State(ctx, w.job.ID)
	if err != nil {
		return nil, err
	}
	w.history.newestSince = later(w.job.Start.Time, state.CursorTime).UnixNano()
	w.history.versionsSince = later(w.job.Start.Time, state.Saved).UnixNano()
	w.sender = newSender(d)
	return w, nil
}

func later(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}

func newSender(d *destination.Opened) sender {
	if d.Kind == destination.NATS {
		return newStream(d)
	}
	return newWebhook(d)
}

// Check sends S3's test event to a webhook or NATS destination, and waits for the acknowledgement.
func Check(ctx context.Context, d *destination.Opened) error {
	if err := d.Require(destination.Webhook, destination.NATS); err != nil {
		return err
	}
	s := newSender(d)
	defer s.Close()
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	return s.send(ctx, idOf(rand.Text()).String(), testEvent(time.Now()))
}

// Wants implements [runner.Notifier]. It ignores the kind of the change, because the object's state decides the event.
func (w *worker) Wants(c client.Change) bool {
	if !w.rule.Matches(c.Key) {
		return false
	}
	w.history.observe(&c, time.Now())
	return true
}

// Notify implements [runner.Notifier].
func (w *worker) Notify(ctx context.Context, work *runner.Work) error {
	result := runner.ErrSkipped
	for i := range work.Changes {
		work.Done = i
		events, err := w.eventsOf(ctx, &work.Changes[i])
		if err != nil {
			return err
		}
		for _, e := range events {
			if !w.history.wasSent(e.id(w.job.ID)) {
				if result = w.deliver(ctx, &e); result != nil {
					return result
				}
			}
		}
	}
	return result
}

// eventsOf returns the events that the rule sends for a change.
func (w *worker) eventsOf(ctx context.Context, c *client.Change) (events []event, err error) {
	outcome, err := w.session.StatChange(ctx, w.job.Bucket, *c)
	if err != nil {
		return nil, err
	}
	bucket := w.session.Client().Bucket(w.job.Bucket)
	e, ok := eventOf(&bucket, c, &outcome)
	if !ok {
		return nil, nil
	}
	if e.restated {
		if horizon, err := w.horizon(ctx); err != nil || e.time.Before(horizon) {
			return nil, err
		}
	}
	if c.Kind == client.ChangeVersionDelete {
		d := w.history.place(c, outcome.Newest, time.Now())
		if w.history.missed(c) {
			events = append(events, event{name: notification.Gap, key: c.Key, write: e.write, gapFrom: e.time, time: d.reported})
		}
		if e.after, e.time = d.after, d.reported; e.after.Less(e.write) {
			e.after = e.write
		}
	}
	// A deleted version no longer shows whether it was uploaded in parts.
	if w.rule.Selects(e.name) || e.name == notification.Put && !outcome.Exists && w.rule.Selects(notification.Multipart) {
		events = append(events, e)
	}
	return events, nil
}

// horizon returns a time before which every write has been reported, or preceded the rule.
func (w *worker) horizon(ctx context.Context) (time.Time, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.throughRead) > time.Minute {
		state, err := job.Store{Session: w.session}.State(ctx, w.job.ID)
		if err != nil {
			return time.Time{}, err
		}
		w.through, w.throughRead = state.Through, time.Now()
	}
	return later(w.job.Start.Time, w.through.Add(-ackMargin)), nil
}

// NotifyGap implements [runner.Notifier].
func (w *worker) NotifyGap(ctx context.Context, from, to time.Time) error {
	return w.deliver(ctx, &event{name: notification.Gap, key: w.rule.Prefix, write: foci.Version{Time: to.UnixNano()}, time: to, gapFrom: from})
}

func (w *worker) deliver(ctx context.Context, e *event) error {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	id := e.id(w.job.ID)
	err := w.send(ctx, id.String(), e.encode(w.job.Bucket, w.rule.ID))
	if err == nil {
		w.history.noteSent(id)
	}
	return err
}
