package store

import (
	"time"

	"github.com/foci-store/foci"
)

const (
	// sealDelay is how long after a chunk was freed the open segment is examined. The other chunks of
	// the object are freed meanwhile.
	sealDelay = 10 * time.Second

	minSealedGarbage = foci.MaxPayload / 4 // least garbage for which the open segment is sealed early
)

// sealIfFreed seals the open segment if it has enough garbage. It acts only in a thorough compaction, or
// after a chunk, a replaced form or a file system's object was freed. Only sealed segments are compacted, and on an idle
// backend the open segment would never reach its size.
func (k *compactor) sealIfFreed(requested bool) error {
	freedSince := &k.history.heads.freedSince
	since := freedSince.Load()
	if k.lastEligible == 0 && since == 0 || !requested && (k.opts.NoCompaction || k.opts.Now()-since < int64(sealDelay)) {
		return nil
	}
	freedSince.Store(0)
	v := &k.reader.visible
	size, live := v.offset.Load(), v.live.clone()[v.segment.Load()].Bytes
	if garbage := size - min(size, live); garbage < minSealedGarbage || garbage*100 < size*uint64(k.chooser.Least) {
		return nil
	}
	err := k.sealOpen()
	if err != nil {
		freedSince.Store(since)
	}
	return err
}

// IsTight reports whether the disk is nearly full.
func (cp *Compaction) IsTight() bool {
	k := cp.running.Load()
	return k != nil && k.space().Tight
}
