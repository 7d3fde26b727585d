package paxos

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// In a bucket with object lock, a proposer follows three more rules; see package objectlock.
//
//  1. No header erases older versions in bulk, or claims that there are none.
//  2. An append adds a version, because the content of a version never changes.
//  3. A new version is acknowledged only after a quorum has its Keep fact.
//
// A proposer inside a storage node also vouches for its records; see [quorum.Voucher].

// trial returns the check that replicas run on the planned record during the prepare phase. The record is either a
// tombstone, or a new version for which the proposer wants to vouch. The result is zero for any other change.
func (p *Proposer) trial() wire.Trial {
	switch c, edit := &p.change.Record, &p.change.Edit; {
	case !p.cfg.Plan.Locked:
		return wire.Trial{}
	case edit.Kind == Clear:
		return wire.Trial{Asked: !edit.ID.IsZero(), Clears: edit.ID}
	case p.cfg.Voucher == nil, c.Op != record.OpPut, edit.Kind != Write:
		return wire.Trial{}
	case edit.Reserves: // The chunks are not stored yet, so they need room too.
		return wire.Trial{Asked: true, Size: c.Size, Length: uint32(min(c.Size, foci.MaxPayload))}
	default:
		return wire.Trial{Asked: true, Size: c.Size, Length: c.Length, Manifest: c.Manifest}
	}
}

// passedTrial reports whether every promise says that the record has passed the trial.
func (p *Proposer) passedTrial() bool {
	return !slices.ContainsFunc(p.promises, func(q quorum.Promise) bool { return !q.PassedTrial })
}

// mayVouch reports whether the proposer may try to vouch for a record. Vouching for a version creates its lock record, which
// stays until its lock ends. Every promise must therefore confirm that the version will be accepted, and that the proposer
// knows the bucket's default retention.
func (p *Proposer) mayVouch(rec *record.Record) bool {
	switch {
	case p.cfg.Voucher == nil, !p.cfg.Plan.Locked:
		return false
	case rec.Op == record.OpVersion:
		return p.passedTrial() || mutant.On(mutant.VouchedUntried)
	}
	return rec.Op == record.OpMarker || p.hidesNothing()
}

// hidesNothing reports whether the object has no version besides the one that a Clear names. The change's condition
// cannot prove this, because a forged record can hide a new version and keep the revision.
func (p *Proposer) hidesNothing() bool {
	edit := &p.change.Edit
	isCurrent := p.union.header.ID == edit.ID || mutant.On(mutant.ClearedOtherVersion)
	return edit.Kind == Clear && isCurrent && (p.passedTrial() || mutant.On(mutant.ClearedUntried))
}

// mayErase reports whether a change with [Edit.Erases] may store its tombstone. All replicas that have promised must
// have the same version set, because a change must not rely on an erasure that a later quorum may miss.
func (p *Proposer) mayErase() bool {
	differs := func(q quorum.Promise) bool { return q.VersionSum != p.promises[0].VersionSum }
	return p.hidesNothing() && (!slices.ContainsFunc(p.promises, differs) || mutant.On(mutant.ClearedOnDifferentSets))
}

var errNotLast = foci.Errorf(foci.PreconditionFailed, "the object may have other versions")

// forObjectLock applies the first rule to a header.
func (p *Proposer) forObjectLock(h *record.VersionHeader) {
	if p.cfg.Plan.Locked {
		h.Older, h.Erased.AndOlder, h.Replaces.AndOlder = true, false, false
	}
}

// endApplied ends a change whose result is decided. The current version has the given ID, and the argument named "at"
// identifies that version's record, which a quorum holds.
func (p *Proposer) endApplied(now time.Duration, id, at foci.Version) quorum.Out {
	c := &p.change.Record
	switch v := p.version; {
	case !p.cfg.Plan.Locked, v.IsZero(), c.Op == record.OpRemove, v != id && p.headers[v].ID != v, mutant.On(mutant.LockedUnkept):
		return p.End()
	case v != id: // The next version's header should imply this Keep fact, but that header may be forged.
		id, at = v, v
	}
	return p.storeKeep(now, record.Keep{ID: id, At: at}.Record(c.ID, c.Name), 1)
}

// storeKeep stores a Keep fact on a quorum, and ends the change.
//
// A replica refuses the fact if the replica lacks the version and has promised a newer ballot. The write then
// waits only briefly for the other groups, and may fail. In that case storeKeep retries. A retry can succeed,
// because a replica accepts the fact if it holds either the version or the newer ballot's record.
func (p *Proposer) storeKeep(now time.Duration, fact record.Record, attempt int) quorum.Out {
	cfg := p.cfg
	if p.provesKeep && cfg.Voucher != nil {
		cfg.VouchedIn = cfg.Plan.Epoch
	}
	w := quorum.NewRepeat(cfg, fact)
	return p.Begin(now, w, func(now time.Duration) quorum.Out {
		switch _, err := w.Result(); {
		case err == nil:
			return p.End()
		case w.Outbid() && attempt < maxAttempts && now < p.cfg.Deadline:
			return p.storeKeep(now, fact, attempt+1)
		default:
			p.version = foci.Version{}
			return p.fail(err)
		}
	})
}
