package store

import (
	"cmp"
	"math"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/index"
)

// onlyTombstone reports whether a tombstone is all that the index has of an object, and may be
// destroyed: one with fencing tokens stays. The log has no more either, unless it has [originals].
func onlyTombstone(s *index.Summary) bool {
	return s.Total == 1 && s.Vote.BaseOp.IsTombstone() && !s.Vote.BaseOp.IsFenced()
}

// OnlyTombstone reports whether of an object only the tombstone of this version is left, or
// nothing any more.
//
// Kinds of errors: NotReady, Corrupt (the index), Closed.
func (b *Backend) OnlyTombstone(id foci.ID, v foci.Version) (bool, error) {
	if err := b.enterUse(); err != nil {
		return false, err
	}
	defer b.leaveUse()
	seen, err := b.look(&id, false)
	if s := &seen.sum; s.Total > 0 {
		k := b.compaction.Load()
		return onlyTombstone(s) && s.Vote.Base == v && k != nil && !k.copied.any(), err
	}
	return !b.Watermark(id).Version.Less(v), err
}

// maxRaised is how many ranges with watermarks of their own Destroy adds to: each commit
// writes all of them.
const maxRaised = 16

// raised is where the watermark rises before tombstones are destroyed. Each rise has the
// repairs of old records begin again that are under way there. So it is from the first id to
// the last, which a collector has chosen close together; but all ids once there are many
// ranges, by which those with an older watermark become one.
func (b *Backend) raised(ids []foci.ID) (from, to uint64) {
	if len(b.watermarks.Load().Ranges()) >= maxRaised {
		return 0, math.MaxUint64
	}
	from = math.MaxUint64
	for i := range ids {
		from, to = min(from, ids[i].Prefix()), max(to, ids[i].Prefix())
	}
	return from, to
}

// Destroy removes tombstones. It first raises the watermark of their range to the newest of
// them, so that nothing they had removed comes back by a late repair. It returns
// which are gone; an object that has something else by now stays. If the index is lost, a
// tombstone is there again until compaction removes its segment.
//
// Kinds of errors: Busy, ReadOnly, NotReady, Closed.
func (b *Backend) Destroy(ids []foci.ID, versions []foci.Version) (gone []bool, err error) {
	var newest foci.Version
	for _, v := range versions {
		if newest.Less(v) {
			newest = v
		}
	}
	if len(ids) == 0 {
		return nil, nil
	}
	from, to := b.raised(ids)
	if err := b.RaiseWatermark(from, to, newest); err != nil {
		return nil, err
	}
	gone = make([]bool, len(ids))
	ended := make(chan error, len(ids))
	sent := 0
	for i := range ids {
		r, seen, found := b.anyRecord(&ids[i])
		if found != nil && foci.KindOf(found) == foci.Corrupt {
			continue // it stays until it is mended, and the others must not wait for that
		}
		if err = found; err != nil {
			break
		}
		if r == nil {
			gone[i] = true
			continue
		}
		if !onlyTombstone(&seen.sum) || seen.sum.Vote.Base != versions[i] {
			continue
		}
		err = b.queue.put(eraseItem(r, seen, func(stays bool, err error) {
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
