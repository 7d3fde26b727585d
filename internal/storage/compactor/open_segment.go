package compactor

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
)

const (
	// sealDelay is the delay between freeing a chunk and examining the open segment. The delay leaves time to free the
	// other chunks of the same object.
	sealDelay = 10 * time.Second

	MinSealedGarbage = foci.MaxPayload / 4 // least garbage for which the open segment is sealed early
)

// sealIfFreed seals the open segment if it has enough garbage. It acts only in a thorough compaction, or after a chunk,
// a replaced form or a file system's object was freed. Only sealed segments are compacted. On an idle backend, the open
// segment would never grow to the size at which it is normally sealed.
func (k *compactor) sealIfFreed(requested bool) error {
	headers := k.history.Manifests()
	since := headers.FreedSince()
	if k.lastEligible == 0 && since == 0 || !requested && (k.opts.NoCompaction || k.opts.Now()-since < int64(sealDelay)) {
		return nil
	}
	headers.SetFreedSince(0)
	v := k.reader.Visible()
	size, live := v.Offset(), v.Live()[v.Segment()].Bytes
	if garbage := size - min(size, live); garbage < MinSealedGarbage || garbage*100 < size*uint64(k.chooser.Least) {
		return nil
	}
	err := k.queue.SealSegment()
	if err != nil {
		headers.SetFreedSince(since)
	}
	return err
}

// sealIfFull seals the open segment if the disk is full and that segment has enough garbage. Only sealed segments are
// compacted. Without ordinary writes, the open segment would never grow to the size at which it is normally sealed. If
// the segment's live records do not fit into the free space, the segment is sealed even with little garbage. Further
// garbage then goes into a new segment, which can still be compacted.
func (k *compactor) sealIfFull() error {
	if k.disk.HasRoom() {
		return nil
	}
	v, space := k.reader.Visible(), k.space()
	size, live := v.Offset(), v.Live()[v.Segment()].Bytes
	least := uint64(min(1<<20, k.opts.SegmentBytes/2))
	if space.Critical {
		least = min(least, compaction.CriticalGarbageBytes)
	}
	if garbage := size - min(size, live); garbage < least || garbage < size/20 && live <= space.Free && !space.Critical {
		return nil
	}
	return k.queue.SealSegment()
}
