package paxos

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
)

// In a bucket with object lock, a proposer follows three more rules; see package objectlock.
//
//  1. No header erases older versions in bulk, or claims that there are none.
//  2. An append adds a version, because the content of a version never changes.
//  3. A new version is acknowledged only after a quorum has its Keep fact.

// forObjectLock applies the first rule to a header.
func (p *Proposer) forObjectLock(h *record.VersionHeader) {
	if p.cfg.Plan.Locked {
		h.Older, h.Erased.AndOlder, h.Replaces.AndOlder = true, false, false
	}
}

// endApplied ends a change whose result is decided. The current version has the given ID, and a quorum
// holds that version in the record at.
func (p *Proposer) endApplied(now time.Duration, id, at foci.Version) quorum.Out {
	c := &p.change.Record
	switch v := p.version; {
	case !p.cfg.Plan.Locked, v.IsZero(), c.Op == record.OpRemove, v != id && p.headers[v].ID != v, mutant.On(mutant.LockedUnkept):
		return p.End()
	case v != id: // The header of the next version should have stated the fact, but it may be forged.
		id, at = v, v
	}
	w := quorum.NewRepeat(p.cfg, record.Keep{ID: id, At: at}.Record(c.ID, c.Name))
	return p.Begin(now, w, func(time.Duration) quorum.Out {
		if _, err := w.Result(); err != nil {
			p.version = foci.Version{}
			return p.fail(err)
		}
		return p.End()
	})
}
