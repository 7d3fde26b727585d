package claims

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// step continues an operation.
type step = func(now time.Duration) quorum.Out

// Machine runs one operation on the claims of an upload, with a result of type T.
type Machine[T any] struct {
	operation
	start  step
	result T
}

func newMachine[T any](cfg quorum.Config, u Upload) *Machine[T] {
	cfg.Level, cfg.Shared = foci.Quorum, false
	n := u.RecordName()
	return &Machine[T]{operation: operation{cfg: cfg, upload: u, name: n, id: foci.ObjectID(n)}}
}

// Start implements [quorum.Machine].
func (m *Machine[T]) Start(now time.Duration) quorum.Out { return m.start(now) }

// Result returns the result after Out.Done.
func (m *Machine[T]) Result() (T, error) { return m.result, m.err }

func (m *Machine[T]) finish(result T) quorum.Out {
	m.result = result
	return m.End()
}

// operation holds the stages that the machines are built from. Each stage calls its continuation
// if it succeeds, and otherwise ends the operation with an error.
type operation struct {
	quorum.Stages
	cfg    quorum.Config
	upload Upload
	name   foci.Name // name is the name of the reference record.
	id     foci.ID   // id is the ID of the reference record.

	onObject bool // onObject reports whether the current stage reads the object instead of the record.
	restarts int
	err      error
}

const (
	maxRestarts = 256      // limit on the restarts of one operation after concurrent changes
	inlineBytes = 16 << 10 // size up to which a record arrives with the first response
)

// Replan switches to a newer layout.
func (o *operation) Replan(now time.Duration, p quorum.Plan) quorum.Out {
	if o.cfg.Plan.Epoch < p.Epoch {
		o.cfg.Plan = p
	}
	if !o.onObject {
		p = unversioned(p)
	}
	return o.Stages.Replan(now, p)
}

// unversioned converts the plan of the upload's bucket to the plan of the reference record.
func unversioned(p quorum.Plan) quorum.Plan { return quorum.Plan{Epoch: p.Epoch, Groups: p.Groups} }

func (o *operation) recordConfig() quorum.Config {
	o.onObject = false
	cfg := o.cfg
	cfg.Plan = unversioned(cfg.Plan)
	return cfg
}

func (o *operation) fail(err error) quorum.Out {
	o.err = err
	return o.End()
}

func (o *operation) restart(now time.Duration, again step) quorum.Out {
	if o.restarts++; o.restarts > maxRestarts || now >= o.cfg.Deadline {
		return o.fail(&foci.Error{Kind: foci.Busy, Msg: "too much contention: other objects that share this content keep changing", Fix: "try again", RetryAfter: 50 * time.Millisecond})
	}
	return again(now)
}

// snapshot is a reference record as a read returned it.
type snapshot struct {
	Record
	version foci.Version // version is zero if the record is missing.
}

// read reads the reference record from a quorum.
func (o *operation) read(now time.Duration, next func(time.Duration, *snapshot) quorum.Out) quorum.Out {
	again := func(now time.Duration) quorum.Out { return o.read(now, next) }
	r := quorum.NewRead(o.recordConfig(), o.id, inlineBytes)
	return o.Begin(now, r, func(now time.Duration) quorum.Out {
		found, err := r.Result()
		parse := func(now time.Duration, payload []byte) quorum.Out {
			rec, err := ParseRecord(payload)
			if err != nil {
				return o.fail(err)
			}
			return next(now, &snapshot{rec, found.ReplicaState.Base})
		}
		switch {
		case err != nil && foci.KindOf(err) == foci.Outbid: // a promise blocks the write-back
			return o.propose(now, paxos.Change{}, func(now time.Duration) quorum.Out { return o.restart(now, again) }, again)
		case err != nil:
			return o.fail(err)
		case !found.ReplicaState.Exists():
			return next(now, &snapshot{Record: implied()})
		case found.Inline:
			return parse(now, found.Payload)
		}
		return o.fetch(now, &found, parse, again)
	})
}

// fetch gets the payload of a record that did not arrive with the read.
func (o *operation) fetch(now time.Duration, found *quorum.Found, next func(time.Duration, []byte) quorum.Out, again step) quorum.Out {
	cfg, v := o.recordConfig(), found.ReplicaState.Base
	y := quorum.NewAny(cfg, wire.Fetch{ID: o.id, From: v, To: v, Limit: 1, MaxBytes: foci.MaxPayload})
	return o.Begin(now, y, func(now time.Duration) quorum.Out {
		switch _, body, err := y.Result(); {
		case err == nil:
			return next(now, body)
		case foci.KindOf(err) == foci.NotFound, foci.KindOf(err) == foci.Gone:
			return o.restart(now, again)
		default:
			return o.fail(err)
		}
	})
}

// write stores the changed record s, provided that the stored record is still the one that was read.
// It calls again if the record changed first or the outcome is unknown.
func (o *operation) write(now time.Duration, s *snapshot, next, again step) quorum.Out {
	payload := s.Append(nil)
	rec := record.Record{Entry: record.Entry{Op: record.OpPut, Size: uint64(len(payload))}, Payload: payload}
	rec.Seal()
	return o.propose(now, paxos.Change{Record: rec, If: paxos.Condition{Absent: s.version.IsZero(), Version: s.version}}, next, again)
}

func (o *operation) propose(now time.Duration, c paxos.Change, next, again step) quorum.Out {
	c.Record.ID, c.Record.Name = o.id, o.name
	p := paxos.New(o.recordConfig(), c)
	return o.Begin(now, p, func(now time.Duration) quorum.Out {
		switch _, err := p.Result(); {
		case err == nil:
			return next(now)
		case foci.KindOf(err) == foci.PreconditionFailed, foci.KindOf(err) == foci.OutcomeUnknown:
			return o.restart(now, again)
		default:
			return o.fail(err)
		}
	})
}

// NewRead returns a machine that reads an upload's reference record. If the record is missing, the
// result has the one claim of the origin.
func NewRead(cfg quorum.Config, u Upload) *Machine[Record] {
	m := newMachine[Record](cfg, u)
	m.start = func(now time.Duration) quorum.Out {
		return m.read(now, func(_ time.Duration, s *snapshot) quorum.Out { return m.finish(s.Record) })
	}
	return m
}
