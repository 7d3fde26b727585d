package sim

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/versioning"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/check"
)

// receivesInsertions reports whether clients insert versions of a key.
func (w *workload) receivesInsertions(key string) bool {
	return w.inserts && key != "ledger"
}

// insertAmidDeletions inserts a version. It often deletes the key's oldest known versions at the same time.
func (c *client) insertAmidDeletions(key string, targets []check.Version) {
	oldest := slices.SortedFunc(slices.Values(targets), func(a, b check.Version) int { return a.ID.Compare(b.ID) })
	oldest = oldest[:min(len(oldest), c.Rand.IntN(3))]
	c.running += len(oldest)
	c.insertVersion(key, c.ended)
	for _, t := range oldest {
		c.deleteVersion(key, t, c.ended)
	}
}

// insertVersion inserts a version. Sometimes two machines insert it at the same time, as after a takeover.
func (c *client) insertVersion(key string, then func()) {
	o, v := c.drawImport(key)
	end, running, stored := c.beginVersionOp(o), 1, false
	c.versions.inserted[o.Name] = v.ID
	if !v.Null && c.Chance(0.3) {
		running++
	}
	for range running {
		cfg := c.config(foci.Quorum)
		runMachine(c, &cfg, versioning.NewInsert(cfg, nameOf(key), v), func(_ bool, err error) {
			if err == nil && !stored {
				stored = true
				c.Imported++
				end(nil)
				c.learn(key, check.Version{Name: o.Name, ID: v.ID})
			}
			if running--; running == 0 { // After an error, the outcome stays unknown.
				then()
			}
		})
	}
}

// noteVersioned records the content of a versioned record, and the floor that an object's first record states.
func (s *versionState) noteVersioned(r *record.Record) {
	s.payloads[r.Version] = contentOf(r)
	h, _ := record.VersionHeaderOf(r.Meta) // the record is valid
	s.earliest[h.ID] = cmp.Or(s.earliest[h.ID], r.Version)
	if s.followed[h.Prev] = true; h.PrevID.IsZero() && h.Erased.AndOlder {
		s.floors = append(s.floors, firstFloor{r.Name.Key, r.Version, h.Erased})
	}
}

// firstFloor is the floor in the header of an object's first record.
type firstFloor struct {
	key    string
	record foci.Version
	record.Erasure
}

// noteFloor records the floor that a deletion proposes, or states in its tombstone.
func (s *versionState) noteFloor(m *wire.Store) {
	floor, key := versionset.ProposedFloor(m), m.Record.Name.Key
	if m.Record.Op == record.OpEmpty {
		if h, _ := record.VersionHeaderOf(m.Record.Meta); h.Erased.AndOlder { // the record is valid
			floor = h.Erased.ID
		}
	}
	if s.deletedUpTo[key].Less(floor) {
		s.deletedUpTo[key] = floor
	}
}

// racedInsertions returns a deletion with an unknown outcome for each inserted version that a floor is allowed to have
// erased. The floor of a record that lost to a higher ballot may erase any inserted version that it covers. The floor
// of a deletion may erase only a version whose insertion was not acknowledged.
func (s *versionState) racedInsertions() (all []check.VersionOp) {
	for _, o := range s.ops {
		id, ok := s.inserted[o.Name]
		erases := func(f firstFloor) bool { return f.key == o.Key && !s.followed[f.record] && f.Covers(id) }
		lost := o.Outcome != check.Acknowledged && !s.deletedUpTo[o.Key].Less(id)
		if ok && o.Action == check.ImportVersion && (lost || slices.ContainsFunc(s.floors, erases)) {
			all = append(all, check.VersionOp{Key: o.Key, Action: check.DeleteVersion, Name: o.Name, Call: o.Call, Outcome: check.Unknown})
		}
	}
	return all
}

// checkAge returns an error if a request would bring back a versioned record, a Keep fact or a floor after every owner
// has destroyed it together with the object's tombstone. Insertions assume that no operation takes that long. In
// production, such an operation would take a day by default.
func (c *cluster) checkAge(m *wire.Store) error {
	r, about := &m.Record, foci.Version{}
	switch { // the record is valid
	case !c.inserts:
	case r.Op == record.OpEmpty:
		about = r.Version
	case r.Op.HoldsVersion():
		h, _ := record.VersionHeaderOf(r.Meta)
		about = c.versions.earliest[h.ID]
	case r.Op == record.OpKeep:
		k, _ := record.KeepOf(r.Meta)
		about = k.At
	case r.Op == record.OpErase && m.Repair:
		if e, _ := record.ErasureOf(r.Meta); e.AndOlder {
			about = e.ID
		}
	}
	holds := func(n *node) bool { return n.disk.has(r) }
	if about.IsZero() || c.destroyedUpTo[r.ID].Less(about) || slices.ContainsFunc(c.owners(rangeOf(r.ID)), holds) {
		return nil
	}
	return foci.Errorf(foci.NotReady, "the request has outlived the tombstone")
}
