package alerts

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/alerting"
	"github.com/foci-store/foci/internal/jobs/notify"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/remote/table"
)

const (
	// recordTimeout limits each access to the cluster's records, so that a lost quorum delays a message only briefly.
	recordTimeout = 5 * time.Second
	// checkWait limits each round of requests in a check.
	checkWait = 10 * time.Second
	// probeChecks is the number of checks between two probes of the network, in which every node dials every other node.
	// The connection to the webhook is tested equally often.
	probeChecks = 20
	// deliveryTime is how long a round continues to deliver a backlog before it yields to the next check.
	deliveryTime = 20 * time.Second
	// earliness is how much earlier than its interval a check may run.
	earliness = 500 * time.Millisecond
)

// outageScope is the scope of the finding that some reads or writes fail.
const outageScope = "outage"

// memory is everything that a node needs to send one job's alerts without the cluster. Its JSON form is stored.
type memory struct {
	Job job.Job `json:"job"`
	// Destination is nil if the destination cannot be used.
	Destination *destination.Sealed `json:"destination,omitempty"`
	// State and Base are copies of the machine's fields.
	State alerting.State `json:"state"`
	Base  alerting.State `json:"base"`
}

// watch is a node's part in one job's alerts. The job's worker and the stand-in share it.
type watch struct {
	*Service
	id string
	// failing reports that the stand-in has logged a failed delivery. Only the goroutine of standBy uses it.
	failing bool
	// sent counts the messages that the webhook has accepted.
	sent atomic.Uint64

	turn      wait.Mutex // turn serializes the rounds, and guards the fields below.
	machine   alerting.Machine
	checkedAt time.Time
	unprobed  int             // unprobed counts the checks since the last probe.
	allUp     bool            // allUp reports that every node responded in the last check.
	refused   map[string]bool // refused has the IDs of the messages that the webhook has refused.
	// throttled is the last response that requested a pause. The pause ends at throttledUntil.
	throttled      error
	throttledUntil time.Time

	mu     sync.Mutex // mu guards memory.
	memory memory
}

func (w *watch) recall() memory {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.memory
}

// remember changes the memory, and requests a write of the file.
func (w *watch) remember(change func(m *memory)) {
	w.mu.Lock()
	change(&w.memory)
	w.mu.Unlock()
	wait.Signal(w.changed)
}

// readDestination renews the copy of the destination. It keeps the copy if the cluster does not respond.
func (w *watch) readDestination(ctx context.Context, j job.Job) error {
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	d, err := destination.NewStore(w.store.Session).Sealed(ctx, j.Destination, destination.Webhook)
	if err == nil {
		err = j.Bind(&d.Destination)
	}
	switch foci.KindOf(err) {
	case foci.NotFound, foci.Invalid, foci.PreconditionFailed:
		w.remember(func(m *memory) { m.Destination = nil })
	default:
		if err == nil {
			w.remember(func(m *memory) { m.Destination = d })
		}
	}
	return err
}

// round runs a check if one is due, and delivers the outbox. Both steps work even if the shared state is unavailable.
func (w *watch) round(ctx context.Context) error {
	w.turn.Lock()
	defer w.turn.Unlock()
	m := w.recall()
	syncErr := w.sync(ctx)
	var checkErr error
	if w.checkedAt.IsZero() || time.Since(w.checkedAt) >= m.Job.Interval-earliness { // The runner repeats a failed round at once.
		checkErr = w.check(ctx, &m.Job)
	}
	store := func() {
		w.publish()
		if syncErr == nil && w.machine.Unstored() {
			syncErr = w.sync(ctx)
		}
	}
	store()
	if syncErr == nil && len(w.machine.State.Outbox) > 0 { // Reread the destination, because an operator often tests a webhook right after correcting it.
		_ = w.readDestination(ctx, m.Job) // After an error, the message goes to the last known address.
	}
	err := w.deliver(ctx, w.recall().Destination)
	store()
	return cmp.Or(err, checkErr, syncErr)
}

// publish copies the machine's state to the memory. The caller holds w.turn.
func (w *watch) publish() {
	w.remember(func(m *memory) { m.State, m.Base = w.machine.State, w.machine.Base })
}

// sync merges the machine's state with the shared state, and writes only if they differ. The caller holds w.turn.
func (w *watch) sync(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	err := w.store.states().Update(ctx, w.id, func(shared *alerting.State, _ foci.Version) (table.Action, error) {
		w.machine.Merge(*shared)
		if !w.machine.Unstored() {
			return table.Keep, nil
		}
		*shared = w.machine.State
		return table.Put, nil
	})
	if err == nil {
		w.machine.Stored()
	}
	w.publish()
	return err
}

// check examines the cluster, and passes the result to the machine.
func (w *watch) check(ctx context.Context, j *job.Job) error {
	w.checkedAt = time.Now()
	w.unprobed++
	probe := w.allUp && (w.unprobed >= probeChecks || w.machine.Unsettled(doctor.NetworkScope))
	if probe {
		w.unprobed = 0
	}
	o, err := doctor.Observe(ctx, w.Client, doctor.Options{Wait: checkWait, Probe: probe})
	if err != nil {
		return err
	}
	w.allUp = o.AllUp()
	c := checkOf(o, j.Start.Time)
	c.Header.ID, c.Header.Node = rand.Text(), w.Node
	adoptKeys(c.Findings, w.machine.State.Open)
	w.machine.Observe(c)
	return nil
}

