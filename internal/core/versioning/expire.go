package versioning

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/core/quorum"
)

var errInUse = foci.Errorf(foci.PreconditionFailed, "the version is the current content, or a delete marker that hides older versions: nothing was deleted")

// NewExpire returns a machine that deletes a noncurrent version, or a delete marker that is the
// object's only version. It fails with PreconditionFailed for any other version, and its other
// errors are those of [NewDelete].
//
// The version is erased by a compare-and-set that stores the current version again. A concurrent deletion of the
// newer versions therefore either makes the version current first, or finds it erased. A plain erasure could arrive
// after the version has become current.
func NewExpire(cfg quorum.Config, n foci.Name, s Selector) *Machine[Version] {
	m := newMachine[Version](cfg, n)
	m.deletes = true
	var sent *Version // The variable sent holds the version, once a compare-and-set may have erased it.
	m.start = func(now time.Duration) quorum.Out {
		return m.current(now, func(now time.Duration, c Current) quorum.Out {
			if c.State.Exists() && (!c.State.BaseOp.IsVersioned() || s.in(&c) == c.ID) {
				m.changed = false
				return m.fail(errInUse)
			}
			return m.find(now, &c, s.in(&c), func(now time.Duration, v *Version) quorum.Out {
				switch {
				case v == nil && sent != nil:
					return m.finish(now, *sent)
				case v == nil:
					return m.fail(errNoVersion)
				}
				done := func(now time.Duration) quorum.Out {
					return m.settle(now, func(now time.Duration, c Current) quorum.Out {
						return m.keepCurrent(now, &c, func(now time.Duration) quorum.Out { return m.finish(now, *v) })
					})
				}
				erase := func(now time.Duration) quorum.Out { return m.erase(now, &c, v.ID, done) }
				switch {
				case c.ID.IsZero():
					return erase(now)
				case v.ID == c.ID:
					return m.ifOnlyVersion(now, &c, erase)
				}
				sent = v
				return m.describeCurrent(now, &c, c.Meta, paxos.Edit{Erase: v.ID}, erase, m.start)
			})
		})
	}
	return m
}

// ifOnlyVersion calls the continuation if c is the object's only version, and otherwise fails.
func (o *operation) ifOnlyVersion(now time.Duration, c *Current, next step) quorum.Out {
	return o.eraseReplaced(now, c, func(now time.Duration) quorum.Out {
		return o.newest(now, c.ID, false, func(now time.Duration, older *Version) quorum.Out {
			if older != nil || o.cfg.Plan.Migrating { // a migration may still import older versions
				return o.fail(errInUse)
			}
			return next(now)
		})
	})
}
