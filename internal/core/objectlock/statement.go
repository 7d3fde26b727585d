package objectlock

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Statement is a [record.Keep] or a [record.Erasure] that a record states or implies.
type Statement struct {
	ID       foci.Version
	At       foci.Version // At is zero for an erasure.
	AndOlder bool
}

// Statements returns the statements of a valid record.
func Statements(r *record.Record) (all []Statement) {
	erase := func(e record.Erasure) {
		if !e.ID.IsZero() {
			all = append(all, Statement{ID: e.ID, AndOlder: e.AndOlder})
		}
	}
	switch { // decoding cannot fail
	case r.Op == record.OpKeep:
		k, _ := record.KeepOf(r.Meta)
		all = append(all, Statement{ID: k.ID, At: k.At})
	case r.Op == record.OpErase:
		e, _ := record.ErasureOf(r.Meta)
		erase(e)
	case r.Op.IsVersioned() && !mutant.On(mutant.HeaderTrusted):
		h, _ := record.VersionHeaderOf(r.Meta)
		if !h.PrevID.IsZero() {
			all = append(all, Statement{ID: h.PrevID, At: h.Prev})
		}
		erase(h.Erased)
		erase(h.Replaces)
	}
	return all
}

// IsKnown reports whether a statement would not change a replica's version set. The set argument is the part of that
// version set that concerns the statement's ID.
func IsKnown(s Statement, set *wire.VersionSetReply) bool {
	switch {
	case !set.Floor.Less(s.ID):
		return true
	case len(set.Rows) == 0 || s.AndOlder:
		return false
	}
	return set.Rows[0].Erased || !s.At.IsZero() && !set.Rows[0].At.Less(s.At)
}

var (
	errFloor    = lockedError("in a bucket with object lock, versions can be deleted only one at a time", "repeat the request with a current client")
	errHeld     = lockedError("cannot delete the version: it has a legal hold", "lift the hold first")
	errUnstored = foci.Errorf(foci.Outbid, "the bucket has object lock, and the request names a version, but no quorum holds the record of that version")
)

// validate continues with next if all the statements may be stored.
func (m *Machine) validate(now time.Duration, a *Admission, all []Statement, next step) quorum.Out {
	if len(all) == 0 {
		return next(now)
	}
	s, rest := all[0], func(now time.Duration) quorum.Out { return m.validate(now, a, all[1:], next) }
	switch {
	case s.AndOlder && !mutant.On(mutant.FloorAccepted): // a bulk erasure would cover IDs whose lock records are unknown
		return m.Fail(errFloor)
	case s.At.IsZero():
		return m.release(now, s.ID, a.Store.Bypass && a.Admin, rest)
	case mutant.On(mutant.KeepTrusted):
		return rest(now)
	}
	return m.checkKeep(now, s, rest)
}

// release marks a version as permanently deletable, unless its lock forbids deletion. It also creates
// a lock record for an ID that is not a version yet, so that no later version can take that ID.
func (m *Machine) release(now time.Duration, version foci.Version, bypass bool, next step) quorum.Out {
	return m.readOrPeek(now, version, func(now time.Duration, s *snapshot) quorum.Out {
		return m.unlessProtected(now, &s.Record, bypass, "delete the version", func(now time.Duration) quorum.Out {
			if s.Released || mutant.On(mutant.ReleaseUnrecorded) {
				return next(now)
			}
			s.Released, m.alters = true, true
			return m.write(now, s, next, func(now time.Duration) quorum.Out { return m.release(now, version, bypass, next) })
		})
	})
}

// checkKeep checks that a quorum holds the record that a Keep fact names, and that this record has the
// version's content. The fact lets replicas drop the version's earlier records.
func (m *Machine) checkKeep(now time.Duration, s Statement, next step) quorum.Out {
	id, holds := foci.ObjectID(m.name), quorum.HoldsVersion(s.ID)
	stored := func(replies []*wire.FetchReply, needs int) bool {
		for _, reply := range replies {
			if len(reply.Entries) > 0 && holds(&reply.Entries[0]) {
				needs--
			}
		}
		return needs <= 0
	}
	unstored := func(now time.Duration) quorum.Out { // the records of a deleted version may be gone
		return m.read(now, s.ID, func(now time.Duration, lock *snapshot) quorum.Out {
			if !lock.Released {
				return m.Fail(errUnstored)
			}
			return next(now)
		})
	}
	return m.fetchFromAll(now, wire.Fetch{ID: id, From: s.At, To: s.At, Limit: 1}, stored, func(now time.Duration, replies []*wire.FetchReply) quorum.Out {
		switch {
		case !stored(replies, m.quorum()):
			return unstored(now)
		case s.At == s.ID: // the version's first record replaces no other record
			return next(now)
		}
		return m.fetch(now, id, s.At, holds, func(now time.Duration, r *record.Record) quorum.Out {
			return m.match(now, s.ID, contentOf(r), next, next)
		}, unstored)
	})
}
