package sim

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/claims"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Reclaims is added to a seed from [Versions], [Inserts] or [Copies] on. Collectors then also destroy erasures, or remove dead
// reference records, as soon as the rules allow.
const Reclaims = 2 * Places

// reclaimAge is the time within which an upload must be completed, in a run with [Reclaims].
const reclaimAge = 400 * time.Millisecond

// ReclaimCounts counts the events of the runs with [Reclaims].
type ReclaimCounts struct {
	ErasuresDestroyed, ReferencesRemoved int
	ChunksReturned, WritesRepeated       int // destroyed chunks that a delayed write stored again; writes that arrived again much later
	AdmittedAsUsed                       int // manifest records whose proof was another record of the same object
}

// reclaimRun is the state of a run with [Reclaims].
type reclaimRun struct {
	*cluster
	statesNoFloors bool // Deletions state no floors, as in a bucket with object lock.
	// chunksReturn selects one of the two ways in which a replica proves that an upload's chunks exist before it stores
	// a manifest record. If chunksReturn is set, delayed writes bring destroyed chunks back. Otherwise some nodes have
	// no fence, as if their uploads never expired.
	chunksReturn bool
	erased       map[foci.Version]bool // erased holds the IDs whose erasure some replica has destroyed.
}

func newReclaimRun(c *cluster) *reclaimRun {
	return &reclaimRun{cluster: c, statesNoFloors: c.Chance(0.7), chunksReturn: c.Chance(0.6), erased: map[foci.Version]bool{}}
}

// uploadAge returns the node's value of [claims.Admission.Age].
func (n *node) uploadAge() time.Duration {
	if r := n.reclaiming; r != nil && (r.chunksReturn || n.at%2 == 0) {
		return reclaimAge
	}
	return -1
}

// collect repeatedly lets a node destroy the leftover records of one object or upload.
func (r *reclaimRun) collect() {
	if r.faultsEnded {
		return
	}
	r.After(r.UpTo(60*time.Millisecond), r.collect)
	n := r.nodes[r.Rand.IntN(len(r.nodes))]
	switch {
	case !n.up:
	case r.shares && len(r.uploads.firsts) > 0:
		r.removeReference(n, uploadOf(r.Rand.IntN(len(r.uploads.firsts))))
	case !r.shares:
		r.destroyErasures(n, objectID(r.keys[1+r.Rand.IntN(len(r.keys)-1)]))
	}
}

// removeReference removes the record of a freed upload, and later destroys the first chunk. The collector ignores its clock,
// which is the worst that a wrong clock can do.
func (r *reclaimRun) removeReference(n *node, u claims.Upload) {
	first := r.firstChunkOf(u.ID)
	if _, freed := r.uploads.freedAt[uploadName(u.ID)]; !freed || first.isRemoved {
		return
	}
	cl := n.hints.client
	cl.adoptNewest()
	cfg := cl.config(foci.Quorum)
	m := claims.NewRemove(cfg, u, first.version, reclaimAge)
	cl.runAmong(m, cfg.Deadline, nil, func() {
		first := r.firstChunkOf(u.ID)
		if removed, err := m.Result(); !removed || err != nil || first.isRemoved {
			return
		}
		first.isRemoved, first.isDestroyed = true, first.isEmptied && r.Chance(0.8)
		r.Leftovers.ReferencesRemoved++
		if first.isDestroyed && r.chunksReturn {
			r.returnChunk(u, slices.Clone(first.admissions))
		}
	})
}

// returnChunk stores a destroyed chunk again, once the admissions that preceded its destruction have ended. In production, an
// admission takes at most 30 seconds, and the destruction follows the death of the upload by a day.
func (r *reclaimRun) returnChunk(u claims.Upload, earlier []*admissionRun) {
	if slices.ContainsFunc(earlier, func(a *admissionRun) bool { return a.endsBy > r.Now }) {
		r.After(20*time.Millisecond, func() { r.returnChunk(u, earlier) })
		return
	}
	first := r.firstChunkOf(u.ID)
	first.isEmptied, first.isDestroyed = false, false
	r.Leftovers.ChunksReturned++
}

// spentErasures returns the IDs of the erased versions whose erasure no record of the replica needs any more.
func (s *store) spentErasures(id foci.ID) map[foci.Version]bool {
	spent, state, floor := map[foci.Version]bool{}, s.log(id).ReplicaState(), s.versionSet(id).Floor()
	for _, r := range s.log(id).From(foci.Version{}) {
		if e, _ := record.ErasureOf(r.Meta); r.Op == record.OpErase && floor.Less(e.ID) && r.Version.Less(state.Base) && state.BaseOp.IsVersioned() {
			spent[e.ID] = true
		}
	}
	for _, r := range s.written(id, foci.Version{}) {
		mentioned, _ := versionset.Mentions(&r) // The record is valid.
		for _, v := range mentioned {
			delete(spent, v)
		}
	}
	return spent
}

// destroyErasures takes the steps that package versionset lists, for the erasures that all owners of an object confirm.
func (r *reclaimRun) destroyErasures(lead *node, id foci.ID) {
	owners, since := r.owners(rangeOf(id)), r.layouts[r.epoch].changedAt[rangeOf(id)][0]
	spent := owners[0].disk.spentErasures(id)
	if r.mutant == ErasedByQuorum {
		owners = owners[:len(owners)/2+1]
	}
	for _, n := range owners {
		if n.compactVersions(id); !n.mayDestroy(rangeOf(id), since) {
			return
		}
		own := n.disk.spentErasures(id)
		maps.DeleteFunc(spent, func(v foci.Version, _ bool) bool { return !own[v] })
	}
	if len(spent) == 0 {
		return
	}
	cl := lead.hints.client
	cl.adoptNewest()
	cfg := cl.config(foci.All)
	read := quorum.NewRead(cfg, id, 0)
	cl.runAmong(read, cfg.Deadline, nil, func() {
		if _, err := read.Result(); err != nil {
			return
		}
		for _, n := range owners {
			r.After(r.UpTo(30*time.Millisecond), func() {
				if n.mayDestroy(rangeOf(id), since) {
					r.destroySpent(n.disk, id, spent)
				}
			})
		}
	})
}

