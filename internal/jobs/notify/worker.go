package notify

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/buckets/notification"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
)

const (
	// sendTimeout limits one attempt to deliver an event, from the connection to the acknowledgement.
	sendTimeout = 10 * time.Second
	// ackMargin bounds the time from the timestamp of a write to its acknowledgement, including clock skew.
	ackMargin = 5 * time.Minute
	// stateAge is how long the worker uses the job's saved state before it reads the state again.
	stateAge = 5 * time.Second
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
	owner   *ownerCheck
	history history

	mu wait.Mutex
	// through is the job's saved Through, and throughRead is when the worker read it.
	through, throughRead time.Time
}

// Opener returns the [runner.Open] of notification rules, which fails if the rule may not use its destination.
func Opener(denied DenyList) runner.Open {
	return func(ctx context.Context, env runner.Env) (runner.Worker, error) { return open(ctx, env, denied) }
}

func open(ctx context.Context, env runner.Env, denied DenyList) (runner.Worker, error) {
	rule, err := notification.RuleOf(&env.Job)
	if err != nil {
		return nil, err
	}
	w := &worker{job: env.Job, rule: rule, session: env.Client.Session(client.SessionOptions{Writers: env.Job.Owner.Name == ""})}
	d, err := destination.OnNode(w.session, env.Keys).Open(ctx, env.Job.Destination, destination.Webhook, destination.NATS)
	if err != nil {
		return nil, err
	}
	if err := notification.Permit(&d.Destination, &env.Job); err != nil {
		return nil, err
	}
	w.owner = newOwnerCheck(w.session, &w.job, denied)
	if err := w.owner.permit(ctx); err != nil {
		return nil, err
	}
	state, err := job.Store{Session: w.session}.State(ctx, w.job.ID)
	if err != nil {
		return nil, err
	}
	w.history.resume(w.job.Start.Time, &state)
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
	return Send(ctx, d, idOf(rand.Text()).String(), testEvent(time.Now()))
}

// Send makes one attempt to deliver a JSON message to a webhook or NATS destination. An error that concerns only this
// message is marked with [runner.Refused]. No error holds a secret.
func Send(ctx context.Context, d *destination.Opened, id string, body []byte) error {
	s := newSender(d)
	defer s.Close()
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	return s.send(ctx, id, body)
}

// Admit implements [runner.Notifier]. It ignores the kind of the change, because the object's state decides the event.
func (w *worker) Admit(c *client.Change) bool {
	if !w.rule.Matches(c.Key) {
		return false
	}
	w.history.observe(c, time.Now())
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
	w.history.noteVersion(c) // The change may come from a retry record.
	outcome, err := w.session.StatChange(ctx, w.job.Bucket, *c)
	if err != nil {
		return nil, err
	}
	if outcome.Exists && outcome.Newest != c.Version { // The later write may belong to a new bucket with the same name.
		removed, err := job.Store{Session: w.session}.BucketRemoved(ctx, &w.job)
		switch {
		case err != nil:
			return nil, err
		case removed:
			return []event{{name: notification.Gap, key: c.Key, write: c.Version, gapFrom: time.Unix(0, c.Version.Time), time: time.Now()}}, nil
		}
	}
	bucket := w.session.Client().Bucket(w.job.Bucket)
	e, ok := eventOf(&bucket, c, &outcome)
	if !ok {
		return nil, nil
	}
	if e.restated || outcome.Versioned {
		if horizon, err := w.horizon(ctx); err != nil || e.restated && e.time.Before(horizon) {
			return nil, err
		}
	}
	// A deleted version does not show whether it was uploaded in parts.
	selects := func(name string) bool {
		return w.rule.Selects(name) || name == notification.Put && !outcome.Exists && w.rule.Selects(notification.Multipart)
	}
	if c.Kind == client.ChangeVersionDelete {
		d, missed := w.history.place(c, e.write, outcome.Newest, time.Now())
		if missed { // The gap says that the version may have been a delete marker, and that older versions may be missing.
			events = append(events, event{name: notification.Gap, key: c.Key, write: e.write, gapFrom: e.time, time: d.reported})
		}
		if missed && selects(notification.Put) {
			events = append(events, event{name: notification.Put, key: c.Key, versionID: e.versionID, write: e.write, time: e.time})
		}
		e.after, e.time, e.andOlder = d.after, d.reported, c.AndOlder
	}
	if selects(e.name) {
		events = append(events, e)
	}
	return events, nil
}

// horizon returns a cutoff time: every older write has been reported, or was made before the rule existed. It also
// keeps the history informed of the job's position.
func (w *worker) horizon(ctx context.Context) (time.Time, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.throughRead) > stateAge {
		state, err := job.Store{Session: w.session}.State(ctx, w.job.ID)
		if err != nil {
			return time.Time{}, err
		}
		w.through, w.throughRead = state.Through, time.Now()
		w.history.advance(state.CursorTime)
	}
	return later(w.job.Start.Time, w.through.Add(-ackMargin)), nil
}

// NotifyGap implements [runner.Notifier].
func (w *worker) NotifyGap(ctx context.Context, from, to time.Time) error {
	return w.deliver(ctx, &event{name: notification.Gap, key: w.rule.Prefix, write: foci.Version{Time: to.UnixNano()}, time: to, gapFrom: from})
}

func (w *worker) deliver(ctx context.Context, e *event) error {
	if err := w.owner.permit(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	id := e.id(w.job.ID)
	err := w.send(ctx, id.String(), e.encode(&w.job, &w.rule))
	if err == nil {
		w.history.noteSent(id)
	}
	return err
}
