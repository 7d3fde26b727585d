package versioning

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Selector names one version of an object.
type Selector struct {
	ID   foci.Version
	Null bool // Null selects the null version, whatever its ID.
}

// in returns the ID that s selects, given the current version. The result may be zero.
func (s Selector) in(c *Current) foci.Version {
	if s.Null {
		return c.Header.NullID
	}
	return s.ID
}

// searchLimit is the number of rows in a scan that looks for a single live version.
const searchLimit = 64

// NewDelete returns a machine that deletes one version for good. If that version is current, the
// newest remaining version becomes current. The result is the deleted version.
//
// The machine first stores an erasure on a quorum, and then settles the object: as long as the current version is
// erased, the machine replaces that version by compare-and-set. A concurrent deleter may be about to make the newly
// erased version current. But each deleter stores its own erasure before it reads the version set, so at least one of
// the two deleters sees both erasures.
//
// In a bucket with object lock, the tombstone alone erases an object's last version; see [operation.clearIfLast].
//
// An error with the cause [foci.ErrLocked] means that the deletion never takes effect; see [quorum.Stages.Vouch].
//
// The machine fails with NotFound if there is no such version. It settles the object even then, so
// repeating a deletion whose outcome was unknown completes that deletion.
func NewDelete(cfg quorum.Config, n foci.Name, s Selector) *Machine[Version] {
	return NewDeleteAfter(cfg, n, s, Current{})
}

// NewDeleteAfter is like [NewDelete] for a caller that has read the object during the same call. If that read has found a
// versioned record, the machine does not repeat the read.
func NewDeleteAfter(cfg quorum.Config, n foci.Name, s Selector, read Current) *Machine[Version] {
	m := newMachine[Version](cfg, n)
	m.deletes = true
	notFound := func(time.Duration, Current) quorum.Out {
		m.changed = false
		return m.fail(errNoVersion)
	}
	remove := func(now time.Duration, c Current) quorum.Out {
		return m.find(now, &c, s.in(&c), func(now time.Duration, v *Version) quorum.Out {
			if v == nil {
				return m.settle(now, notFound)
			}
			done := func(now time.Duration) quorum.Out { return m.finish(now, *v) }
			erase := func(now time.Duration) quorum.Out {
				return m.erase(now, &c, v.ID, func(now time.Duration) quorum.Out {
					if m.cfg.Plan.Locked {
						m.erased = v.ID
					}
					if v.ID != c.ID && mutant.On(mutant.DeleteUnsettled) {
						return done(now)
					}
					return m.settle(now, func(now time.Duration, _ Current) quorum.Out { return done(now) })
				})
			}
			if v.ID == c.ID && m.cfg.Plan.Locked && c.Header.Replaces.ID.IsZero() {
				return m.clearIfLast(now, &c, done, erase)
			}
			return erase(now)
		})
	}
	m.start = func(now time.Duration) quorum.Out {
		if read.State.BaseOp.IsVersioned() {
			return remove(now, read)
		}
		return m.versioned(now, foci.Version{}, remove)
	}
	return m
}

// clearIfLast deletes the current version with a single write, a tombstone whose header states the erasure. It calls
// the erase step instead if the object has other versions, or if the tombstone may have failed. Use it only for an
// object that needs no floor to be stored before its tombstone.
func (o *operation) clearIfLast(now time.Duration, c *Current, done, erase step) quorum.Out {
	change := clearing(c)
	change.Edit.Erases = true
	return o.propose(now, change, func(now time.Duration) quorum.Out {
		if mutant.On(mutant.ClearedUnscanned) {
			return done(now)
		}
		return o.scan(now, Range{Limit: searchLimit, skipsEmpty: true}, func(now time.Duration, page Page) quorum.Out {
			isOther := func(v Version) bool { return !v.Erased && v.ID != c.ID }
			if page.Next.IsZero() && len(page.partial) == 0 && !slices.ContainsFunc(page.Versions, isOther) {
				return done(now)
			}
			// The tombstone would hide a version that was inserted meanwhile.
			return o.settle(now, func(now time.Duration, _ Current) quorum.Out { return done(now) })
		})
	}, erase)
}