func (r *reclaimRun) destroySpent(s *store, id foci.ID, confirmed map[foci.Version]bool) {
	if s.inFlight(id) {
		return
	}
	w := &s.watermark[rangeOf(id)]
	*w = w.Raise(slices.MaxFunc(slices.Collect(maps.Keys(confirmed)), foci.Version.Compare))
	spent := s.spentErasures(id)
	s.objects[id] = without(s.log(id), func(rec *record.Record) bool {
		e, _ := record.ErasureOf(rec.Meta)
		if rec.Op != record.OpErase || e.AndOlder || !confirmed[e.ID] || !spent[e.ID] {
			return false
		}
		r.erased[e.ID] = true
		r.Leftovers.ErasuresDestroyed++
		return true
	})
}

// repeatLater sometimes delivers a write again, long after its sender has ended. A client's changes of the history are rare, so
// they are repeated several times.
func (n *node) repeatLater(m *wire.Store) {
	if n.reclaiming == nil || n.faultsEnded {
		return
	}
	times := 0
	if h, _ := record.VersionHeaderOf(m.Record.Meta); !m.Repair && (m.Record.Op == record.OpKeep || m.Record.Op.IsVersioned() && h.Imported) {
		times = 8
	} else if n.Chance(0.15) {
		times = 1
	}
	for range times {
		repeated := *m
		n.After(n.UpTo(3*time.Second), func() {
			if n.up && !n.faultsEnded && n.refusal(&repeated.Target, repeated.Record.ID) == nil && n.appliedStores[m] {
				n.Leftovers.WritesRepeated++
				n.admitManifest(&repeated, func(quorum.Answer) {})
			}
		})
	}
}

// checkInsertion refuses the insertion of a version whose erasure was destroyed. Such an insertion is valid, and would
// store the version anew. The checker, however, cannot model an ID that is deleted and then exists again.
func (c *cluster) checkInsertion(m *wire.Store) error {
	r := &m.Record
	if c.reclaiming == nil || m.Repair || !r.Op.HoldsVersion() {
		return nil
	}
	h, _ := record.VersionHeaderOf(r.Meta) // The record is valid.
	l, _ := record.LineageOf(r.Meta)
	isForeign := strings.HasPrefix(c.versions.names[h.ID.Nonce], "import")
	if !c.reclaiming.erased[h.ID] || !isForeign || h.Imported && !l.Blind.IsZero() {
		return nil
	}
	return foci.Errorf(foci.NotReady, "the insertion has outlived the erasure")
}

// isOldVersion reports whether a record holds or lists a version whose erasure the sources may have destroyed.
func (m *mover) isOldVersion(r *record.Record) bool {
	mentioned, _ := versionset.Mentions(r) // The record is valid.
	return m.reclaiming != nil && len(mentioned) > 0 && !mentioned[0].IsZero() && !m.sourceWatermark.Less(mentioned[0])
}

// eraseImplied erases the deleted versions that the remaining headers of an object would list on another replica. A
// production node reaches the same result, because it erases such versions instead of dropping their Keep facts.
func (m *mover) eraseImplied(id foci.ID) {
	set := m.disk.versionSet(id)
	for _, r := range m.disk.from(id, foci.Version{}) {
		h, _ := record.VersionHeaderOf(r.Meta) // The record is valid.
		if m.reclaiming == nil || !r.Op.IsVersioned() || h.PrevID.IsZero() || m.sourceWatermark.Less(h.PrevID) || m.holderCounts[r.Version] > 0 {
			continue
		}
		if row, _ := set.Row(h.PrevID); row == (versionset.Row{}) && set.Floor().Less(h.PrevID) && !m.disk.holdsVersion(id, h.PrevID) {
			_, _ = m.disk.apply(new(record.Erasure{ID: h.PrevID}.Record(id, r.Name))) // An erasure conflicts with no record.
		}
	}
}

// holdsVersion reports whether some record of an object holds a version.
func (s *store) holdsVersion(id foci.ID, v foci.Version) bool {
	return slices.ContainsFunc(s.from(id, foci.Version{}), func(r record.Record) bool {
		h, _ := record.VersionHeaderOf(r.Meta) // The record is valid.
		return r.Op.HoldsVersion() && h.ID == v
	})
}

// admitLate applies [versionset.AdmitLate]. If the record is not to be stored, admitLate calls done and returns false.
func (s *store) admitLate(m *wire.Store, done func(dup bool, err error)) bool {
	w := s.watermark[rangeOf(m.Record.ID)]
	if w.Version.IsZero() {
		return true
	}
	written := s.written(m.Record.ID, foci.Version{})
	isNeeded, err := versionset.AdmitLate(m, w, knownLog{versionset.Of(written), written})
	switch {
	case err != nil:
		done(false, err)
	case !isNeeded:
		s.whenSynced(func() { done(true, nil) })
	}
	return isNeeded
}

// knownLog implements [versionset.Known].
type knownLog struct {
	set     *versionset.Set
	records []record.Record
}

func (k knownLog) Row(id foci.Version) versionset.Row {
	row, _ := k.set.Row(id) // Row never fails.
	row.Erased = row.Erased || !k.set.Floor().Less(id)
	return row
}

func (k knownLog) Has(v foci.Version) bool {
	return slices.ContainsFunc(k.records, func(r record.Record) bool { return r.Version == v })
}
