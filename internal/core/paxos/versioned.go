package paxos

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// A versioned object changes only by compare-and-set, so its records form one chain. These rules
// come on top of the usual ones:
//
//  1. A change is stored only on top of a record that a quorum holds. If the replicas differ, the proposer first
//     confirms the newest record and then starts again. Every record that has a successor is therefore durable, and the
//     successor's header may state that the record is a version.
//  2. Unversioned content is confirmed as a versioned record before it is replaced, unless [Clear]
//     deletes it.
//  3. An unversioned record never takes precedence over a versioned one; see [newestVersioned].

// isVersioned reports whether the proposer must store versioned records.
func (p *Proposer) isVersioned() bool {
	return p.versioning != record.VersioningOff || p.union.replicaState.BaseOp.IsVersioned()
}

// NeedsCopy reports that the change failed because the object's unversioned content consists of several records that do
// not fit into a single record. The caller must upload a copy of the content, store it with [Convert], and then repeat
// the change.
func (p *Proposer) NeedsCopy() bool { return p.needsCopy }

// Header returns the version header of the change after it has succeeded. The header is zero if the
// object is not versioned.
func (p *Proposer) Header() record.VersionHeader {
	if p.err != nil {
		return record.VersionHeader{}
	}
	return p.headers[p.version]
}

// mustConvert reports whether the union has content that is not a versioned record yet.
func (p *Proposer) mustConvert(u *union) bool {
	return p.versioning != record.VersioningOff && !u.replicaState.BaseOp.IsVersioned() && u.replicaState.Exists()
}

// changeVersioned continues a change whose condition holds.
func (p *Proposer) changeVersioned(now time.Duration) quorum.Out {
	c, u := &p.change, p.union
	switch {
	case c.Edit.Erases && !p.mayErase():
		return p.fail(errNotLast)
	case c.Edit.Kind == Convert && !p.mustConvert(u):
		return p.confirm(now)
	case c.Edit.Kind == Convert && c.Record.Op == record.OpPut:
		return p.keep(now, []record.Record{c.Record}, c.Record.Meta)
	case c.Edit.Kind == Clear && c.If.Is != nil && (p.avoidsFloor() || p.cfg.Plan.Locked): // Only an erasure can delete the content.
		p.needsCopy = true
		return p.fail(foci.Errorf(foci.TooLarge, "the object must be stored as one version before it is deleted"))
	case c.Edit.Kind == Clear && c.If.Is != nil && p.mustConvert(u):
		return p.apply(now, nil, nil)
	case p.mustConvert(u) && u.truncated:
		p.needsCopy = true
		return p.fail(foci.Errorf(foci.TooLarge, "the object has too many appends to be stored as one version"))
	case p.mustConvert(u), u.replicaState.BaseOp.IsVersioned() && !u.agreed && u.replicaState.Base != p.confirmed && !mutant.On(mutant.UnconfirmedKept):
		p.resumes = c.Edit.Kind != Convert
		return p.fold(now, record.Entry{}, p.keep)
	case c.Edit.Kind == Describe:
		return p.fold(now, record.Entry{}, p.apply)
	case c.Record.Op == record.OpAppend:
		return p.fold(now, c.Record.Entry, p.apply)
	}
	return p.apply(now, nil, nil)
}

// versionedRecord sets the operation of rec and appends the version header to its metadata, which
// so far holds the lineage l. meta is the content's metadata.
func (p *Proposer) versionedRecord(rec *record.Record, l *record.Lineage, meta []byte, changes bool) {
	var h record.VersionHeader
	if changes {
		rec.Op, h = p.successor()
		p.forObjectLock(&h)
		if p.headers == nil {
			p.headers = map[foci.Version]record.VersionHeader{}
		}
		p.headers[p.ballot] = h
	} else {
		rec.Op, h = p.confirmation(meta)
		p.forObjectLock(&h)
	}
	if !rec.Op.HoldsVersion() && len(l.Fences) > 0 {
		rec.Op = record.OpFencedEmpty
	}
	rec.Meta = h.Append(rec.Meta)
}

