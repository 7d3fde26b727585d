package store

import (
	"cmp"
	"math"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
)

// Garbage is the backend's side of garbage collection. It finds candidate chunks and tombstones,
// reports whether an upload is still referenced, and destroys tombstones.
type Garbage struct {
	opts       *Options
	dir        *Directory
	health     *health
	reader     *reader
	queue      *queue
	history    *historyPolicy
	watermarks *WatermarkStore
	compaction *Compaction
	heads      *headTracker
	listings   *headListings
	destroyed  *destroyedList
}

// onlyTombstone reports whether the index has only a destroyable tombstone for an object. A
// tombstone with fencing tokens is never destroyed. The log may still hold other records of the
// object; compaction and replaced forms leave originals behind.
//
// An object without versions may also have the erasures that still apply. Any other fact must be
// dropped first, because an index rebuild could bring that fact back without its erasure.
func onlyTombstone(s *index.Summary) bool {
	if set := &s.Versions; s.ReplicaState.BaseOp == record.OpEmpty {
		erasures := set.Erased
		if !set.Floor.IsZero() {
			erasures++
		}
		return s.Sole && set.Kept == 0 && s.Total == 1+erasures
	}
	return s.Total == 1 && s.ReplicaState.BaseOp.IsTombstone() && !s.ReplicaState.BaseOp.IsFenced()
}

// OnlyTombstone reports whether the object consists of only the tombstone with version v, or is
// absent and covered by a watermark of at least v.
//
// Kinds of errors: NotReady, Corrupt (damaged index), Closed.
func (g *Garbage) OnlyTombstone(id foci.ID, v foci.Version) (bool, error) {
	if err := g.reader.enterUse(); err != nil {
		return false, err
	}
	defer g.reader.leaveUse()
	seen, err := g.reader.lookupRow(&id, false)
	s := &seen.sum
	switch {
	case s.Total == 0:
		return !g.reader.Visible().Watermark(id).Version.Less(v), err
	case !onlyTombstone(s) || s.ReplicaState.Base != v || !g.compaction.HasStarted() || g.compaction.Originals().any():
		return false, nil
	case !g.dir.MayHold(ShardRecords):
		return true, nil
	}
	replaced, err := g.reader.Index().Replaced(&id)
	return err == nil && !slices.ContainsFunc(replaced, func(number uint64) bool { return !g.compaction.Manifest().IsRemoved(number) }), err
}

// maxWatermarkRanges is the number of watermark ranges at which Destroy stops creating new ones. Every
// commit writes all ranges to the index.
const maxWatermarkRanges = 16

// rangeToRaise returns the prefix range whose watermark must rise before the tombstones are destroyed. A
// raise restarts the repairs of old records in its range, so the range normally spans only the
// given ids, which the garbage collector picks close together. Once there are maxWatermarkRanges watermark
// ranges, the result spans all ids, which merges the ranges that have older watermarks.
func (g *Garbage) rangeToRaise(ids []foci.ID) (from, to uint64) {
	if len(g.reader.Visible().Watermarks().Ranges()) >= maxWatermarkRanges {
		return 0, math.MaxUint64
	}
	from = math.MaxUint64
	for i := range ids {
		from, to = min(from, ids[i].Prefix()), max(to, ids[i].Prefix())
	}
	return from, to
}

