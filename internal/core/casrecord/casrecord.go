// Package casrecord has the stages that read and change a small internal record by compare-and-set.
// The reference records of uploads and the lock records of versions are such records.
//
// A record is a plain object, even if the object that it describes is in a versioned bucket.
//
// The package has no goroutines, locks or clock.
package casrecord

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Step continues an operation.
type Step = func(now time.Duration) quorum.Out

const (
	maxRestarts = 256      // limit on the restarts of one operation after concurrent changes
	inlineBytes = 16 << 10 // size up to which a record arrives with the first response
)

// Operation is embedded in a machine that uses records. Each stage calls its continuation if it
// succeeds, and otherwise ends the operation with an error.
type Operation struct {
	quorum.Stages
	// Config has the plan of the bucket that holds the described object.
	Config quorum.Config
	// Contention is the cause that the error names if the operation restarts too often.
	Contention string
	// Wrap, if not nil, wraps each stage that may send prepare requests for a record.
	Wrap func(stage quorum.Machine, record foci.Name) quorum.Machine

	restarts int
	unsure   bool // unsure is the result of [Operation.Unsure].
	err      error
}

// Stored identifies the state of a record that a read returned.
type Stored struct {
	Name foci.Name
	Base foci.Version // Base is zero if the record is missing.
	// Seen is the newest version that the quorum knows, including tombstones and watermarks. If the record was
	// removed, Seen is at least the version of its tombstone.
	Seen foci.Version
}

// Missing reports whether the record did not exist.
func (s Stored) Missing() bool { return s.Base.IsZero() }

// Err returns the error that ended the operation, or nil.
func (o *Operation) Err() error { return o.err }

// Unsure reports whether one of the operation's changes had an unknown outcome.
func (o *Operation) Unsure() bool { return o.unsure }

// Fail ends the operation with an error.
func (o *Operation) Fail(err error) quorum.Out {
	o.err = err
	return o.End()
}

// Replan switches to a newer layout.
func (o *Operation) Replan(now time.Duration, p quorum.Plan) quorum.Out {
	if o.Config.Plan.Epoch < p.Epoch {
		o.Config.Plan = p
	}
	return o.Stages.Replan(now, p)
}

// Read reads a record from a quorum. The payload is nil if the record is missing.
func (o *Operation) Read(now time.Duration, n foci.Name, next func(now time.Duration, s Stored, payload []byte) quorum.Out) quorum.Out {
	again := func(now time.Duration) quorum.Out { return o.Read(now, n, next) }
	r := quorum.NewRead(o.recordConfig(), foci.ObjectID(n), inlineBytes)
	return o.begin(now, r, n, func(now time.Duration) quorum.Out {
		found, err := r.Result()
		s := Stored{Name: n, Base: found.ReplicaState.Base, Seen: r.Seen()}
		switch {
		case err != nil && foci.KindOf(err) == foci.Outbid: // a promise blocks the write-back
			return o.propose(now, n, paxos.Change{}, func(now time.Duration) quorum.Out { return o.restart(now, again) }, again)
		case err != nil:
			return o.Fail(err)
		case !found.ReplicaState.Exists():
			return next(now, Stored{Name: n, Seen: s.Seen}, nil)
		case found.Inline:
			return next(now, s, found.Payload)
		}
		return o.fetch(now, s, func(now time.Duration, payload []byte) quorum.Out { return next(now, s, payload) }, again)
	})
}

// Write replaces a record, provided that the record is still in the state s. If the record has changed or the outcome
// is unknown, Write calls the continuation named "again" instead of the one named "next".
func (o *Operation) Write(now time.Duration, s Stored, meta, payload []byte, next, again Step) quorum.Out {
	rec := record.Record{Entry: record.Entry{Op: record.OpPut, Size: uint64(len(payload))}, Meta: meta, Payload: payload}
	rec.Seal()
	return o.propose(now, s.Name, paxos.Change{Record: rec, If: paxos.Condition{Absent: s.Missing(), Version: s.Base}}, next, again)
}

// Remove replaces a record with a tombstone whose version is higher than the parameter named "above". It continues like
// [Operation.Write].
func (o *Operation) Remove(now time.Duration, s Stored, above foci.Version, next, again Step) quorum.Out {
	rec := record.Record{Entry: record.Entry{Op: record.OpRemove}}
	rec.Seal()
	return o.propose(now, s.Name, paxos.Change{Record: rec, If: paxos.Condition{Version: s.Base}, Edit: paxos.Edit{Above: above}}, next, again)
}

// fetch gets the payload of a record that did not arrive with the read.
func (o *Operation) fetch(now time.Duration, s Stored, next func(time.Duration, []byte) quorum.Out, again Step) quorum.Out {
	y := quorum.NewAny(o.recordConfig(), wire.Fetch{ID: foci.ObjectID(s.Name), From: s.Base, To: s.Base, Limit: 1, MaxBytes: foci.MaxPayload})
	return o.Begin(now, unversioned{y}, func(now time.Duration) quorum.Out {
		switch _, body, err := y.Result(); {
		case err == nil:
			return next(now, body)
		case foci.KindOf(err) == foci.NotFound, foci.KindOf(err) == foci.Gone:
			return o.restart(now, again)
		default:
			return o.Fail(err)
		}
	})
}

func (o *Operation) propose(now time.Duration, n foci.Name, c paxos.Change, next, again Step) quorum.Out {
	c.Record.ID, c.Record.Name = foci.ObjectID(n), n
	p := paxos.New(o.recordConfig(), c)
	return o.begin(now, p, n, func(now time.Duration) quorum.Out {
		switch _, err := p.Result(); {
		case err == nil:
			return next(now)
		case foci.KindOf(err) == foci.PreconditionFailed:
			return o.restart(now, again)
		case foci.KindOf(err) == foci.OutcomeUnknown:
			o.unsure = o.unsure || c.Record.Op != 0
			return o.restart(now, again)
		default:
			return o.Fail(err)
		}
	})
}

func (o *Operation) restart(now time.Duration, again Step) quorum.Out {
	if o.restarts++; o.restarts > maxRestarts || now >= o.Config.Deadline {
		return o.Fail(&foci.Error{Kind: foci.Busy, Msg: "too much contention: " + o.Contention, Fix: "try again", RetryAfter: 50 * time.Millisecond})
	}
	return again(now)
}

func (o *Operation) begin(now time.Duration, stage quorum.Machine, n foci.Name, next Step) quorum.Out {
	if o.Wrap != nil {
		stage = o.Wrap(stage, n)
	}
	return o.Begin(now, unversioned{stage}, next)
}

func (o *Operation) recordConfig() quorum.Config {
	cfg := o.Config
	cfg.Plan = recordPlan(cfg.Plan)
	return cfg
}

// recordPlan converts the plan of the described object's bucket to the plan of a record.
func recordPlan(p quorum.Plan) quorum.Plan {
	return quorum.Plan{Epoch: p.Epoch, Groups: p.Groups, Merging: p.Merging, Unsettled: p.Unsettled}
}

// unversioned wraps a stage that works on a record. When the layout changes, it converts the bucket's new plan to the
// plan of a record.
type unversioned struct{ quorum.Machine }

func (u unversioned) Replan(now time.Duration, p quorum.Plan) quorum.Out {
	return u.Machine.Replan(now, recordPlan(p))
}
