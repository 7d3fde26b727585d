package versioning

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// This file is step 5 of an insertion. It ensures that no floor erases a version whose insertion has succeeded.

// present ends the insertion of a version that the object already has.
func (m *insertion) present(now time.Duration) quorum.Out {
	confirm := func(now time.Duration) quorum.Out {
		if m.raiseLevel() {
			return m.again(now)
		}
		return m.checkFloors(now, m.cfg.Level, func(now time.Duration) quorum.Out { return m.finish(now, true) })
	}
	if m.contested || !m.belowBase {
		return confirm(now)
	}
	return m.scan(now, Range{Limit: 2}, func(now time.Duration, page Page) quorum.Out {
		if !page.showsDeletionAbove(m.v.ID) {
			return confirm(now)
		}
		m.contested = true
		m.raiseLevel()
		return m.again(now)
	})
}

// showsDeletionAbove reports whether a deletion may be stating a floor above the ID of the current version. The page
// must start at the highest ID. The deletion of a higher ID can propose such a floor. An outbid tombstone can also
// state such a floor. The page reveals that tombstone too, because a client stores a floor on a quorum before it sends
// its tombstone, and a deletion by release 0.4.0 left at least an erasure.
func (p *Page) showsDeletionAbove(id foci.Version) bool {
	i := slices.IndexFunc(p.Versions, func(v Version) bool { return v.ID != id })
	return !p.Floor.IsZero() || i >= 0 && (p.Versions[i].Erased || id.Less(p.Versions[i].ID))
}

// noteBase sets belowBase if base is at or above the ID. Pass the current base, or its predecessor if the inserted version is current.
func (m *insertion) noteBase(base foci.Version) {
	m.belowBase = m.belowBase || !base.Less(m.v.ID) && !m.cfg.Plan.Locked && !mutant.On(mutant.DeletionsIgnored)
}

// mayBeBelowFloor reports whether a deletion, a destroyed tombstone or an outbid first put could have a floor that
// covers the ID. The floor of a destroyed tombstone or an outbid put is bounded by a group's watermark or by the
// version of the object's tombstone.
func (m *insertion) mayBeBelowFloor() bool {
	return m.contested || m.old || !foci.Later(m.watermark, m.emptied).Less(m.v.ID)
}

// raiseLevel makes the remaining steps reach every group, if a delayed request could state a floor above the ID. A
// replica that has stored the inserted version refuses a delayed put or tombstone, because their ballots are lower.
// Such a replica does not store a proposed floor either. With object lock, no request states a floor. The result
// reports whether the level has changed.
func (m *insertion) raiseLevel() bool {
	if m.cfg.Level == foci.All || m.cfg.Plan.Locked || !m.mayBeBelowFloor() {
		return false
	}
	m.cfg.Level, m.raised = foci.All, true
	return true
}

// checkFloors calls the continuation unless a replica has a floor or another erasure that covers the ID. A deletion, a
// destroyed tombstone or an outbid first put may have left such an erasure on a minority of the replicas. Repair would
// spread that erasure and delete the version, so checkFloors spreads the erasure at once and fails.
func (m *insertion) checkFloors(now time.Duration, level foci.Level, next func(time.Duration) quorum.Out) quorum.Out {
	if !m.mayBeBelowFloor() {
		return next(now)
	}
	request := func(t wire.Target) codec.Message {
		return &wire.VersionSet{Target: t, ID: m.id, Only: m.v.ID, Inserts: true}
	}
	return askAll(now, &m.operation, level, request, func(now time.Duration, replies []*wire.VersionSetReply, _ int) quorum.Out {
		for _, r := range replies {
			if !r.Floor.Less(m.v.ID) {
				return m.spread(now, record.Erasure{ID: r.Floor, AndOlder: true}, m.cfg.Plan.Epoch, m.refuse, m.read)
			}
			if len(r.Rows) > 0 && r.Rows[0].Erased {
				return m.store(now, record.Erasure{ID: m.v.ID}.Record(m.id, m.name), m.refuse)
			}
		}
		return next(now)
	})
}