// Destroy deletes tombstones. It first raises the watermark of their id range to the version of the
// newest tombstone, so that a late repair cannot bring back deleted data. gone reports which
// objects no longer exist; an object that has received another record is kept. If the index is
// rebuilt, a destroyed tombstone reappears until compaction removes its segment, unless it is in the [destroyedList].
//
// Kinds of errors: Busy, ReadOnly, NotReady, Closed.
func (g *Garbage) Destroy(ids []foci.ID, versions []foci.Version) (gone []bool, err error) {
	if len(ids) == 0 {
		return nil, nil
	}
	g.destroyed.Begin()
	defer g.destroyed.End()
	arrival, err := latestArrival(g.reader, ids, versions)
	if err != nil {
		return nil, err
	}
	from, to := g.rangeToRaise(ids)
	if err := g.watermarks.raise(from, to, slices.MaxFunc(versions, foci.Version.Compare), originOf(g.opts.Allows, arrival)); err != nil {
		return nil, err
	}
	gone = make([]bool, len(ids))
	ended := make(chan error, len(ids))
	var items []item
	var listed []destroyedEntry
	for i := range ids {
		it, err := g.destroyItem(&ids[i], versions[i], &gone[i], ended)
		if err != nil {
			return gone, err
		}
		if it != nil {
			items, listed = append(items, *it), append(listed, it.listed...)
		}
	}
	var listErr error
	if len(listed) > 0 {
		listErr = g.withCompactor(func() error { return g.destroyed.add(listed, g.compaction.Manifest()) })
	}
	if listErr != nil { // The tombstones that need no entries can still free a full disk.
		listErr = foci.Errorf(foci.ReadOnly, "list the destroyed records: %w", listErr)
		items = slices.DeleteFunc(items, func(it item) bool { return len(it.listed) > 0 })
	}
	sent := 0
	for ; sent < len(items); sent++ {
		if err = g.queue.put(items[sent]); err != nil {
			break
		}
	}
	for range sent {
		err = cmp.Or(err, <-ended)
	}
	if len(listed) > 0 && listErr == nil { // Flush the index, so that a crash cannot bring back the erasures' rows.
		err = cmp.Or(err, g.withCompactor(func() error { return g.destroyed.Flush(g.health.flushIndex) }))
	}
	return gone, cmp.Or(err, listErr)
}

// withCompactor calls f while the backend cannot be closed. It fails if the compactor has not started.
func (g *Garbage) withCompactor(f func() error) error {
	if err := g.reader.enterUse(); err != nil {
		return err
	}
	defer g.reader.leaveUse()
	if !g.compaction.HasStarted() {
		return foci.Errorf(foci.NotReady, "the backend is starting")
	}
	return f()
}

// destroyItem returns the item that destroys an object whose tombstone has version v, or nil if there is nothing to do. The
// item sets gone, and then sends its result to ended.
func (g *Garbage) destroyItem(id *foci.ID, v foci.Version, gone *bool, ended chan<- error) (*item, error) {
	r, seen, err := g.reader.anyRecord(id)
	switch {
	case err != nil && foci.KindOf(err) == foci.Corrupt:
		return nil, nil // The tombstone stays until it is repaired.
	case err != nil || r == nil:
		*gone = err == nil
		return nil, err
	case !onlyTombstone(&seen.sum) || seen.sum.ReplicaState.Base != v:
		return nil, nil
	}
	it := eraseItem(r, seen, func(stays bool, err error) {
		*gone = err == nil && !stays
		ended <- err
	})
	if seen.sum.ReplicaState.BaseOp != record.OpEmpty || !g.opts.Allows(feature.Recovery) {
		return &it, nil
	}
	hasOriginal := false
	err = g.withCompactor(func() (err error) {
		it.listed, err = destroyedEntries(g.reader.Index(), id, &seen.sum)
		hasOriginal = slices.ContainsFunc(it.listed, func(e destroyedEntry) bool { return g.compaction.Originals().mayBeCopiedTo(e.segment()) })
		return err
	})
	if err != nil || hasOriginal { // The entries would not name the original, which stays if its compaction is abandoned.
		return nil, err
	}
	return &it, nil
}

// destroyedEntries returns the sorted entries for an emptied object, whose records are its base and its erasures.
func destroyedEntries(x *index.Index, id *foci.ID, s *index.Summary) (all []destroyedEntry, err error) {
	if s.Total == 1 { // A single record has no version row.
		return []destroyedEntry{destroyedEntryOf(id, s.ReplicaState.Base, s.Loc)}, nil
	}
	err = x.Versions(id, foci.Version{}, func(p index.Placed) bool {
		all = append(all, destroyedEntryOf(id, p.Entry.Version, p.Loc))
		return true
	})
	slices.SortFunc(all, destroyedEntry.compare)
	return all, err
}

// confirmDestroyed succeeds only if none of the erasures that have left the index can return.
func (g *Garbage) confirmDestroyed() error {
	if g.destroyed.mayBeUnflushed() {
		if err := g.destroyed.Flush(g.health.flushIndex); err != nil {
			return err
		}
	}
	if !g.reader.Visible().HasWatermark() || g.destroyed.isComplete() {
		return nil
	}
	return &foci.Error{
		Kind: foci.NotReady, Msg: "backend " + g.dir.ID().Short() + " cannot store old version IDs until it has searched its log for the versions that were deleted before the upgrade",
		Fix: "try again later; the node's log reports if the search fails",
	}
}
