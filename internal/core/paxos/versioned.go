package paxos

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
)

// A versioned object changes only by compare-and-set, so its records form one chain. These rules
// come on top of the usual ones:
//
//  1. A change is stored only on top of a record that the whole quorum holds. If the replicas
//     differ, the proposer first confirms the newest record and then starts again. Every record that
//     has a successor is therefore durable, and the successor's header may state that it is a version.
//  2. Unversioned content is confirmed as a versioned record before it is replaced.
//  3. An unversioned record never takes precedence over a versioned one; see [newestVersioned].

// isVersioned reports whether the proposer must store versioned records.
func (p *Proposer) isVersioned() bool {
	return p.versioning != record.VersioningOff || p.union.replicaState.BaseOp.IsVersioned()
}

// NeedsCopy reports that the change failed because the object's unversioned content consists of
// records that do not fit into one. The caller must upload a copy of the content, store it with
// [Convert], and then repeat the change.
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
	case c.Edit.Kind == Convert && !p.mustConvert(u):
		return p.confirm(now)
	case c.Edit.Kind == Convert && c.Record.Op == record.OpPut:
		return p.keep(now, []record.Record{c.Record}, c.Record.Meta)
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
		if p.headers == nil {
			p.headers = map[foci.Version]record.VersionHeader{}
		}
		p.headers[p.ballot] = h
	} else {
		rec.Op, h = p.confirmation(meta)
	}
	if !rec.Op.HoldsVersion() && len(l.Fences) > 0 {
		rec.Op = record.OpFencedEmpty
	}
	rec.Meta = h.Append(rec.Meta)
}

// release stores the facts that let replicas drop what a successful change has made obsolete: the
// null version that it replaced, or the earlier record of the version that it stored again. A
// failure only delays that, because the object's next change implies the same facts.
func (p *Proposer) release(now time.Duration) quorum.Out {
	c, h := &p.change, p.headers[p.ballot]
	var fact record.Record
	switch {
	case !h.Replaces.ID.IsZero():
		fact = h.Replaces.Record(c.Record.ID, c.Record.Name)
	case !h.ID.IsZero() && c.Edit.Kind != Write:
		fact = record.Keep{ID: h.ID, At: p.ballot}.Record(c.Record.ID, c.Record.Name)
	default:
		return p.End()
	}
	return p.Begin(now, quorum.NewRepeat(p.cfg, fact), func(time.Duration) quorum.Out { return p.End() })
}

// newestVersioned returns the newest versioned record in the promises, or zero if there is none.
//
// That record is the content even if some replica has a newer unversioned record. The first
// versioned change saw every unversioned record that a quorum held, and replicas accept no others
// afterwards (see package versionset). So the newer record was never acknowledged or read.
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