// checkOf converts an observation. It adds a finding for an outage, and omits the healing actions that precede the
// since argument.
func checkOf(o *doctor.Observation, since time.Time) alerting.Check {
	d := o.Diagnose()
	s := o.Summarize(&d)
	c := alerting.Check{
		Header: alerting.Message{Time: o.Time.UnixNano(), Health: string(s.Health), Reason: s.Reason},
		Fits:   func(m *alerting.Message) bool { return fits(s.Cluster, m) },
		Blind: func(scope string) bool { // One outage can hide another, so a missing outage finding proves nothing.
			return d.IsBlind(scope) || scope == outageScope && s.Health == doctor.HealthCritical
		},
	}
	if s.Health == doctor.HealthCritical {
		outage := doctor.OutageFinding(s.Reason)
		outage.Scope, outage.Thing = outageScope, "cluster "+s.Cluster
		c.Findings = append(c.Findings, alertOf(&outage))
	}
	for i := range d.Findings {
		if f := &d.Findings[i]; f.Code != doctor.Unavailable {
			c.Findings = append(c.Findings, alertOf(f))
		}
	}
	if s.Healing != nil {
		for _, a := range s.Healing.Actions {
			if a.Time.After(since) {
				c.Actions = append(c.Actions, alerting.Action{Epoch: uint64(a.Epoch), What: clip(a.What, maxField)})
			}
		}
	}
	return c
}

func alertOf(f *doctor.Finding) alerting.Finding {
	return alerting.Finding{
		Key: clip(f.Key(), maxField), Scope: f.Scope, Code: string(f.Code), Severity: string(f.Severity), Kind: string(f.Kind),
		Thing: clip(f.Thing, maxField), Why: clip(f.Why, maxField), Remedy: clip(f.Remedy, maxField), Step: clip(doctor.MarkedText(f.Steps[0]), maxField),
	}
}

// deliver sends the outbox, if it has messages.
func (w *watch) deliver(ctx context.Context, sealed *destination.Sealed) error {
	if len(w.machine.State.Outbox) == 0 {
		return nil
	}
	d, err := w.open(sealed)
	if err != nil {
		return err
	}
	return w.send(ctx, peer.Of(w.Client).Layout().Cluster, d, deliveryTime)
}

func (w *watch) open(sealed *destination.Sealed) (*destination.Opened, error) {
	if sealed == nil {
		return nil, errors.New("the node has no usable definition of the destination")
	}
	return sealed.Open(w.Keys, peer.Of(w.Client).Network())
}

// send sends the messages in order, until a message fails or the time limit has passed. A message that the webhook has
// refused must not hold up the later messages, so each call resends at most one refused message.
func (w *watch) send(ctx context.Context, cluster string, d *destination.Opened, limit time.Duration) (refusal error) {
	if time.Now().Before(w.throttledUntil) {
		return w.throttled
	}
	outbox, began, repeated, wasRefused := w.machine.State.Outbox, time.Now(), false, w.refused
	w.refused = map[string]bool{}
	for _, m := range outbox {
		w.refused[m.ID] = wasRefused[m.ID]
	}
	for i := range outbox {
		m := &outbox[i]
		if repeated && w.refused[m.ID] || time.Since(began) > limit {
			continue
		}
		repeated = repeated || w.refused[m.ID]
		text, err := encode(cluster, m)
		if err == nil {
			err = notify.Send(ctx, d, m.ID, text)
		}
		switch {
		case err == nil:
			w.machine.Delivered(m.ID)
			w.sent.Add(1)
		case runner.IsRefused(err):
			w.refused[m.ID], refusal = true, err
		default:
			w.throttled, w.throttledUntil = err, time.Now().Add(runner.PauseOf(err))
			return err
		}
	}
	return refusal
}

// worker implements [runner.Periodic].
type worker struct {
	*watch
	reachedAt time.Time // reachedAt is when the webhook last accepted a test connection.
}

// Sync implements [runner.Periodic].
func (w *worker) Sync(ctx context.Context) (time.Time, error) {
	began, sent := time.Now(), w.sent.Load()
	if err := w.round(ctx); err != nil {
		return began, err
	}
	if err := w.reach(ctx); err != nil || w.sent.Load() > sent {
		return began, err
	}
	return began, runner.ErrSkipped
}

// reach tests the connection to the webhook if a test is due. A healthy cluster sends nothing for months, so a dead webhook
// would otherwise go unnoticed until the first message that matters.
func (w *worker) reach(ctx context.Context) error {
	m := w.recall()
	if time.Since(w.reachedAt)/probeChecks < m.Job.Interval {
		return nil
	}
	d, err := w.open(m.Destination)
	if err == nil {
		err = notify.Reach(ctx, d)
	}
	if err == nil {
		w.reachedAt = time.Now()
	}
	return err
}

// Close implements [runner.Worker]. The watch outlives the worker, because the node may have to stand in for the job.
func (*worker) Close() error { return nil }
