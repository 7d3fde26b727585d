package objectlock

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/casrecord"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// step continues an operation.
type step = casrecord.Step

// stepWith continues an operation with the result of the previous stage.
type stepWith[T any] = func(now time.Duration, result T) quorum.Out

// Machine runs one operation on the locks of an object. Each of its stages calls its continuation if it
// succeeds, and otherwise ends the operation with an error.
type Machine struct {
	casrecord.Operation
	name  foci.Name // name is the name of the object.
	start step

	keys   Keys
	result Record
	// guesses reports that the first read of the lock record may be skipped or sent to a single replica. It is set only
	// for [NewVouch].
	guesses bool
	// alters reports that the machine has tried to release the version or to change its lock.
	alters bool
}

func newMachine(cfg quorum.Config, n foci.Name) *Machine {
	cfg.Level = foci.Quorum
	scope := func(stage quorum.Machine, record foci.Name) quorum.Machine { return scoped{stage, record} }
	return &Machine{Operation: casrecord.Operation{Config: cfg, Contention: "the version's lock keeps changing", Wrap: scope}, name: n}
}

// NewRead returns a machine that reads the lock record of a version.
func NewRead(cfg quorum.Config, n foci.Name, version foci.Version) *Machine {
	m := newMachine(cfg, n)
	m.start = func(now time.Duration) quorum.Out {
		return m.read(now, version, func(_ time.Duration, s *snapshot) quorum.Out { return m.finish(s.Record) })
	}
	return m
}

// NewCheckDeletion returns a machine that fails with Denied if the lock of a version forbids deleting the version. It
// changes nothing, so a delayed request for it is harmless. The result is the lock record.
func NewCheckDeletion(cfg quorum.Config, n foci.Name, version foci.Version, bypass bool) *Machine {
	m := newMachine(cfg, n)
	m.start = func(now time.Duration) quorum.Out {
		return m.read(now, version, func(now time.Duration, s *snapshot) quorum.Out {
			return m.unlessProtected(now, &s.Record, bypass, "delete the version", func(time.Duration) quorum.Out { return m.finish(s.Record) })
		})
	}
	return m
}

// Start implements [quorum.Machine].
func (m *Machine) Start(now time.Duration) quorum.Out { return m.start(now) }

// Result returns the lock record after Out.Done. The record is zero for [NewAdmit].
func (m *Machine) Result() (Record, error) { return m.result, m.Err() }

// Err returns the error after Out.Done. A failure is no refusal if an earlier attempt to alter the lock record may take effect.
func (m *Machine) Err() error {
	err := m.Operation.Err()
	if err != nil && m.alters && m.Unsure() {
		return quorum.Unrefused(err)
	}
	return err
}

func (m *Machine) finish(r Record) quorum.Out {
	m.result = r
	return m.End()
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

// snapshot is a lock record as a read returned it.
type snapshot struct {
	Record
	version foci.Version // version is the ID of the version that the record protects.
	stored  casrecord.Stored
}

// read reads the lock record of a version from a quorum.
func (m *Machine) read(now time.Duration, version foci.Version, next stepWith[*snapshot]) quorum.Out {
	return m.Read(now, RecordName(m.name, version), func(now time.Duration, stored casrecord.Stored, payload []byte) quorum.Out {
		s := &snapshot{version: version, stored: stored}
		if !stored.Missing() && codec.Unmarshal(payload, &s.Record) != nil {
			return m.Fail(foci.Errorf(foci.Corrupt, "the lock record of version %v is malformed or has an unknown format", version))
		}
		return next(now, s)
	})
}

// fetch gets a complete record from any group, or calls the continuation named "gone" if no group has the record. The
// wanted argument is passed to [quorum.Any.Only], and may be nil.
func (m *Machine) fetch(now time.Duration, id foci.ID, v foci.Version, wanted func(*wire.FetchedEntry) bool, next stepWith[*record.Record], gone step) quorum.Out {
	y := quorum.NewAny(m.Config, wire.Fetch{ID: id, From: v, To: v, Limit: 1, MaxBytes: foci.MaxPayload}).Only(wanted)
	return m.Begin(now, y, func(now time.Duration) quorum.Out {
		switch reply, body, err := y.Result(); {
		case err == nil:
			return next(now, &record.Record{Entry: reply.Entries[0].Entry, ID: id, Name: reply.Name, Meta: reply.Entries[0].Meta, Payload: body})
		case foci.KindOf(err) == foci.NotFound, foci.KindOf(err) == foci.Gone:
			return gone(now)
		default:
			return m.Fail(err)
		}
	})
}

// write stores the changed record s. See [casrecord.Operation.Write].
func (m *Machine) write(now time.Duration, s *snapshot, next, again step) quorum.Out {
	return m.Write(now, s.stored, subjectMeta(m.name.Key, s.version), s.Append(nil), next, again)
}

// lockedError returns a refusal with the cause [foci.ErrLocked].
func lockedError(msg, fix string) error {
	return &foci.Error{Kind: foci.Denied, Msg: msg, Fix: fix, Err: foci.Cause(foci.ErrLocked)}
}
