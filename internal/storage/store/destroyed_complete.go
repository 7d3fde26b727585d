package store

import (
	"fmt"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// An insertion reuses version IDs that a destroyed erasure may cover, so it must know that no such erasure can
// return. An erasure returns if a crash undoes the deletion of its row, or if an index rebuild finds it in the log
// and the destroyedList omits it. The list omits the records that were destroyed below feature level 3, until the
// compactor has searched the log for them.

// completeFile is an empty file. It exists once the destroyedList names every destroyed record.
const completeFile = "destroyed.complete"

// destructions tracks whether the index may hold deletions of destroyed rows that are not durable yet.
type destructions struct {
	running  atomic.Int32  // running counts the calls of Garbage.Destroy.
	failures atomic.Uint64 // failures counts the failed flushes.
	covered  atomic.Uint64 // covered counts the failures that precede a successful flush.
}

func (d *destructions) flush(h *health) error {
	before := d.failures.Load()
	if err := h.flushIndex(); err != nil {
		d.failures.Add(1)
		return err
	}
	d.covered.Store(before)
	return nil
}

// mayBeUnflushed reports whether a crash could undo a destruction. It reads running first, because Destroy increments
// failures before it decrements running.
func (d *destructions) mayBeUnflushed() bool {
	return d.running.Load() > 0 || d.failures.Load() != d.covered.Load()
}

// confirmDestroyed succeeds only if none of the erasures that have left the index can return.
func (g *Garbage) confirmDestroyed() error {
	if g.destroyed.destructions.mayBeUnflushed() {
		if err := g.destroyed.destructions.flush(g.compaction.health); err != nil {
			return err
		}
	}
	if g.watermarks.isEmpty() || g.destroyed.isComplete() {
		return nil
	}
	return &foci.Error{
		Kind: foci.NotReady, Msg: "backend " + g.compaction.id.Short() + " cannot store old version IDs until it has searched its log for the versions that were deleted before the upgrade",
		Fix: "try again later; the node's log reports if the search fails",
	}
}

func (l *destroyedList) isComplete() bool {
	if !l.complete.Load() {
		if _, err := l.opts.FS.Stat(l.opts.FS.PathJoin(l.opts.Dir, completeFile)); err != nil {
			return false
		}
		l.complete.Store(true)
	}
	return true
}

func (l *destroyedList) markComplete() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return vfs.WriteFile(l.opts.FS, l.opts.FS.PathJoin(l.opts.Dir, completeFile), nil)
}

// completeIfUnused marks the list complete if the backend has reached feature level 3 without a watermark. Such a
// backend has destroyed nothing, so it needs no search.
func (l *destroyedList) completeIfUnused(w *WatermarkStore) {
	if l.opts.allows(feature.Recovery) && w.isEmpty() {
		_ = l.markComplete() // Without the file, the compactor searches the log.
	}
}

// destroyedSearch is the compactor's progress in completing the [destroyedList]. It starts again after a restart.
type destroyedSearch struct {
	done       uint64 // done is the newest segment that has been searched.
	last       uint64 // last is the final segment to search, or 0 before the search begins.
	lastLogged string
}

// searchDestroyed performs one step of the search if a search is needed. It wakes the compactor for the next step, so
// that compaction can run in between.
func (k *compactor) searchDestroyed() {
	if k.watermarks.isEmpty() || !k.opts.allows(feature.Recovery) || k.destroyed.isComplete() {
		return
	}
	more, err := k.searchStep()
	if err != nil && foci.KindOf(err) != foci.Closed && err.Error() != k.search.lastLogged {
		k.search.lastLogged = err.Error()
		k.log.Warn("cannot search the log for destroyed versions; imports and mirrors of old versions fail until the search ends; refill the backend if the error persists", "err", err)
	}
	if more && err == nil {
		k.wake()
	}
}

func (k *compactor) searchStep() (more bool, err error) {
	s := &k.search
	if s.last == 0 {
		if k.destroyed.destructions.running.Load() > 0 { // This destruction may have begun below feature level 3.
			return false, nil
		}
		if err := k.sealOpen(); err != nil {
			return false, err
		}
		s.last = k.reader.visible.segment.Load() - 1
	}
	sealed, _, _ := k.segments()
	for _, next := range sealed {
		if s.done < next.Number && next.Number <= s.last {
			if err := k.listDead(next); err != nil {
				return false, fmt.Errorf("segment %d: %w", next.Number, err)
			}
			s.done = next.Number
			return true, nil
		}
	}
	if err := k.health.flushIndex(); err != nil { // Below feature level 3, Destroy does not flush.
		return false, err
	}
	return false, k.destroyed.markComplete()
}

// listDead lists those erasures and empty records of a segment that have no row. Compaction may remove any such record,
// so it is safe for replay to skip it.
func (k *compactor) listDead(s compaction.Segment) error {
	file, err := k.reader.files.Acquire(s.Number)
	if err != nil {
		return err
	}
	defer file.Done()
	k.limiter.resume()
	w := k.newSweep(file, s.Number, segment.HeaderSize, uint32(s.Bytes)+segment.HeaderSize)
	w.onDamage = func(_, _ uint32) error { return nil } // Replay cannot read a damaged record either.
	var entries []destroyedEntry
	err = w.walkByID(func(h *locatedHead) error {
		if !isListable(h.Op) {
			return nil
		}
		p, _, found, err := w.classifier.ids.locate(&h.ID, h.Version)
		if err == nil && (!found || p.Loc != h.loc) {
			entries = append(entries, destroyedEntryOf(&h.ID, h.Version, h.loc))
		}
		return err
	}, nil)
	if err != nil || len(entries) == 0 {
		return err
	}
	return k.destroyed.add(entries, k.manifest)
}
