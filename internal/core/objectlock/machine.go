package objectlock

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// step continues an operation.
type step = func(now time.Duration) quorum.Out

// stepWith continues an operation with the result of the previous stage.
type stepWith[T any] = func(now time.Duration, result T) quorum.Out

// Machine runs one operation on the locks of an object. Each of its stages calls its continuation if it
// succeeds, and otherwise ends the operation with an error.
type Machine struct {
	quorum.Stages
	cfg   quorum.Config
	name  foci.Name // name is the name of the object.
	start step

	restarts int
	keys     Keys
	result   Record
	err      error
}

const (
	maxRestarts = 256     // limit on the restarts of one operation after concurrent changes
	inlineBytes = 1 << 10 // exceeds the size of a lock record
)

func newMachine(cfg quorum.Config, n foci.Name) *Machine {
	cfg.Level = foci.Quorum
	return &Machine{cfg: cfg, name: n}
}

// NewRead returns a machine that reads the lock record of a version.
func NewRead(cfg quorum.Config, n foci.Name, version foci.Version) *Machine {
	m := newMachine(cfg, n)
	m.start = func(now time.Duration) quorum.Out {
		return m.read(now, version, func(_ time.Duration, s *snapshot) quorum.Out { return m.finish(s.Record) })
	}
	return m
}

// Start implements [quorum.Machine].
func (m *Machine) Start(now time.Duration) quorum.Out { return m.start(now) }

// Replan switches to a newer layout.
func (m *Machine) Replan(now time.Duration, p quorum.Plan) quorum.Out {
	if m.cfg.Plan.Epoch < p.Epoch {
		m.cfg.Plan = p
	}
	return m.Stages.Replan(now, p)
}

// Result returns the lock record after Out.Done. The record is zero for [NewAdmit].
func (m *Machine) Result() (Record, error) { return m.result, m.err }

func (m *Machine) finish(r Record) quorum.Out {
	m.result = r
	return m.End()
}

func (m *Machine) fail(err error) quorum.Out {
	m.err = err
	return m.End()
}

func (m *Machine) restart(now time.Duration, again step) quorum.Out {
	if m.restarts++; m.restarts > maxRestarts || now >= m.cfg.Deadline {
		return m.fail(&foci.Error{Kind: foci.Busy, Msg: "too much contention: the version's lock keeps changing", Fix: "try again", RetryAfter: 50 * time.Millisecond})
	}
	return again(now)
}

// scoped is a stage whose prepare requests name their object, which replicas require.
type scoped struct {
	quorum.Machine
	name foci.Name
}

func (s scoped) Start(now time.Duration) quorum.Out { return s.declare(s.Machine.Start(now)) }
func (s scoped) Wake(now time.Duration) quorum.Out  { return s.declare(s.Machine.Wake(now)) }

func (s scoped) Answer(now time.Duration, id quorum.RequestID, a quorum.Answer) quorum.Out {
	return s.declare(s.Machine.Answer(now, id, a))
}

func (s scoped) Replan(now time.Duration, p quorum.Plan) quorum.Out {
	if rights.IsLocks(s.name.Bucket) {
		p = recordPlan(p)
	}
	return s.declare(s.Machine.Replan(now, p))
}

func (s scoped) declare(out quorum.Out) quorum.Out {
	for i := range out.Asks {
		if q, ok := out.Asks[i].Msg.(*wire.Prepare); ok {
			q.Declare(wire.ObjectScope(s.name))
		}
	}
	return out
}

// recordPlan converts the plan of the version's bucket to the plan of its lock records.
func recordPlan(p quorum.Plan) quorum.Plan { return quorum.Plan{Epoch: p.Epoch, Groups: p.Groups} }

func (m *Machine) recordConfig() quorum.Config {
	cfg := m.cfg
	cfg.Plan = recordPlan(cfg.Plan)
	return cfg
}

// snapshot is a lock record as a read returned it.
type snapshot struct {
	Record
	name foci.Name
	base foci.Version // base is zero if the record is missing.
}