// release stores the facts that let replicas drop obsolete records after a successful change. Such a record is either
// the null version that the change replaced, or the earlier record of a version that the change stored again. A failure
// only delays the cleanup, because the object's next change implies the same facts.
func (p *Proposer) release(now time.Duration, stored *quorum.Write) quorum.Out {
	c, h := &p.change, p.headers[p.ballot]
	var fact record.Record
	switch {
	case p.cfg.Plan.Locked && h.ID == p.ballot && h.Replaces.ID.IsZero():
		p.provesKeep = !stored.SawDuplicate() || mutant.On(mutant.DuplicateVouched)
		return p.endApplied(now, h.ID, p.ballot)
	case !h.Replaces.ID.IsZero():
		fact = h.Replaces.Record(c.Record.ID, c.Record.Name)
	case c.Edit.Kind == Insert && h.ID != h.PrevID: // The version has no earlier record.
		return p.End()
	case !h.ID.IsZero() && c.Edit.Kind != Write:
		fact = record.Keep{ID: h.ID, At: p.ballot}.Record(c.Record.ID, c.Record.Name)
	default:
		return p.End()
	}
	return p.Begin(now, quorum.NewRepeat(p.cfg, fact), func(time.Duration) quorum.Out { return p.End() })
}

// canLookUp reports whether the version set can show the outcome of the record with version v. The record must add a
// version. In addition, the lineage must be full, and all of its entries must be later changes.
func (p *Proposer) canLookUp(v foci.Version) bool {
	u := p.union
	return p.headers[v].ID == v && !p.migrating && u.replicaState.BaseOp.IsVersioned() && len(u.lineage.Done) == record.MaxDone && v.Less(u.lineage.Done[0])
}

// lookUp reads the outcome of the record with version v from the version set, and then decides again.
func (p *Proposer) lookUp(now time.Duration, v foci.Version) quorum.Out {
	poll := quorum.NewVersionPoll(p.cfg, wire.VersionSet{ID: p.change.Record.ID, Only: v})
	epoch := p.cfg.Plan.Epoch
	return p.Begin(now, poll, func(now time.Duration) quorum.Out {
		replies, err := poll.Result()
		if err != nil {
			return p.fail(err)
		}
		if p.lookedUp == nil {
			p.lookedUp = map[foci.Version]outcome{}
		}
		if p.lookedUp[v] = outcomeIn(replies, v); p.cfg.Plan.Epoch != epoch { // the promises belong to the earlier layout
			return p.propose(now)
		}
		return p.decide(now)
	})
}

// oldOutcome returns the outcome of a record that the lineage no longer lists. The argument named "stated" is the
// outcome according to the version set.
//
// If the record took effect, one of three things is true: v is the base's version, v is the base's predecessor, or a
// quorum has stored v's successor and thus the Keep fact for v. Only an erasure replaces that fact.
func (p *Proposer) oldOutcome(v foci.Version, stated outcome) outcome {
	u := p.union
	switch h := &u.header; {
	case stated == applied, h.ID == v, h.PrevID == v:
		return applied
	case stated == lost && !h.Erased.Covers(v):
		return lost
	case u.outcomeOf(p.sent[len(p.sent)-1], false, false) == applied: // only one attempt can take effect
		return lost
	case p.change.If.isNone() && isBlind(p.change.Record.Op) && p.headers[v].Null && v.Less(u.lineage.Blind):
		return applied // a later null version would have replaced it; see [union.outcomeOf]
	}
	return unknown
}

// addsNullVersion reports whether a put or remove replaces the null version instead of adding to the
// object's versions.
func (p *Proposer) addsNullVersion() bool {
	return p.versioning != record.VersioningEnabled && p.change.Edit.Kind == Write
}

// outcomeIn returns the outcome of the record with version v, given a quorum's facts about ID v.
func outcomeIn(replies []*wire.VersionSetReply, v foci.Version) outcome {
	result := lost
	for _, m := range replies {
		switch {
		case len(m.Rows) > 0 && m.Rows[0].ID == v: // a Keep fact or an individual erasure exists only for an ID that was a version
			return applied
		case !m.Floor.Less(v):
			result = unknown
		}
	}
	return result
}

// newestVersioned returns the newest versioned record in the promises, or zero if there is none.
//
// That record is the content even if some replica has a newer unversioned record. The first versioned change saw every
// unversioned record that a quorum held, and replicas accept no further unversioned records afterwards (see package
// versionset). The newer unversioned record therefore was never acknowledged or read.
func newestVersioned(promises []quorum.Promise) (newest foci.Version) {
	for i := range promises {
		for k := range promises[i].Entries {
			if e := &promises[i].Entries[k]; e.Op.IsVersioned() && newest.Less(e.Version) {
				newest = e.Version
			}
		}
	}
	return newest
}
