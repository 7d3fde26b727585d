package compactor

import (
	"math"

	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Reclaimable estimates the disk space that compaction frees if the disk fills up. History counts as garbage until
// the compactor has examined its segment, which happens at the latest when the disk is nearly full.
func (cp *Controls) Reclaimable() (bytes uint64) {
	k := cp.running.Load()
	if k == nil || k.opts.NoCompaction || k.stopped() != nil {
		return 0
	}
	k.mu.Lock()
	kept := k.kept
	k.mu.Unlock()
	visible := k.reader.Visible()
	live := visible.Live()
	for _, e := range k.manifest.Entries() {
		s := compaction.Segment{Number: e.Number, Bytes: uint64(e.Sealed), Live: live[e.Number].Bytes}
		switch {
		case e.State == segment.Removing:
			bytes += s.Bytes
		case e.Sealed > 0:
			bytes += kept.Reclaimable(s)
		case e.Number == visible.Segment():
			s.Bytes = visible.Offset()
			if open := kept.Reclaimable(s); open >= MinSealedGarbage {
				bytes += open
			}
		}
	}
	return bytes
}

// History returns the size of the replaced and deleted data that compaction must keep. It counts only the segments that
// compaction has examined.
func (cp *Controls) History() (bytes uint64) {
	k := cp.running.Load()
	if k == nil {
		return 0
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, kept := range k.kept {
		if kept != math.MaxUint64 { // MaxUint64 marks an unreadable segment.
			bytes += kept
		}
	}
	return bytes
}

// publishKept makes the chooser's findings available to [Controls.Reclaimable].
func (k *compactor) publishKept() {
	kept := k.chooser.Kept()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.kept = kept
}
