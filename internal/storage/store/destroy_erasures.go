package store

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/destroyed"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/segment"
)

// erasures describes the erasures of an object that no floor covers.
type erasures struct {
	name  foci.Name
	spent map[foci.Version]index.Placed // spent holds the erasures that no record needs, by version ID.
}

// erasuresOf finds an object's spent erasures, which are the erasures that no record needs; see [versionset.Mentions].
// It reads the log only if some erased version has no record left. An object with an unreadable header has no spent
// erasures. The caller must have called Enter on the reader.
func (g *Garbage) erasuresOf(id *foci.ID) (e erasures, err error) {
	err = reader.RetryIfMoved(func() error {
		var headers []index.Placed
		if e.spent, headers, err = g.erasuresWithoutRecords(id); err != nil {
			return err
		}
		for i := 0; i < len(headers) && len(e.spent) > 0; i++ {
			r, err := g.reader.IndexedHeader(id, headers[i].Loc)
			if err != nil {
				return err
			}
			mentioned, err := versionset.Mentions(r)
			if err != nil || r.IsHeaderless() {
				clear(e.spent)
			}
			for _, v := range mentioned {
				delete(e.spent, v)
			}
			e.name = r.Name
		}
		return nil
	})
	if reader.ShowsDamage(err) {
		return erasures{}, nil
	}
	return e, err
}

// erasuresWithoutRecords returns the erasures whose versions have neither a record nor a Keep fact. It also returns the
// object's versioned records.
func (g *Garbage) erasuresWithoutRecords(id *foci.ID) (all map[foci.Version]index.Placed, versioned []index.Placed, err error) {
	s, _, err := g.reader.Index().Object(id)
	if err != nil || s.Versions.Erased == 0 || !s.ReplicaState.BaseOp.IsVersioned() {
		return nil, nil, err
	}
	all, others := map[foci.Version]index.Placed{}, map[foci.Version]bool{}
	err = g.reader.Index().Versions(id, foci.Version{}, func(at index.Placed) bool {
		switch v := at.Entry.Version; {
		case at.Entry.Op != record.OpErase:
			others[at.About] = true
		case s.Versions.Floor.Less(at.About) && v.Less(s.ReplicaState.Base):
			all[at.About] = at
		}
		if at.Entry.Op.IsVersioned() {
			versioned = append(versioned, at)
		}
		return true
	})
	for v := range others {
		delete(all, v)
	}
	return all, versioned, err
}

// eachSpent calls yield for each requested erasure that the backend may destroy. The items of one object should be adjacent.
func (g *Garbage) eachSpent(all []wire.Tombstone, yield func(i int, n foci.Name, at index.Placed)) error {
	return g.withCompactor(func() (err error) {
		if g.compaction.Originals().Any() { // An index rebuild could bring back a version's records without its erasure.
			return nil
		}
		var e erasures
		for i := range all {
			if i == 0 || all[i].Object != all[i-1].Object {
				if e, err = g.erasuresOf(&all[i].Object); err != nil {
					return err
				}
			}
			// Skip an erasure that may be a compaction copy. The list of destroyed records would name only the copy,
			// but an abandoned compaction leaves the original in the log.
			if at, ok := e.spent[all[i].Version]; ok && !g.compaction.Originals().MayBeCopiedTo(at.Loc.Segment) {
				yield(i, e.name, at)
			}
		}
		return nil
	})
}

// SpentErasures reports for each version ID whether its erasure is spent: the backend has the erasure, but has no
// record that needs the erasure.
//
// Kinds of errors: NotReady, Corrupt (damaged index), Closed.
func (g *Garbage) SpentErasures(all []wire.Tombstone) ([]bool, error) {
	spent := make([]bool, len(all))
	return spent, g.eachSpent(all, func(i int, _ foci.Name, at index.Placed) {
		_, err := g.reader.IndexedHeader(&all[i].Object, at.Loc) // This read also fills the cache; see [Garbage.OnlyTombstone].
		spent[i] = err == nil
	})
}

// DestroyErasures destroys the erasures that are spent, and reports which are gone. It raises the watermark before it
// checks which erasures are spent, so that the backend accepts no further records about the erased versions; see
// [versionset.AdmitLate].
//
// Kinds of errors: Busy, ReadOnly, NotReady, Corrupt (damaged index), Closed.
func (g *Garbage) DestroyErasures(all []wire.Tombstone) (gone []bool, err error) {
	if len(all) == 0 {
		return nil, nil
	}
	g.destroyed.Begin()
	defer g.destroyed.End()
	ids, newest := objectsOf(all)
	facts := make([]foci.Version, len(all))
	for i := range all {
		facts[i] = index.RowFact(all[i].Version, versionset.Row{Erased: true})
	}
	if err := g.raiseAbove(ids, facts, newest); err != nil {
		return nil, err
	}
	gone = make([]bool, len(all))
	ended := make(chan error, len(all))
	var items []commit.Item
	err = g.eachSpent(all, func(i int, n foci.Name, at index.Placed) {
		items = append(items, dropItem(ids[i], n, &at, &gone[i], ended))
	})
	if err != nil {
		return nil, err
	}
	g.leftoverBytes.Add(-int64(len(items)) * erasureBytes)
	return gone, g.commitDestruction(items, ended)
}

