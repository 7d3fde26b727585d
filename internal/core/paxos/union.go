package paxos

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
)

// union is the merged log of a quorum that has promised a ballot. It starts at the newest base. No other record older
// than the ballot can take effect any more.
type union struct {
	replicaState record.ReplicaState
	entries      []record.Entry // entries is ordered oldest first. It is complete unless truncated is set.
	truncated    bool           // a response was truncated
	holders      map[foci.Version][]foci.Group
	meta         []byte // meta is the base's metadata, which holds its lineage.
	lineage      record.Lineage
	header       record.VersionHeader // zero unless the base is versioned
	agreed       bool                 // all replicas have the same state, and enough of them did not merely inherit it in a range transfer
	watermark    foci.Version         // the highest watermark: records up to it may have been destroyed
	fenced       foci.Version         // the newest base that has fencing tokens
	fences       record.Fences
	nearest      record.Fences // nearest holds a single replica's fencing tokens. Only mutation tests use it.
}

// join builds the union of promises. It does not check whether a replica lacks a record because
// it destroyed the record: see [union.settled].
func join(promises []quorum.Promise, cfg *quorum.Config) (u *union, err error) {
	u = &union{agreed: true, holders: map[foci.Version][]foci.Group{}}
	base, sure := foci.Version{}, 0
	for i := range promises {
		p := &promises[i]
		u.truncated = u.truncated || p.More
		u.agreed = u.agreed && p.ReplicaState.Same(&promises[0].ReplicaState)
		if err := u.fence(p); err != nil {
			return nil, err
		}
		if i == 0 {
			u.nearest = u.fences
		}
		if !p.IsUnconfirmed(p.ReplicaState.Base) {
			sure++
		}
		if base.Less(p.ReplicaState.Base) {
			base = p.ReplicaState.Base
		}
		if w := p.ReplicaState.Watermark.Version; u.watermark.Less(w) {
			u.watermark = w
		}
	}
	u.agreed = u.agreed && (sure == len(promises) || sure >= cfg.Holders() || mutant.On(mutant.InheritedCounts))
	only := newestVersioned(promises)
	if !only.IsZero() {
		u.agreed = u.agreed && base == only && promises[0].ReplicaState.Count == 1
		base, u.truncated = only, false
	}
	u.collect(promises, base, !only.IsZero())
	return u, u.count(&promises[0].ReplicaState, base)
}

// collect gathers the entries from the base up, or only the base if baseOnly is set.
func (u *union) collect(promises []quorum.Promise, base foci.Version, baseOnly bool) {
	for i := range promises {
		p := &promises[i]
		for k := range p.Entries {
			e := &p.Entries[k]
			if e.Version.Less(base) || baseOnly && e.Version != base {
				continue
			}
			if u.holders[e.Version] == nil {
				u.entries = append(u.entries, e.Entry)
			}
			u.holders[e.Version] = append(u.holders[e.Version], p.Group)
			if e.Version == base {
				u.meta = e.Meta
			}
		}
	}
	slices.SortFunc(u.entries, func(a, b record.Entry) int { return a.Version.Compare(b.Version) })
}

// count computes the union's replica state, and decodes the lineage of its base.
func (u *union) count(first *record.ReplicaState, base foci.Version) (err error) {
	if u.agreed {
		u.replicaState = *first
	} else {
		for i := range u.entries {
			e := &u.entries[i]
			if e.Op.IsBase() {
				u.replicaState.Base, u.replicaState.BaseOp = e.Version, e.Op
			}
			u.replicaState.Include(e)
			u.replicaState.Newest = e.Version
		}
	}
	b := u.base()
	if b == nil && !base.IsZero() {
		return foci.Errorf(foci.Protocol, "a promise omits the base version %v of its replica state", base)
	}
	if b != nil && b.Op.IsBallot() {
		u.lineage, err = record.LineageOf(u.meta)
	}
	if b != nil && b.Op.IsVersioned() && err == nil {
		u.header, err = record.VersionHeaderOf(u.meta)
	}
	return err
}

// base returns the union's base, or nil if there is none.
func (u *union) base() *record.Entry {
	if len(u.entries) == 0 || !u.entries[0].Op.IsBase() {
		return nil
	}
	return &u.entries[0]
}

// settled reports whether the union is safe from a race with garbage collection. In that race, one replica receives a
// tombstone and destroys a record before it promises. The other replicas receive the tombstone only after they have
// promised. The watermarks argument holds the watermarks that were reported before these promises were requested.
func (u *union) settled(promises []quorum.Promise, watermarks map[foci.Group]record.Watermark) bool {
	for i := range promises {
		p := &promises[i]
		if w, ok := watermarks[p.Group]; ok && w == p.ReplicaState.Watermark {
			continue
		}
		for k := range u.entries {
			v := u.entries[k].Version
			if !p.ReplicaState.Watermark.Version.Less(v) && !slices.Contains(u.holders[v], p.Group) {
				return false
			}
		}
	}
	return true
}

// state returns the identity of the content.
func (u *union) state() *record.State {
	s, _ := StateOf(&u.replicaState, u.base(), u.meta) // cannot fail, because the lineage was already decoded
	return &s
}

// has reports whether the union has a transaction.
func (u *union) has(v foci.Version) bool { return u.holders[v] != nil }

// next returns the lineage for a record that replaces the union's content.
func (u *union) next(unlisted bool) record.Lineage {
	l := record.Lineage{Since: u.watermark}
	switch b := u.base(); {
	case b == nil:
	case b.Op.IsBallot():
		l = u.lineage
		l.Done = slices.Clone(l.Done)
		l.Add(b.Version)
	default: // the earlier history is unknown
		l.Since, l.Done = b.Version, []foci.Version{b.Version}
		if isBlind(b.Op) {
			l.Blind = b.Version
		}
	}
	l.Of, l.Fences = record.State{}, u.fences
	for i := range u.entries {
		if e := &u.entries[i]; e.Op == record.OpAppend && !unlisted {
			l.Add(e.Version)
		}
	}
	return l
}

// isBlind reports whether op is a blind write, which does not depend on the previous content.
func isBlind(op record.Op) bool { return op == record.OpPut || op == record.OpRemove }
