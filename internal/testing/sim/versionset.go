package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/repair"
	"github.com/foci-store/foci/internal/core/versioning"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/check"
)

// versionSet returns the version set of an object's visible log.
func (s *store) versionSet(id foci.ID) *versionset.Set {
	return versionset.Of(s.log(id).From(foci.Version{}))
}

// writeFacts appends the facts that a record implies. The caller appends the record next.
func (s *store) writeFacts(r *record.Record) {
	facts := r.Facts()
	if h, _ := record.VersionHeaderOf(r.Meta); s.mutant == RefusedKept && r.Op.HoldsVersion() {
		facts = append(facts, record.Keep{ID: h.ID, At: r.Version}.Record(r.ID, r.Name))
	}
	for _, f := range facts {
		if !s.has(&f) {
			s.unsynced = append(s.unsynced, &pending{rec: f})
		}
	}
}

// limitFloor returns the record to store for a request; see [versionset.Set.Limit]. Records that are not synced yet count.
func (s *store) limitFloor(m *wire.Store) record.Record {
	if versionset.ProposedFloor(m).IsZero() {
		return m.Record
	}
	return versionset.Of(s.written(m.Record.ID, foci.Version{})).Limit(m)
}

// compactVersions drops every record of a versioned object that the rules allow, as if the
// history age had passed.
func (n *node) compactVersions(id foci.ID) {
	l := n.disk.log(id)
	state := l.ReplicaState()
	if !state.BaseOp.IsVersioned() {
		return
	}
	set := n.disk.versionSet(id)
	droppable := func(r *record.Record) bool {
		if !r.Op.IsVersioned() && !r.Op.IsFact() {
			return r.Version.Less(state.Base)
		}
		need, _ := versionset.Classify(r, set) // the records are valid
		return need >= versionset.Superseded
	}
	if slices.ContainsFunc(l.From(foci.Version{}), func(r record.Record) bool { return droppable(&r) }) {
		n.disk.objects[id] = without(l, droppable)
		n.Reclaimed += l.Len() - n.disk.log(id).Len()
	}
}

// maintainVersions repeatedly compacts one object, and sometimes runs anti-entropy on that object.
func (c *cluster) maintainVersions() {
	if c.faultsEnded {
		return
	}
	id := objectID(c.keys[c.Rand.IntN(len(c.objectKeys()))])
	for _, n := range c.nodes {
		if n.up && c.Chance(0.6) {
			n.compactVersions(id)
		}
	}
	if c.Chance(0.1) {
		c.antiEntropy(id, c.Rand.IntN(len(c.members())), c.Rand.IntN(len(c.members())))
	}
	c.After(c.UpTo(100*time.Millisecond), c.maintainVersions)
}

// antiEntropy compares the digests that two owners have of an object, and starts a repair if they
// differ. It reports whether they differ.
func (c *cluster) antiEntropy(id foci.ID, i, k int) bool {
	owners := c.owners(rangeOf(id))
	a, b := owners[i], owners[k]
	here, there := a.disk.replicaState(id), b.disk.replicaState(id)
	if here.Same(&there) && (c.mutant == DigestOfCurrent || a.disk.versionSet(id).Sum() == b.disk.versionSet(id).Sum()) {
		return false
	}
	if a.up {
		c.Compared++
		a.hints.repair(repair.Job{ID: id, One: c.members()[i], Other: c.members()[k]}, func(error) {})
	}
	return true
}

// convergeVersions completes the unfinished deletions of a key after the faults are healed, and then
// runs anti-entropy until all digests are equal.
func (c *cluster) convergeVersions(key string) error {
	const rounds = 6
	var err error
	cl, id := c.clients[0], objectID(key)
	for range rounds {
		cfg := cl.config(foci.Quorum)
		runMachine(cl, &cfg, versioning.NewSettle(cfg, nameOf(key)), func(_ versioning.Current, failed error) { err = failed })
		if err := c.drain(); err != nil {
			return err
		}
		differ := err != nil
		for k := 1; k < len(c.members()); k++ {
			differ = c.antiEntropy(id, 0, k) || differ
			if err := c.drain(); err != nil {
				return err
			}
		}
		if !differ {
			return nil
		}
	}
	return &check.Broken{Promise: "C", Key: key, What: fmt.Sprintf("the version sets still differ after %d rounds of anti-entropy (last error: %v)", rounds, err)}
}

// verifyVersions lists the versions of every key once more, compares the list with each replica, and
// checks the history.
func (c *cluster) verifyVersions() error {
	for _, key := range c.objectKeys() {
		if err := c.convergeVersions(key); err != nil {
			return err
		}
		if state := c.owners(rangeOf(objectID(key)))[0].disk.replicaState(objectID(key)); state.Exists() && !state.BaseOp.IsVersioned() {
			continue
		}
		c.clients[0].listVersions(key, func() {})
		if err := c.drain(); err != nil {
			return err
		}
		last := &c.versions.ops[len(c.versions.ops)-1]
		if last.Outcome != check.Acknowledged {
			return &check.Broken{Promise: "O", Key: key, What: "the versions cannot be listed after all faults were healed"}
		}
		for _, n := range c.owners(rangeOf(objectID(key))) {
			if what := n.differsFrom(objectID(key), last.Seen); what != "" {
				return &check.Broken{Promise: "O", Key: key, What: fmt.Sprintf("node %d %s: %v", n.at, what, last)}
			}
		}
	}
	if c.shares {
		return c.verifyUploads()
	}
	return check.Versions(c.versionHistory())
}

// objectKeys returns the keys of the objects, without those of reference records and chunks.
func (w *workload) objectKeys() []string {
	if w.shares {
		return w.keys[:copyKeys]
	}
	if w.codes {
		return w.keys[:len(w.keys)-maxChunks]
	}
	return w.keys
}

