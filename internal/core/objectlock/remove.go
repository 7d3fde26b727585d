package objectlock

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/casrecord"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// NewRemove returns a machine that removes the lock record named n, provided that the record still has the version in
// the base argument. After reading that version, the caller must have checked two things: no group has the object
// version that the record protects, and the watermarks prevent that version's ID from being stored again.
//
// The machine does not rely on the caller to protect a retention. It fails with the cause [foci.ErrLocked] if the record is
// not released and its lock is in force.
func NewRemove(cfg quorum.Config, n foci.Name, base foci.Version) *Machine {
	m := newMachine(cfg, n)
	done := func(time.Duration) quorum.Out { return m.End() }
	m.start = func(now time.Duration) quorum.Out {
		return m.Read(now, n, func(now time.Duration, s casrecord.Stored, payload []byte) quorum.Out {
			var r Record
			remove := func(now time.Duration) quorum.Out { return m.Remove(now, s, foci.Version{}, done, m.start) }
			switch {
			case s.Base != base:
				return done(now)
			case codec.Unmarshal(payload, &r) != nil:
				return m.Fail(foci.Errorf(foci.Corrupt, "the lock record %v is malformed or has an unknown format", n))
			case mutant.On(mutant.RemovedInForce):
				return remove(now)
			}
			return m.unlessProtected(now, &r, false, "remove the lock record", remove)
		})
	}
	return m
}