// clearing returns the change that replaces the erased version c with a tombstone.
func clearing(c *Current) paxos.Change {
	unchanged := paxos.Condition{Revision: c.Revision, Base: c.State.Base} // The Base condition detects a concurrent expiry, which keeps the revision.
	change := paxos.Change{If: unchanged, Edit: paxos.Edit{Kind: paxos.Clear, ID: c.ID, Above: c.State.Base}}
	change.Record.Op = record.OpRemove
	return change
}

var errNoVersion = foci.Errorf(foci.NotFound, "the object has no such version")

// NewSettle returns a machine that completes the unfinished deletions of an object: it replaces an
// erased current version, and erases a null version that was replaced. It also lets replicas drop
// the earlier records of the current version. The result is the current version.
func NewSettle(cfg quorum.Config, n foci.Name) *Machine[Current] {
	m := newMachine[Current](cfg, n)
	m.start = func(now time.Duration) quorum.Out {
		return m.settle(now, func(now time.Duration, c Current) quorum.Out {
			return m.eraseReplaced(now, &c, func(now time.Duration) quorum.Out {
				return m.keepCurrent(now, &c, func(now time.Duration) quorum.Out { return m.finish(now, c) })
			})
		})
	}
	return m
}

// keepCurrent stores the Keep fact of the current record, which lets replicas drop the earlier records of that version.
func (o *operation) keepCurrent(now time.Duration, c *Current, next step) quorum.Out {
	if c.ID.IsZero() {
		return next(now)
	}
	return o.store(now, record.Keep{ID: c.ID, At: c.State.Base}.Record(o.id, o.name), next)
}

// find looks up a version that is not erased, and passes nil to the continuation if there is none. The current version
// is found even if its deletion has begun.
func (o *operation) find(now time.Duration, c *Current, id foci.Version, next stepWith[*Version]) quorum.Out {
	switch {
	case id.IsZero() || !c.State.BaseOp.IsVersioned() || id != c.ID && c.Hides(id):
		return next(now, nil)
	case id == c.ID:
		return next(now, &c.Version)
	}
	return o.settledScan(now, Range{Only: id}, func(now time.Duration, page Page) quorum.Out { return next(now, page.Live()) })
}

// statesFloors reports whether the operation may store a floor, which is an erasure of all IDs up to a version.
func (o *operation) statesFloors() bool {
	return !o.cfg.NoFloor && !o.cfg.Plan.Migrating && !o.cfg.Plan.Locked
}

// erase stores the erasure of a version. If no older version is left, the erasure covers all older
// IDs, so that replicas can drop their erasures. A replica that has meanwhile received an older version erases only this ID.
func (o *operation) erase(now time.Duration, c *Current, id foci.Version, next step) quorum.Out {
	store := func(now time.Duration, andOlder bool) quorum.Out {
		fact := record.Erasure{ID: id, AndOlder: andOlder}.Record(o.id, o.name)
		return o.Vouch(now, &o.cfg, &fact, id, func(now time.Duration, vouchedIn foci.Epoch) quorum.Out {
			o.erasing, o.changed = !o.changed, true
			return o.storeVouched(now, fact, vouchedIn, next)
		}, o.fail)
	}
	switch {
	case !o.statesFloors(), !c.ID.IsZero() && c.ID.Less(id):
		return store(now, false)
	case id == c.ID && !c.Header.Older:
		return store(now, true)
	}
	return o.settledScan(now, Range{Before: id, Limit: searchLimit}, func(now time.Duration, page Page) quorum.Out {
		return store(now, page.Live() == nil && page.Next.IsZero())
	})
}