// differsFrom compacts an object, and describes how its records then differ from the listed
// versions. It returns "" if there is exactly one record for each version.
//
// A record that never became a version may remain if it was imported, or if the replica has missed all of the next
// [record.MaxDone] changes.
func (n *node) differsFrom(id foci.ID, listed []check.Version) string {
	for before := -1; before != n.Reclaimed; { // dropping one record may show that another record has also lost to a ballot
		before = n.Reclaimed
		n.compactVersions(id)
	}
	set, left := n.disk.versionSet(id), slices.Clone(listed)
	for _, r := range n.disk.from(id, foci.Version{}) {
		if !r.Op.HoldsVersion() {
			continue
		}
		h, _ := record.VersionHeaderOf(r.Meta) // the record is valid
		row, _ := set.Row(h.ID)
		i := slices.IndexFunc(left, func(v check.Version) bool { return v.ID == h.ID })
		switch {
		case len(listed) > 0 && h.ID == listed[0].ID && !r.Version.Less(row.At) && r.Version != set.Base(): // a read has confirmed the current version again
		case i >= 0 && (row.At == r.Version || set.Base() == r.Version):
			left = slices.Delete(left, i, i+1)
		case row == (versionset.Row{}) && set.Floor().Less(h.ID) && isForgotten(&r, set), h.Imported && !row.Erased:
			n.Undecided++
		default:
			return fmt.Sprintf("cannot drop record %v of version %v", r.Version, h.ID)
		}
	}
	if len(left) > 0 {
		return fmt.Sprintf("lacks version %s", left[0].Name)
	}
	return ""
}

// isForgotten reports whether the lineage of the next record does not reach back to r.
func isForgotten(r *record.Record, set *versionset.Set) bool {
	next, _ := set.Next(r.Version) // the records are valid
	if next == nil {
		return false
	}
	l, _ := record.LineageOf(next.Meta)
	return !l.Since.Less(r.Version)
}

// versionHistory merges the gets and writes with the operations on versions.
func (c *cluster) versionHistory() []check.VersionOp {
	all := slices.Concat(c.versions.ops, c.versions.racedInsertions())
	creators := map[string]bool{} // the appends that added a version
	for i := range all {
		for _, v := range all[i].Seen {
			creators[v.Name] = true
		}
	}
	for i := range c.history {
		o, w := &c.history[i], c.versions.writes[i]
		v := check.VersionOp{Key: o.Key, Call: o.Call, Return: o.Return, Outcome: o.Outcome, Name: writeName(i), Value: o.Value, Expected: o.Expected}
		if o.Action == check.Get && o.Outcome == check.Acknowledged {
			v.Action, v.Name, v.Value = check.ReadCurrent, "", o.Read[0]
			all = append(all, v)
		}
		if w == nil {
			continue
		}
		if o.Refused {
			v.Outcome = check.Failed
		}
		h := &w.header
		v.Null = c.mayBeNull(w) && (h.ID.IsZero() || h.Null)
		v.Vanishes = v.Value == "" && h.ID.IsZero()
		if o.Action == check.Append {
			all = append(all, c.extension(v, h))
			if v.Outcome == check.Acknowledged && !creators[v.Name] && (h.ID.IsZero() || h.ID != o.Version) {
				continue
			}
			v.Value, v.Vanishes = "", h.ID.IsZero()
			if v.Outcome == check.Acknowledged && h.ID.IsZero() && c.overlapsRemove(o) {
				v.Outcome = check.Unknown
			}
		}
		all = append(all, v)
	}
	return all
}

// overlapsRemove reports whether any remove began before the given append returned, and can still take
// effect afterwards. The remove may have the lower version. An unversioned append then extends the
// old content at first, and starts a new object when the remove arrives. The append itself stays
// acknowledged, but the time at which it creates a version is unknown. The story 11-late-remove.txt of
// package paxos shows this case.
func (c *cluster) overlapsRemove(a *check.Op) bool {
	return slices.ContainsFunc(c.history, func(o check.Op) bool {
		return o.Key == a.Key && o.Action == check.Remove && o.Call <= a.Return &&
			(o.Outcome == check.Unknown || o.Outcome == check.Acknowledged && o.Return >= a.Return)
	})
}

// extension describes an append. If the header h is not zero, it names the version that the append changed.
func (c *cluster) extension(o check.VersionOp, h *record.VersionHeader) check.VersionOp {
	o.Action, o.Name = check.ExtendVersion, ""
	if content, ok := c.versions.payloads[h.Written]; ok {
		o.Name = c.versionOf(&versioning.Version{ID: h.ID}, content).Name
	}
	return o
}

// mayBeNull reports whether versioning was not enabled at some time during a write.
func (c *cluster) mayBeNull(w *write) bool {
	for e := w.first; e <= c.epoch && (w.last == 0 || e <= w.last); e++ {
		if c.layouts[e].versioning != record.VersioningEnabled {
			return true
		}
	}
	return false
}

// unprunedHistory returns the operations on the keys whose versions are never deleted.
func (c *cluster) unprunedHistory() []check.Op {
	return slices.DeleteFunc(slices.Clone(c.history), func(o check.Op) bool { return c.versioned && o.Key != "ledger" })
}

// isEmptied reports whether an object is a tombstone that remains after all its versions were
// deleted for good.
func (s *store) isEmptied(id foci.ID) bool {
	r, _ := s.log(id).Get(s.log(id).ReplicaState().Base)
	h, err := record.VersionHeaderOf(r.Meta)
	return r.Op == record.OpEmpty && err == nil && !h.Older
}
