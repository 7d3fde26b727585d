package objectlock

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// If every replica runs [NewAdmit], all of them compete for the same lock record. A writer inside a storage node may change
// lock records itself, so it takes these steps instead:
//
//  1. Run [NewVouch], which creates or releases the lock record on a quorum.
//  2. Send the record with [wire.Store.Vouched].
//
// A replica then checks only what it can see locally; see [Admission.NeedsCheck]. If the local check is not conclusive,
// the replica runs NewAdmit, which finds the writer's lock record.
//
// A replica that has missed a record could accept different content under the same version. [Machine.compare] prevents
// this. The writer runs that comparison only for an erasure, whose version derives from an ID that a forger may have
// chosen. For the erasure in a tombstone's header, the replicas make an equivalent check (the trial) in the prepare
// phase; see [Clearing]. All other vouched records derive their versions from the writer's random ballot.
//
// A forger can still store a different record under such a version before the writer stores its own record, but a
// comparison would not prevent that either. A replica that has the forged record then refuses the write or reports a
// duplicate. After a duplicate, the writer does not vouch for the Keep fact.

// NewVouch returns a machine that succeeds if its storage node may vouch for a record; see [quorum.Voucher]. The result
// is nil if the replicas must check the record themselves. The bucket's object lock setting that the caller passes must
// not be older than the plan of cfg.
func NewVouch(cfg quorum.Config, r *record.Record, setting record.BucketLock, keys Keys) quorum.Check {
	if !mayVouchFor(r) || r.Op == record.OpKeep { // Only the proposer that stored a version can vouch for its Keep fact; see package paxos.
		return nil
	}
	a := &Admission{Store: &wire.Store{Record: *r, LockOptions: cfg.LockOptions}, Setting: setting, Admin: true}
	// The options of the writer's record must not be used for the write of the lock record.
	cfg.LockOptions, cfg.Access, cfg.Shared, cfg.Voucher = wire.LockOptions{}, wire.AccessObject, false, nil
	m := newMachine(cfg, r.Name)
	m.keys, m.guesses = keys, true
	accept := func(time.Duration) quorum.Out { return m.End() }
	release := func(now time.Duration, _ *comparison) quorum.Out { return m.validate(now, a, Statements(r), accept) }
	m.start = func(now time.Duration) quorum.Out {
		switch {
		case r.Op == record.OpErase && mutant.On(mutant.VouchedUnreleased), r.Op == record.OpVersion && mutant.On(mutant.VouchedUnlocked):
			return accept(now)
		case r.Op == record.OpErase && mutant.On(mutant.VouchedUncompared):
			return release(now, nil)
		case r.Op == record.OpErase:
			return m.compare(now, a.Store, release)
		case !r.Op.HoldsVersion() && mutant.On(mutant.TombstoneUnreleased):
			return accept(now)
		case !r.Op.HoldsVersion(): // The trial has shown that no other version is left.
			h, _ := record.VersionHeaderOf(r.Meta) // the record is valid
			return m.validate(now, a, []Statement{{ID: h.PrevID}}, accept)
		}
		return m.admitContent(now, a, accept)
	}
	return m
}

// mayVouchFor reports whether a valid record is a fact, a tombstone or the first record of a version.
func mayVouchFor(r *record.Record) bool {
	if !r.Op.HoldsVersion() {
		return r.Op.IsFact() || r.Op.IsVersioned()
	}
	h, _ := record.VersionHeaderOf(r.Meta) // the record is valid
	return h.ID == r.Version
}

// Clearing is a replica's view of a tombstone that would erase an object's current version.
type Clearing struct {
	Row  versionset.Row // Row is the row of that version.
	Kept uint64         // Kept counts the rows of the version set that name a record.
	// Occupied reports that the replica holds a record under the version that the erasure would have.
	Occupied bool
}

// PassesTrial returns the value of [wire.PrepareReply.PassedTrial] for the tombstone.
func (c *Clearing) PassesTrial() bool {
	isLast := c.Kept == 0 || c.Kept == 1 && !c.Row.At.IsZero()
	return isLast && (!c.Occupied || c.Row.Erased || mutant.On(mutant.TriedUncompared))
}

// IsVouched reports whether a replica may rely on the sender's check of a record.
func IsVouched(s *wire.Store, fromStorageNode bool) bool {
	return s.Vouched && (fromStorageNode || mutant.On(mutant.AnyoneVouches)) && mayVouchFor(&s.Record)
}

// IsFullyVouched reports whether a replica may store a vouched record (see [IsVouched]) without any further check. That
// applies to a fact, and to a tombstone that states nothing but the erasure of the last version.
func IsFullyVouched(r *record.Record) bool {
	if r.Op.IsFact() || r.Op.HoldsVersion() {
		return r.Op.IsFact()
	}
	h, _ := record.VersionHeaderOf(r.Meta) // the record is valid
	return !hidesOlder(&h) && h.Erased.ID == h.PrevID && h.Replaces.ID.IsZero()
}

// NeedsCheck reports whether a replica must run [NewAdmit] although the record is vouched (see [IsVouched]). It applies
// only to records for which IsFullyVouched is false.
//
// The writer vouches only for the record's own version. It has copied the rest of the header from the previous record.
// That record may be older than the bucket's object lock, so the header may never have been checked.
func (a *Admission) NeedsCheck() bool {
	h, _ := record.VersionHeaderOf(a.Store.Record.Meta) // the record is valid
	if mutant.On(mutant.VouchedHeaderTrusted) {
		return false
	}
	return len(a.Statements) > 0 || hidesOlder(&h) || takesNull(a.NullID, &h) || a.Setting.Closing || a.Setting.Pending
}

// readOrAssume is like [Machine.read], but skips the first read if the record is probably missing. The write that follows is
// conditional, so a wrong assumption costs only a restart.
func (m *Machine) readOrAssume(now time.Duration, version foci.Version, next stepWith[*snapshot]) quorum.Out {
	if !m.guesses {
		return m.read(now, version, next)
	}
	m.guesses = false
	s := &snapshot{version: version}
	s.stored.Name = RecordName(m.name, version)
	return next(now, s)
}

// readOrPeek is like [Machine.read], but the first read asks only one replica. An outdated response makes the
// conditional write fail, or makes the writer leave the check to the replicas. If the replica reports a released
// record, no write follows that could detect an outdated response, so readOrPeek reads again from a quorum.
func (m *Machine) readOrPeek(now time.Duration, version foci.Version, next stepWith[*snapshot]) quorum.Out {
	if !m.guesses {
		return m.read(now, version, next)
	}
	m.guesses, m.Config.Level = false, foci.One
	return m.read(now, version, func(now time.Duration, s *snapshot) quorum.Out {
		m.Config.Level = foci.Quorum
		if s.Released && !mutant.On(mutant.PeekedReleaseTrusted) {
			return m.read(now, version, next)
		}
		return next(now, s)
	})
}