// settle replaces the current version as long as it is erased, and passes the result to the continuation.
func (o *operation) settle(now time.Duration, next stepWith[Current]) quorum.Out {
	again := func(now time.Duration) quorum.Out { return o.settle(now, next) }
	return o.current(now, func(now time.Duration, c Current) quorum.Out {
		switch {
		case c.ID.IsZero() && c.Header.Older: // an import may have raced with the deletion of the last version
			return o.newest(now, foci.Version{}, false, func(now time.Duration, v *Version) quorum.Out {
				if v == nil {
					return next(now, c)
				}
				return o.replace(now, &c, v, again)
			})
		case c.ID.IsZero():
			return next(now, c)
		}
		return o.settledScan(now, Range{Only: c.ID}, func(now time.Duration, page Page) quorum.Out {
			if !page.IsErased(c.ID) {
				return next(now, c)
			}
			return o.eraseReplaced(now, &c, func(now time.Duration) quorum.Out {
				return o.newest(now, c.ID, true, func(now time.Duration, v *Version) quorum.Out {
					if v != nil || !o.statesFloors() || !page.Floor.Less(c.ID) {
						return o.replace(now, &c, v, again)
					}
					// The tombstone's header implies a floor, even if the tombstone is outbid. Store a floor on a
					// quorum first, so that insertions see the deletion.
					floor := record.Erasure{ID: c.ID, AndOlder: true}.Record(o.id, o.name)
					return o.store(now, floor, func(now time.Duration) quorum.Out { return o.restart(now, again) })
				})
			})
		})
	})
}

// eraseReplaced erases the null version that the current version replaced, if there is one.
func (o *operation) eraseReplaced(now time.Duration, c *Current, next step) quorum.Out {
	if c.Header.Replaces.ID.IsZero() {
		return next(now)
	}
	e := c.Header.Replaces
	e.AndOlder = e.AndOlder && !o.cfg.Plan.Locked
	return o.store(now, e.Record(o.id, o.name), next)
}

// newest finds the newest version below an ID that is not erased. If there is none and the wrap argument is true,
// newest searches all IDs, because an imported version may have a higher ID than the current one.
func (o *operation) newest(now time.Duration, before foci.Version, wrap bool, next stepWith[*Version]) quorum.Out {
	return o.newestIn(now, Range{Before: before, Limit: 2}, func(now time.Duration, v *Version) quorum.Out {
		if v == nil && wrap {
			return o.newest(now, foci.Version{}, false, next)
		}
		return next(now, v)
	})
}

func (o *operation) newestIn(now time.Duration, r Range, next stepWith[*Version]) quorum.Out {
	return o.settledScan(now, r, func(now time.Duration, page Page) quorum.Out {
		if v := page.Live(); v != nil || page.Next.IsZero() {
			return next(now, v)
		}
		return o.newestIn(now, Range{Before: page.Next, Limit: min(8*r.Limit, 1<<10)}, next)
	})
}

// replace makes version v current in place of c, or leaves the object empty if v is nil. It calls the continuation
// named "again" whether or not the change takes effect.
func (o *operation) replace(now time.Duration, c *Current, v *Version, again step) quorum.Out {
	change := clearing(c)
	if v == nil {
		return o.propose(now, change, again, again)
	}
	return o.content(now, v, func(now time.Duration, rec record.Record) quorum.Out {
		change.Record = plain(rec)
		change.Edit.Kind, change.Edit.ID, change.Edit.Written, change.Edit.Null = paxos.Reinstate, v.ID, v.Header.Written, v.Header.Null
		return o.propose(now, change, again, again)
	}, again)
}

// plain returns a put with the content and metadata of a versioned record, or a remove for a delete
// marker.
func plain(rec record.Record) record.Record {
	rec.Meta, rec.Version = record.TaggedMeta(rec.Op, rec.Meta), foci.Version{}
	if rec.Op.IsTombstone() {
		rec.Op = record.OpRemove
	} else {
		rec.Op = record.OpPut
	}
	return rec
}
