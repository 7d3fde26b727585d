package compactor

import "github.com/foci-store/foci/internal/core/compaction"

// Tidy makes the compactor rewrite the segments whose compaction would free the most index rows; see
// [compaction.Chooser.Tidy]. The compactor takes over the map.
func (cp *Controls) Tidy(waiting map[uint64]compaction.Waiting) {
	if k := cp.running.Load(); k != nil && len(waiting) > 0 {
		k.mu.Lock()
		k.waiting = waiting
		k.mu.Unlock()
		k.wake()
	}
}

// beginTidy passes the request of [Controls.Tidy] to the chooser. It first seals the open segment if that is worth compacting.
func (k *compactor) beginTidy() {
	k.mu.Lock()
	waiting := k.waiting
	k.waiting = nil
	k.mu.Unlock()
	if waiting == nil {
		return
	}
	if v := k.reader.Visible(); waiting[v.Segment()].IsWorthTidying(v.Live()[v.Segment()].Bytes) {
		if err := k.queue.SealSegment(); err != nil {
			k.log.Debug("cannot seal the open segment to drop its deleted records", "err", err)
		}
	}
	sealed, _, _ := k.segments()
	k.chooser.Tidy(sealed, waiting)
}
