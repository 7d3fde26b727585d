package store

import (
	"errors"
	iofs "io/fs"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"

	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// rewriteControl rewrites the segment's control records (hints, the epoch and watermarks) at the
// end of the log, if they are still needed.
func (w *sweep) rewriteControl() error {
	if !w.hasControl {
		return nil
	}
	clear(w.hints)
	err := w.walk(func(h *segment.Head, _ segment.Loc) error {
		if (h.Kind == segment.Hint || h.Kind == segment.Unhint) && w.firstOfHint(h) {
			return w.rewriteHint(hintOf(&h.Record))
		}
		return nil
	}, dead, copied, deferred, dropped)
	if err == nil && w.epoch {
		err = w.send(item{rec: &segment.Record{Kind: segment.Epoch, Copy: true}})
	}
	if err == nil && w.watermark {
		err = w.rewriteWatermarks()
	}
	return err
}

func hintOf(r *segment.Record) Hint { return Hint{Group: groupOf(r), ID: r.ID} }

// maxHintsSeen bounds the set that a sweep uses to avoid rewriting the same hint twice.
const maxHintsSeen = 1 << 14

// firstOfHint reports whether h is the first record in the segment for its hint.
func (w *sweep) firstOfHint(h *segment.Head) bool {
	k := hintOf(&h.Record)
	if w.hints[k] {
		return false
	}
	if w.hints == nil || len(w.hints) >= maxHintsSeen {
		w.hints = map[Hint]bool{}
	}
	w.hints[k] = true
	return true
}

// rewriteCost returns the bytes needed to rewrite a control record. If these bytes were not
// counted, a segment of control records would look like pure garbage. So would the segment that
// receives the copies, and compaction would rewrite them endlessly. The epoch and the watermarks
// are counted once per segment.
func (w *sweep) rewriteCost(h *segment.Head, loc segment.Loc) (bytes uint64, err error) {
	switch h.Kind {
	case segment.Epoch:
		if !w.epoch {
			w.epoch, bytes = true, loc.Space()
		}
	case segment.Watermark:
		if w.destroyed.Less(h.Origin) {
			w.destroyed = h.Origin
		}
		if !w.watermark {
			w.watermark, bytes = true, uint64(len(w.k.reader.visible.watermarks.Load().Ranges()))*loc.Space()
		}
	case segment.Hint, segment.Unhint:
		if !w.firstOfHint(h) {
			return 0, nil
		}
		k := hintOf(&h.Record)
		row, err := w.k.reader.index.Hint(k.Group, &k.ID)
		if err == nil && (row != nil || !w.beginsLog()) {
			bytes = loc.Space()
		}
		return bytes, err
	}
	return bytes, nil
}

// beginsLog reports whether the sweep's records are the first that a replay would read.
func (w *sweep) beginsLog() bool {
	all := w.k.manifest.Entries()
	i := slices.IndexFunc(all, func(e segment.Entry) bool { return e.State == segment.Live })
	return i >= 0 && all[i].Number == w.number && w.from == segment.HeaderSize
}

// rewriteWatermarks rewrites the watermark and the raise count of every range.
func (w *sweep) rewriteWatermarks() error {
	for _, r := range w.k.reader.visible.watermarks.Load().Ranges() {
		rec := watermarkRecord(r.From, r.To, r.Watermark.Version)
		rec.Copy, rec.Absolute, rec.Origin = true, true, w.destroyed
		if err := w.send(item{rec: rec}); err != nil {
			return err
		}
	}
	return nil
}

// admitRewrittenControl adds a control record that compaction rewrites to the batch. Epochs and
// watermarks are written with their current values, which may have changed since compaction read
// them.
func (c *committer) admitRewrittenControl(batch *commitBatch, it *item) {
	switch it.rec.Kind {
	case segment.Epoch:
		it.rec.Entry.Size = uint64(c.epoch)
		c.log.Append(it.rec)
	case segment.Watermark:
		from, to, _ := watermarkOf(it.rec)
		for _, r := range c.watermarks.Ranges() {
			if r.To < from || r.From > to {
				continue
			}
			rec := absoluteRecord(r)
			rec.Origin = it.rec.Origin
			c.log.Append(rec)
		}
	default:
		if err := hintRow(batch.rows, it.rec); err != nil {
			panic(err) // as in admit
		}
		c.log.Append(it.rec)
	}
	batch.items = append(batch.items, *it)
}

// absoluteRecord returns a record that sets a range's watermark instead of raising it.
func absoluteRecord(r index.WatermarkRange) *segment.Record {
	rec := watermarkRecord(r.From, r.To, r.Watermark.Version)
	rec.Copy, rec.Absolute, rec.Entry.Size = true, true, r.Watermark.Drops
	return rec
}

// rewriteHint rewrites a hint that still exists. For a deleted hint it writes an Unhint record,
// if an older segment could still contain the hint.
func (w *sweep) rewriteHint(k Hint) error {
	for {
		done, err := w.tryRewriteHint(k)
		if done || err != nil {
			return err
		}
		if !w.k.sleep(hintRetryDelay) {
			return errClosed()
		}
	}
}

// hintRetryDelay is the delay before compaction retries a hint that is in use.
const hintRetryDelay = time.Millisecond

// tryRewriteHint makes one attempt for rewriteHint. It returns false if the hint is being stored,
// delivered or deleted.
func (w *sweep) tryRewriteHint(k Hint) (done bool, err error) {
	m, inUse := w.k.hints.reserve(k)
	if inUse {
		return false, nil
	}
	row, err := w.k.reader.index.Hint(k.Group, &k.ID)
	if err != nil || row == nil && w.beginsLog() {
		w.k.hints.endDeletion(k, m, err)
		return true, err
	}
	kind := segment.Hint
	if row == nil {
		kind = segment.Unhint
	}
	rec := hintRecord(kind, k)
	rec.Copy = true
	if row != nil {
		rec.Meta = senderTag(senderOf(row))
	}
	end := func(_ bool, err error) {
		if row != nil {
			w.k.hints.release(k, m)
		} else {
			w.k.hints.endDeletion(k, m, err)
		}
	}
	if err = w.send(item{rec: rec, done: end}); err != nil {
		end(false, err)
	}
	return true, err
}

// finishRemovals completes the segment removals that a crash or shutdown interrupted. These
// segments were not replayed. Any row that still points into such a segment belongs to a dropped
// record.
func (r *replayer) finishRemovals(m *segment.Manifest, fs vfs.FS) error {
	for _, s := range m.Entries() {
		if s.State != segment.Removing {
			continue
		}
		if r.from != (segment.Pos{}) { // a rebuilt index has no such rows
			if err := r.forgetSegment(s, fs); err != nil {
				return err
			}
		}
		if err := r.files.Remove(s.Number, r.closing); err != nil {
			return err
		}
		if err := m.MarkRemoved(s.Number); err != nil {
			return err
		}
	}
	return nil
}

// forgetSegment deletes, durably, the rows that point into a segment.
func (r *replayer) forgetSegment(s segment.Entry, fs vfs.FS) error {
	if err := r.flush(); err != nil { // the replayed rows must be visible to the lookups below
		return err
	}
	f, err := segment.OpenFile(fs, r.opts.segmentsDir(), s.Number)
	if errors.Is(err, iofs.ErrNotExist) {
		return nil // the rows were durably deleted before the file was removed
	}
	if err != nil {
		return damagedRemoval(err)
	}
	defer func() { _ = f.Close() }()
	var failed error // an error from forget or flush, as opposed to a read error
	err = f.Walk(segment.HeaderSize, s.Sealed, func(h *segment.Head, loc segment.Loc) error {
		if h.Kind != segment.Object {
			return nil
		}
		if failed = r.forget(&h.Record, loc); failed == nil && r.pendingRecords >= replayRecords {
			failed = r.flush()
		}
		return failed
	}, nil)
	switch {
	case failed != nil:
		return failed
	case err != nil:
		return damagedRemoval(err)
	}
	if err := r.flush(); err != nil {
		return err
	}
	return r.index.Flush()
}

// damagedRemoval turns a corrupt segment into an error that triggers an index rebuild. The
// rebuilt index has no rows that point into the segment.
func damagedRemoval(err error) error {
	if foci.KindOf(err) == foci.Corrupt {
		return index.Damaged(err)
	}
	return err
}

// forget deletes the row of a dropped record.
func (r *replayer) forget(rec *segment.Record, loc segment.Loc) error {
	o, err := r.plan.open(&rec.ID, &cachedRow{})
	if err != nil {
		return err
	}
	at, found, err := r.plan.find(o, &rec.ID, rec.Version)
	if err != nil || !found || at.Loc != loc {
		return err
	}
	if !rec.Version.Less(o.sum.ReplicaState.Base) {
		return foci.Errorf(foci.Corrupt, "the only copy of the content of object %s is in segment %d, which compaction was removing", rec.ID.Short(), loc.Segment)
	}
	if r.rows == nil {
		r.rows = r.index.NewRows()
	}
	if at.live, err = r.plan.isLive(o, &rec.ID, &at.Placed); err != nil {
		return err
	}
	r.addedTransactions = r.addedTransactions || at.live // the digest changes
	r.pendingRecords++
	return r.plan.remove(r.rows, o, &rec.Record, at, &r.meta.Totals)
}
