package store

import (
	"cmp"
	"math"
	"slices"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/changelog"
	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/compactor"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/destroyed"
	"github.com/foci-store/foci/internal/storage/health"
	"github.com/foci-store/foci/internal/storage/history"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Garbage is the backend's side of garbage collection. It finds candidate chunks and tombstones,
// reports whether an upload is still referenced, and destroys tombstones.
type Garbage struct {
	opts       *Options
	dir        *datadir.Dir
	health     *health.Monitor
	reader     *reader.Reader
	queue      *commit.Queue
	history    *history.Policy
	watermarks *WatermarkStore
	compaction *compactor.Controls
	manifests  *history.ManifestTracker
	listings   *manifestListings
	destroyed  *destroyed.List
	// settled is the position of the log's end at the last [LeftoverScan] that found nothing to do. Only the
	// collector's sweep uses it.
	settled segment.Pos
	// leftoverBytes is the size of the tombstones, emptied chunks and erasures that the last scan has counted, less
	// those that were destroyed since. The value can be negative, because records that arrived after the scan are
	// subtracted when they are destroyed, but were never counted.
	leftoverBytes atomic.Int64
	isCounted     bool // isCounted reports that leftoverBytes includes a scan. Only the collector's sweep uses it.
}

// isDestroyable reports whether the index has only a tombstone or an emptied chunk.
func isDestroyable(s *index.Summary) bool { return index.OnlyTombstone(s) || index.OnlyEmptied(s) }

// OnlyTombstone reports whether the object's only record is the tombstone or emptied chunk with version v. It also
// reports true if the object is absent and its watermark is at least v.
//
// Kinds of errors: NotReady, Corrupt (damaged index), Closed.
func (g *Garbage) OnlyTombstone(id foci.ID, v foci.Version) (bool, error) {
	if err := g.reader.Enter(); err != nil {
		return false, err
	}
	defer g.reader.Leave()
	seen, err := g.reader.LookupRow(&id, false)
	s := &seen.Row
	switch {
	case s.Total == 0:
		return !g.reader.Visible().Watermark(id).Version.Less(v), err
	case !isDestroyable(s) || s.ReplicaState.Base != v || !g.compaction.HasStarted() || g.compaction.Originals().Any():
		return false, nil
	case index.OnlyEmptied(s):
		// This read caches the record, so that Destroy is fast. If a slow Destroy left the replicas different for
		// seconds, anti-entropy would copy the chunk back.
		_, err := g.reader.IndexedHeader(&id, s.Loc)
		return err == nil, nil
	}
	replaced, err := g.replacedIn(&id)
	return err == nil && len(replaced) == 0, err
}

// replacedIn returns the segments that still hold replaced forms of an object's records. The compactor must have started.
func (g *Garbage) replacedIn(id *foci.ID) ([]uint64, error) {
	if !g.dir.MayHold(datadir.ShardRecords) {
		return nil, nil
	}
	segments, err := g.reader.Index().Replaced(id)
	return slices.DeleteFunc(segments, g.compaction.Manifest().IsRemoved), err
}

// maxWatermarkRanges is the number of watermark ranges at which Destroy stops creating new ones. Every
// commit writes all ranges to the index.
const maxWatermarkRanges = 16

// rangeToRaise returns the prefix range whose watermark must rise before the tombstones are destroyed. Raising a
// watermark makes the running repairs of old records in its range start over. The range therefore normally spans only
// the given ids, which the garbage collector picks close together. Once there are maxWatermarkRanges watermark ranges,
// the result spans all ids instead. That raise merges the ranges that have older watermarks.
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

// raiseAbove raises the watermark of some objects to the given version, before their records with the given versions
// are destroyed. The change feed uses the Origin of the watermark's record to detect readers that have missed the
// destroyed records.
func (g *Garbage) raiseAbove(ids []foci.ID, versions []foci.Version, watermark foci.Version) error {
	arrival, err := changelog.LatestArrival(g.reader, ids, versions)
	if err != nil {
		return err
	}
	from, to := g.rangeToRaise(ids)
	return g.watermarks.raise(from, to, watermark, arrival)
}

// Destroy deletes tombstones and emptied chunks. It first raises the watermark of their id range to the version of the
// newest tombstone, so that a late repair cannot bring back deleted data. The gone result reports which objects no
// longer exist; an object that has received another record is kept. If the index is rebuilt, a destroyed tombstone
// reappears until compaction removes its segment, unless it is in the [destroyed.List].
//
// Kinds of errors: Busy, ReadOnly, NotReady, Closed.
func (g *Garbage) Destroy(ids []foci.ID, versions []foci.Version) (gone []bool, err error) {
	if len(ids) == 0 {
		return nil, nil
	}
	g.destroyed.Begin()
	defer g.destroyed.End()
	if err := g.raiseAbove(ids, versions, slices.MaxFunc(versions, foci.Version.Compare)); err != nil {
		return nil, err
	}
	gone = make([]bool, len(ids))
	ended := make(chan error, len(ids))
	var items []commit.Item
	for i := range ids {
		it, err := g.destroyItem(&ids[i], versions[i], &gone[i], ended)
		if err != nil {
			return gone, err
		}
		if it != nil {
			items = append(items, *it)
		}
	}
	return gone, g.commitDestruction(items, ended)
}

// commitDestruction adds the entries of the items to the [destroyed.List], and then commits the items. Each item sends
// its result to the ended channel.
func (g *Garbage) commitDestruction(items []commit.Item, ended <-chan error) (err error) {
	var listed []destroyed.Entry
	for i := range items {
		listed = append(listed, items[i].Listed...)
	}
	var listErr error
	if len(listed) > 0 {
		listErr = g.withCompactor(func() error { return g.destroyed.Add(listed, g.compaction.Manifest()) })
	}
	if listErr != nil { // Still destroy the tombstones that need no entries, which may free space on a full disk.
		listErr = foci.Errorf(foci.ReadOnly, "list the destroyed records: %w", listErr)
		items = slices.DeleteFunc(items, func(it commit.Item) bool { return len(it.Listed) > 0 })
	}
	sent := 0
	for ; sent < len(items); sent++ {
		if err = g.queue.Put(items[sent]); err != nil {
			break
		}
	}
	for range sent {
		err = cmp.Or(err, <-ended)
	}
	if len(listed) > 0 && listErr == nil { // Flush the index, so that a crash cannot bring back the erasures' rows.
		err = cmp.Or(err, g.withCompactor(func() error { return g.destroyed.Flush(g.health.FlushIndex) }))
	}
	return cmp.Or(err, listErr)
}

// withCompactor calls f while the backend cannot be closed. It fails if the compactor has not started.
func (g *Garbage) withCompactor(f func() error) error {
	if err := g.reader.Enter(); err != nil {
		return err
	}
	defer g.reader.Leave()
	if !g.compaction.HasStarted() {
		return foci.Errorf(foci.NotReady, "the backend is starting")
	}
	return f()
}

// destroyItem returns the item that destroys an object whose tombstone has version v, or nil if there is nothing to do.
// The item's callback sets *gone, and then sends its result to the ended channel.
func (g *Garbage) destroyItem(id *foci.ID, v foci.Version, gone *bool, ended chan<- error) (*commit.Item, error) {
	r, seen, err := g.reader.AnyRecord(id)
	switch {
	case err != nil && foci.KindOf(err) == foci.Corrupt:
		return nil, nil // The tombstone stays until it is repaired.
	case err != nil || r == nil:
		*gone = err == nil
		return nil, err
	case !isDestroyable(&seen.Row) || seen.Row.ReplicaState.Base != v:
		return nil, nil
	}
	it := commit.EraseItem(r, seen, func(stays bool, err error) {
		*gone = err == nil && !stays
		if *gone {
			g.leftoverBytes.Add(-int64(seen.Row.Loc.Space() + seen.Row.Versions.Erased*erasureBytes))
		}
		ended <- err
	})
	if seen.Row.ReplicaState.BaseOp != record.OpEmpty {
		return &it, nil
	}
	hasOriginal := false
	err = g.withCompactor(func() (err error) {
		it.Listed, err = destroyedEntries(g.reader.Index(), id, &seen.Row)
		hasOriginal = slices.ContainsFunc(it.Listed, func(e destroyed.Entry) bool { return g.compaction.Originals().MayBeCopiedTo(e.Segment()) })
		return err
	})
	if err != nil || hasOriginal { // The entries would name only the copy, but an abandoned compaction leaves the original in the log.
		return nil, err
	}
	return &it, nil
}

// destroyedEntries returns the sorted entries for an emptied object, whose records are its base and its erasures.
func destroyedEntries(x *index.Index, id *foci.ID, s *index.Summary) (all []destroyed.Entry, err error) {
	if s.Total == 1 { // A single record has no version row.
		return []destroyed.Entry{destroyed.EntryOf(id, s.ReplicaState.Base, s.Loc)}, nil
	}
	err = x.Versions(id, foci.Version{}, func(p index.Placed) bool {
		all = append(all, destroyed.EntryOf(id, p.Entry.Version, p.Loc))
		return true
	})
	slices.SortFunc(all, destroyed.Entry.Compare)
	return all, err
}

// confirmDestroyed succeeds only if no destroyed erasure can reappear in the index, for example after a crash or an
// index rebuild.
func (g *Garbage) confirmDestroyed() error {
	if g.destroyed.MayBeUnflushed() {
		if err := g.destroyed.Flush(g.health.FlushIndex); err != nil {
			return err
		}
	}
	if !g.reader.Visible().HasWatermark() || g.destroyed.IsComplete() {
		return nil
	}
	return &foci.Error{
		Kind: foci.NotReady, Msg: "backend " + g.dir.ID().Short() + " cannot store old version IDs until it has searched its log for the versions that were deleted before the upgrade",
		Fix: "try again later; the node's log reports if the search fails",
	}
}
