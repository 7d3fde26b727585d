package compactor

import (
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// ReclaimMoved lowers the garbage threshold of the existing segments for one pass, which continues after a restart. Call it
// after dropping token ranges, because their records are spread evenly over all segments.
func (cp *Controls) ReclaimMoved() {
	if k := cp.running.Load(); k != nil {
		k.reclaimMu.Lock()
		defer k.reclaimMu.Unlock()
		_ = vfs.WriteFile(k.opts.FS, k.reclaimPath(), nil) // The file matters only after a restart.
		k.hasMoved.Store(true)
		k.wake()
	}
}

func (k *compactor) reclaimPath() string { return k.opts.FS.PathJoin(k.opts.Dir, datadir.ReclaimFile) }

// beginReclaim starts the pass that [Controls.ReclaimMoved] has requested.
func (k *compactor) beginReclaim() {
	if !k.hasMoved.Swap(false) {
		return
	}
	v := k.reader.Visible()
	k.chooser.MovedThrough = max(v.Segment(), 1)
	if v.Offset() < v.Live()[v.Segment()].Bytes+MinSealedGarbage {
		return
	}
	if err := k.queue.SealSegment(); err != nil {
		k.log.Debug("cannot seal the open segment after a move", "err", err)
	}
}

// endReclaim restores the usual threshold.
func (k *compactor) endReclaim() {
	k.reclaimMu.Lock()
	defer k.reclaimMu.Unlock()
	if k.chooser.MovedThrough != 0 && !k.hasMoved.Load() {
		k.chooser.MovedThrough = 0
		_ = k.opts.FS.Remove(k.reclaimPath()) // If the file remains, the next start merely repeats the pass.
	}
}