// dropItem returns the item that destroys one record below an object's base. The item's callback sets *gone, and then
// sends its result to the ended channel.
func dropItem(id foci.ID, n foci.Name, at *index.Placed, gone *bool, ended chan<- error) commit.Item {
	rec := &segment.Record{Kind: segment.Object}
	rec.ID, rec.Name, rec.Entry = id, n, at.Entry
	return commit.Item{
		Rec: rec, From: at.Loc, Drop: true, Reserved: true, Listed: []destroyed.Entry{destroyed.EntryOf(&id, at.Entry.Version, at.Loc)},
		Done: func(hasMoved bool, err error) {
			*gone = err == nil && !hasMoved
			ended <- err
		},
	}
}

// ForgetErasure destroys an erasure that the other replicas have already destroyed. It first destroys the remaining
// records of the erased versions, so the backend then looks like a replica that never received those versions.
//
// Kinds of errors: Busy (try again), ReadOnly, NotReady, Corrupt (damaged index), Closed.
func (g *Garbage) ForgetErasure(n foci.Name, e record.Erasure) error {
	g.destroyed.Begin()
	defer g.destroyed.End()
	id := foci.ObjectID(n)
	fact := e.Record(id, n).Version
	isCovered := func(at *index.Placed) bool { // The header of an empty record repeats its floor.
		return at.Entry.Version != fact && (!at.About.IsZero() && e.Covers(at.About) || e.AndOlder && at.Entry.Op == record.OpEmpty)
	}
	if err := g.dropHistory(id, n, isCovered); err != nil {
		return err
	}
	return g.dropHistory(id, n, func(at *index.Placed) bool { return at.Entry.Version == fact })
}

// ImpliedKeeps returns the Keep facts that an object's readable record headers imply. It returns only the facts about
// the versions that e erases. Each replica that receives such a header also stores the implied fact.
//
// Kinds of errors: NotReady, Corrupt (damaged index), Closed.
func (g *Garbage) ImpliedKeeps(id foci.ID, e record.Erasure) (all []record.Keep, err error) {
	err = g.withCompactor(func() error {
		return reader.RetryIfMoved(func() (err error) {
			all, err = g.impliedKeeps(&id, e)
			return err
		})
	})
	return all, err
}

func (g *Garbage) impliedKeeps(id *foci.ID, e record.Erasure) (all []record.Keep, err error) {
	var headers []segment.Loc
	err = g.reader.Index().Versions(id, foci.Version{}, func(at index.Placed) bool {
		if at.Entry.Op.IsVersioned() {
			headers = append(headers, at.Loc)
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	for _, loc := range headers {
		r, err := g.reader.IndexedHeader(id, loc)
		if reader.ShowsDamage(err) { // A damaged record is never copied.
			continue
		}
		if err != nil {
			return nil, err
		}
		for _, f := range r.Facts() {
			if k, err := record.KeepOf(f.Meta); f.Op == record.OpKeep && err == nil && e.Covers(k.ID) {
				all = append(all, k)
			}
		}
	}
	return all, nil
}

// dropHistory destroys the selected records below an object's base.
func (g *Garbage) dropHistory(id foci.ID, n foci.Name, selects func(*index.Placed) bool) error {
	var all []index.Placed
	err := g.withCompactor(func() error {
		s, _, err := g.reader.Index().Object(&id)
		if err != nil {
			return err
		}
		return g.reader.Index().Versions(&id, foci.Version{}, func(at index.Placed) bool {
			if at.Entry.Version.Less(s.ReplicaState.Base) && at.Entry.Version != s.Versions.Last && selects(&at) {
				all = append(all, at)
			}
			return true
		})
	})
	if err != nil {
		return err
	}
	for some := range slices.Chunk(all, maxErasedRecords) {
		gone, ended := make([]bool, len(some)), make(chan error, len(some))
		var items []commit.Item
		for i := range some {
			items = append(items, dropItem(id, n, &some[i], &gone[i], ended))
		}
		if err := g.commitDestruction(items, ended); err != nil {
			return err
		}
		if slices.Contains(gone, false) {
			return foci.Errorf(foci.Busy, "compaction is moving the records of %v", n)
		}
	}
	return nil
}

// objectsOf returns the object of each item, and the newest version among the items.
func objectsOf(all []wire.Tombstone) (ids []foci.ID, newest foci.Version) {
	for i := range all {
		ids = append(ids, all[i].Object)
	}
	return ids, slices.MaxFunc(all, func(a, b wire.Tombstone) int { return a.Version.Compare(b.Version) }).Version
}
