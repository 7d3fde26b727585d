package objectlock

import (
	"cmp"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versioning"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const needsAll = "the first lock of a version that is older than the bucket's object lock needs every group"

var (
	errReleased = &foci.Error{
		Kind: foci.NotFound, Msg: "the version cannot be locked, because its deletion has begun", Fix: "if the version is still readable, copy it and lock the copy",
	}
	errChanged   = foci.Errorf(foci.PreconditionFailed, "another request has changed the version's lock")
	errHoldRight = lockedError("lifting a legal hold requires the admin right", "use the credential of an administrator")
	errDegraded  = &foci.Error{Kind: foci.NoQuorum, Msg: needsAll, Fix: "run foci node ls to see which nodes are down"}
	errStepping  = &foci.Error{
		Kind: foci.Busy, Msg: needsAll + ", and the bucket's groups are changing", Fix: "wait with foci layout groups --wait", RetryAfter: 100 * time.Millisecond,
	}
	errAltered = &foci.Error{
		Kind: foci.Conflict, Msg: "the version cannot be locked, because its content differs from the content in its lock record", Fix: "copy the version and lock the copy",
	}
)

// Change describes a request to set the retention or the legal hold of a version.
type Change struct {
	*wire.ObjectLock
	Admin bool // Admin reports whether the requester has the admin right.
	// Maximum limits a new retention, unless the requester has the admin right.
	Maximum Maximum
	// Degraded reports that some group is unreachable. A change that needs every group then fails at once.
	Degraded bool
	Keys     Keys
}

// NewChange returns a machine that applies a change. The result is the changed lock record.
//
// The machine fails with Denied if the lock forbids the change, with NotFound if the version is missing or
// released, and with PreconditionFailed if the request's revision is outdated. It fails with OutcomeUnknown instead if one
// of its own attempts may take effect.
func NewChange(cfg quorum.Config, q Change) *Machine {
	m := newMachine(cfg, q.Name)
	m.keys = q.Keys
	m.start = func(now time.Duration) quorum.Out {
		return m.read(now, q.Version, func(now time.Duration, s *snapshot) quorum.Out {
			old, lock := s.Lock, changed(s.Lock, q.ObjectLock)
			store := func(now time.Duration) quorum.Out {
				return m.pin(now, q.Version, s, func(now time.Duration) quorum.Out {
					s.Lock, s.Revision, m.alters = lock, s.Revision+1, true
					return m.write(now, s, func(now time.Duration) quorum.Out { return m.confirm(now, s) }, m.start)
				})
			}
			switch {
			case s.Released && !mutant.On(mutant.ReleasedLocked):
				return m.Fail(errReleased)
			case s.Revision == q.Revision+1 && lock == old: // an earlier attempt took effect
				return m.confirm(now, s)
			case s.Revision != q.Revision:
				return m.Fail(errChanged)
			case q.Degraded && !s.isBound():
				return m.Fail(errDegraded)
			case old.Hold == record.HoldOn && lock.Hold != record.HoldOn && !q.Admin:
				return m.Fail(errHoldRight)
			case lock.Mode == old.Mode && lock.Until == old.Until:
				return store(now)
			}
			bounded := func(now time.Duration) quorum.Out { return m.withinMaximum(now, &lock, q.Maximum, q.Admin, store) }
			if lock.Mode == old.Mode && lock.Until > old.Until {
				return bounded(now)
			}
			return m.unlessRetained(now, &old, q.Bypass && q.Admin, "shorten the retention or change its mode", bounded)
		})
	}
	return m
}

// confirm ends a change that has taken effect. If the change is the version's first lock, and the version predates
// object lock or was inserted, confirm checks that the version still exists. Such a lock may have created the lock
// record. The creation proves nothing, because it also succeeds if the version was deleted after the call of pin and
// its released lock record was removed.
func (m *Machine) confirm(now time.Duration, s *snapshot) quorum.Out {
	if s.Seen == (Fingerprint{}) || s.Revision > 1 || mutant.On(mutant.FirstLockUnconfirmed) {
		return m.finish(s.Record)
	}
	scan := versioning.NewScan(m.Config, m.name, versioning.Range{Only: s.version})
	return m.Begin(now, scan, func(time.Duration) quorum.Out {
		switch page, err := scan.Result(); {
		case err != nil:
			return m.Fail(&foci.Error{Kind: foci.OutcomeUnknown, Msg: "the lock has changed, but the version could not be read", Fix: "repeat the request", Err: err})
		case page.Live() == nil:
			return m.Fail(errReleased)
		}
		return m.finish(s.Record)
	})
}

// changed returns the lock that results from a request.
func changed(l record.Lock, q *wire.ObjectLock) record.Lock {
	if q.Action == wire.SetLegalHold {
		l.Hold = q.Lock.Hold
	} else {
		l.Mode, l.Until = q.Lock.Mode, q.Lock.Until
	}
	return l
}

// pin checks that a version exists, stores its Keep fact, and sets its fingerprint in s.
//
// Until the fingerprint is set, individual replicas may hold records from before the bucket had object lock. Such a
// record can be an erasure of the version, or different content for it. Repair would spread those records later, so pin
// asks all groups in that case. However, pin cannot ask a group that is about to join or has just left.
func (m *Machine) pin(now time.Duration, version foci.Version, s *snapshot, next step) quorum.Out {
	cfg := m.Config
	if !s.isBound() && !mutant.On(mutant.AdoptedByQuorum) {
		cfg.Level = foci.All
	}
	p := versioning.NewPin(cfg, m.name, version)
	return m.Begin(now, scoped{p, m.name}, func(now time.Duration) quorum.Out {
		rec, err := p.Result()
		switch {
		case err != nil && foci.KindOf(err) != foci.NotFound && !s.isBound():
			return m.Fail(foci.Errorf(foci.KindOf(err), "%s: %w", needsAll, err))
		case err != nil:
			return m.Fail(err)
		case !s.isBound() && m.Config.Plan.Stepping:
			return m.Fail(errStepping)
		case rec.Op != record.OpVersion:
			return m.Fail(foci.Errorf(foci.Invalid, "version %v is a delete marker, which cannot be locked", version))
		}
		content, err := s.fingerprint(contentOf(&rec), m.keys)
		if err != nil {
			return m.Fail(err)
		}
		if known := cmp.Or(s.Content, s.Seen, content); known != content {
			return m.Fail(errAltered)
		}
		if !s.isBound() {
			s.Seen = content
		}
		s.Content = content
		return next(now)
	})
}
