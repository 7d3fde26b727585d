package quorum

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Steps is the logic of a machine that a [Driver] runs.
type Steps interface {
	// Begin discards all state and sends the first requests. It runs at the start, and after each change of layout.
	Begin(now time.Duration)
	// Answered handles the result of a request that was sent since the last Begin.
	Answered(now time.Duration, q wire.Aimed, a *Answer)
	// Woken runs at the time that was passed to [Driver.WakeAt], and at the deadline. It must finish the operation if expired is true.
	Woken(now time.Duration, expired bool)
}

// Driver implements [Machine] for another package. It keeps track of requests, layout changes and the deadline, and
// calls [Steps] for the decisions. No step runs after [Driver.Finish].
type Driver struct {
	op
	steps Steps
	sent  []wire.Aimed // sent holds the open requests, by RequestID.
	wake  time.Duration

	hints  hints
	hinted foci.ID // hinted is the object that the hints are for.
}

// NewDriver returns a driver that runs the given steps.
func NewDriver(cfg Config, steps Steps) *Driver { return &Driver{op: op{cfg: cfg}, steps: steps} }

// Config returns the operation's configuration, with the current plan.
func (d *Driver) Config() *Config { return &d.cfg }

// Send sends a request to the owner in group g, or to a backend of that group if the request names one.
func (d *Driver) Send(g foci.Group, q wire.Aimed) {
	q.Aim().Epoch, q.Aim().Group = d.cfg.Plan.Epoch, g
	d.ask(g, q)
	d.sent = append(d.sent, q)
}

// WakeAt sets the time of the next call of [Steps.Woken]. Zero means the deadline.
func (d *Driver) WakeAt(t time.Duration) { d.wake = t }

// Silent returns the groups that have not responded to a request.
func (d *Driver) Silent() []foci.Group { return d.silent() }

// Fail notes why a group's response was of no use. [Driver.Explain] lists the reasons.
func (d *Driver) Fail(g foci.Group, a *Answer, err error) { d.fail(g, a, err) }

// Explain builds an error that lists the outcome at each replica.
func (d *Driver) Explain(k foci.Kind, msg, fix string) error { return d.explain(k, msg, fix) }

// Finish ends the operation. Later calls have no effect.
func (d *Driver) Finish(err error) { d.finish(err) }

// Hint asks the holders of a record, in order, to keep a hint for a group that has missed the record. Call it only after Finish.
func (d *Driver) Hint(id foci.ID, v foci.Version, missed foci.Group, holders []foci.Group) {
	d.hinted = id
	d.hints.ask(&d.op, id, v, missed, holders)
}

// Err returns the argument of the first call of Finish.
func (d *Driver) Err() error { return d.err }

// Start implements [Machine].
func (d *Driver) Start(now time.Duration) Out {
	d.begin()
	d.wake = 0
	d.steps.Begin(now)
	return d.output()
}

// Answer implements [Machine].
func (d *Driver) Answer(now time.Duration, request RequestID, a Answer) Out {
	switch _, current := d.observe(request, &a); {
	case !current:
	case d.hints.asked[request] != nil:
		d.hints.answer(&d.op, d.hinted, request, &a)
	case !d.done && d.awaiting == 0 && !d.stale(&a):
		q := d.sent[request]
		d.sent[request] = nil
		d.steps.Answered(now, q, &a)
	}
	return d.output()
}

// Wake implements [Machine].
func (d *Driver) Wake(now time.Duration) Out {
	if expired := d.expired(now); !d.done && (expired || d.awaiting == 0 && d.wake != 0 && now >= d.wake) {
		d.wake = 0
		d.steps.Woken(now, expired)
	}
	return d.output()
}

// Replan implements [Machine].
func (d *Driver) Replan(now time.Duration, p Plan) Out {
	if d.replan(p) {
		return d.Start(now)
	}
	return d.output()
}

func (d *Driver) output() Out {
	if d.awaiting != 0 {
		d.wake = 0
	}
	d.wakeAt(d.wake)
	return d.take()
}
