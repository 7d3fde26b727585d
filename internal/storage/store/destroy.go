package store

import (
	"cmp"
	"math"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
)

// Garbage is the backend's side of garbage collection. It finds candidate chunks and tombstones,
// reports whether an upload is still referenced, and destroys tombstones.
type Garbage struct {
	reader     *reader
	queue      *queue
	history    *historyPolicy
	watermarks *WatermarkStore
	compaction *Compaction
	heads      *headTracker
	listings   *headListings
}

// onlyTombstone reports whether the index has only a destroyable tombstone for an object. A
// tombstone with fencing tokens is never destroyed. The log may still hold other records of the
// object; see [originals] and [noteReplaced].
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
	s, k := &seen.sum, g.compaction.running.Load()
	switch {
	case s.Total == 0:
		return !g.reader.visible.watermark(id).Version.Less(v), err
	case !onlyTombstone(s) || s.ReplicaState.Base != v || k == nil || k.originals.any():
		return false, nil
	case !g.history.dir.identity.Load().Shards:
		return true, nil
	}
	replaced, err := g.reader.index.Replaced(&id)
	return err == nil && !slices.ContainsFunc(replaced, func(number uint64) bool { return !isRemoved(k.manifest, number) }), err
}

// maxWatermarkRanges is the number of watermark ranges at which Destroy stops creating new ones. Every
// commit writes all ranges to the index.
const maxWatermarkRanges = 16

// rangeToRaise returns the prefix range whose watermark must rise before the tombstones are destroyed. A
// raise restarts the repairs of old records in its range, so the range normally spans only the
// given ids, which the garbage collector picks close together. Once there are maxWatermarkRanges watermark
// ranges, the result spans all ids, which merges the ranges that have older watermarks.
func (g *Garbage) rangeToRaise(ids []foci.ID) (from, to uint64) {
	if len(g.reader.visible.watermarks.Load().Ranges()) >= maxWatermarkRanges {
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
// rebuilt, a destroyed tombstone reappears until compaction removes its segment.
//
// Kinds of errors: Busy, ReadOnly, NotReady, Closed.
func (g *Garbage) Destroy(ids []foci.ID, versions []foci.Version) (gone []bool, err error) {
	var newest foci.Version
	for _, v := range versions {
		if newest.Less(v) {
			newest = v
		}
	}
	if len(ids) == 0 {
		return nil, nil
	}
	arrival, err := g.reader.latestArrival(ids, versions)
	if err != nil {
		return nil, err
	}
	from, to := g.rangeToRaise(ids)
	if err := g.watermarks.raise(from, to, newest, g.history.opts.origin(arrival)); err != nil {
		return nil, err
	}
	gone = make([]bool, len(ids))
	ended := make(chan error, len(ids))
	sent := 0
	for i := range ids {
		r, seen, found := g.reader.anyRecord(&ids[i])
		if found != nil && foci.KindOf(found) == foci.Corrupt {
			continue // keep this tombstone until it is repaired, and continue with the others
		}
		if err = found; err != nil {
			break
		}
		if r == nil {
			gone[i] = true
			continue
		}
		if !onlyTombstone(&seen.sum) || seen.sum.ReplicaState.Base != versions[i] {
			continue
		}
		err = g.queue.put(eraseItem(r, seen, func(stays bool, err error) {
			gone[i] = err == nil && !stays
			ended <- err
		}))
		if err != nil {
			break
		}
		sent++
	}
	for range sent {
		err = cmp.Or(err, <-ended)
	}
	return gone, err
}