// read reads the lock record of a version from a quorum.
func (m *Machine) read(now time.Duration, version foci.Version, next stepWith[*snapshot]) quorum.Out {
	s := &snapshot{name: RecordName(m.name, version)}
	id := foci.ObjectID(s.name)
	again := func(now time.Duration) quorum.Out {
		return m.restart(now, func(now time.Duration) quorum.Out { return m.read(now, version, next) })
	}
	parse := func(now time.Duration, payload []byte) quorum.Out {
		if codec.Unmarshal(payload, &s.Record) != nil {
			return m.fail(foci.Errorf(foci.Corrupt, "the lock record of version %v is malformed or has an unknown format", version))
		}
		return next(now, s)
	}
	r := quorum.NewRead(m.recordConfig(), id, inlineBytes)
	return m.Begin(now, scoped{r, s.name}, func(now time.Duration) quorum.Out {
		found, err := r.Result()
		switch s.base = found.ReplicaState.Base; {
		case err != nil && foci.KindOf(err) == foci.Outbid: // a promise blocks the write-back
			return m.propose(now, s, paxos.Change{}, again, again)
		case err != nil:
			return m.fail(err)
		case !found.ReplicaState.Exists():
			s.base = foci.Version{}
			return next(now, s)
		case found.Inline:
			return parse(now, found.Payload)
		}
		return m.fetch(now, id, s.base, nil, func(now time.Duration, r *record.Record) quorum.Out { return parse(now, r.Payload) }, again)
	})
}

// fetch gets a complete record from any group, or calls gone if no group has the record. The wanted
// argument is passed to [quorum.Any.Only], and may be nil.
func (m *Machine) fetch(now time.Duration, id foci.ID, v foci.Version, wanted func(*wire.FetchedEntry) bool, next stepWith[*record.Record], gone step) quorum.Out {
	y := quorum.NewAny(m.cfg, wire.Fetch{ID: id, From: v, To: v, Limit: 1, MaxBytes: foci.MaxPayload}).Only(wanted)
	return m.Begin(now, y, func(now time.Duration) quorum.Out {
		switch reply, body, err := y.Result(); {
		case err == nil:
			return next(now, &record.Record{Entry: reply.Entries[0].Entry, ID: id, Name: reply.Name, Meta: reply.Entries[0].Meta, Payload: body})
		case foci.KindOf(err) == foci.NotFound, foci.KindOf(err) == foci.Gone:
			return gone(now)
		default:
			return m.fail(err)
		}
	})
}

// write stores the changed record s, provided that the stored record is still the one that was read. If the
// record has changed or the outcome is unknown, write continues with the step named again.
func (m *Machine) write(now time.Duration, s *snapshot, next, again step) quorum.Out {
	payload := s.Append(nil)
	rec := record.Record{Entry: record.Entry{Op: record.OpPut, Size: uint64(len(payload))}, Payload: payload}
	rec.Seal()
	return m.propose(now, s, paxos.Change{Record: rec, If: paxos.Condition{Absent: s.base.IsZero(), Version: s.base}}, next, again)
}

func (m *Machine) propose(now time.Duration, s *snapshot, c paxos.Change, next, again step) quorum.Out {
	c.Record.ID, c.Record.Name = foci.ObjectID(s.name), s.name
	p := paxos.New(m.recordConfig(), c)
	return m.Begin(now, scoped{p, s.name}, func(now time.Duration) quorum.Out {
		switch _, err := p.Result(); {
		case err == nil:
			return next(now)
		case foci.KindOf(err) == foci.PreconditionFailed, foci.KindOf(err) == foci.OutcomeUnknown:
			return m.restart(now, again)
		default:
			return m.fail(err)
		}
	})
}

// lockedError returns a refusal with the cause [foci.ErrLocked].
func lockedError(msg, fix string) error {
	return &foci.Error{Kind: foci.Denied, Msg: msg, Fix: fix, Err: foci.Cause(foci.ErrLocked)}
}
