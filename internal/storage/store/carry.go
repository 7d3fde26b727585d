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

// carryControl has the control records of the segment that still count written again.
func (w *sweep) carryControl() error {
	if !w.control {
		return nil
	}
	clear(w.hints)
	err := w.walk(func(h *segment.Head, _ segment.Loc) error {
		if (h.Kind == segment.Hint || h.Kind == segment.Unhint) && w.first(h) {
			return w.carryHint(hintOf(&h.Record))
		}
		return nil
	}, dead, copied, waits, dropped)
	if err == nil && w.epoch {
		err = w.send(item{rec: &segment.Record{Kind: segment.Epoch, Copy: true}})
	}
	if err == nil && w.watermark {
		err = w.carryWatermarks()
	}
	return err
}

func hintOf(r *segment.Record) Hint { return Hint{Group: groupOf(r), ID: r.ID} }

// maxHintsSeen bounds the hints of a segment that are remembered, so that each is
// carried about once.
const maxHintsSeen = 1 << 14

// first reports whether the hint of a record was not seen before in the segment.
func (w *sweep) first(h *segment.Head) bool {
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

// carries returns how many bytes a control record takes when it is carried: else a
// segment full of them would be all garbage, and so would be its copy. Epoch and
// watermarks are carried once, however many records the segment has of them.
func (w *sweep) carries(h *segment.Head, loc segment.Loc) (bytes uint64, err error) {
	switch h.Kind {
	case segment.Epoch:
		if !w.epoch {
			w.epoch, bytes = true, loc.Space()
		}
	case segment.Watermark:
		if !w.watermark {
			w.watermark, bytes = true, uint64(len(w.k.b.watermarks.Load().Ranges()))*loc.Space()
		}
	case segment.Hint, segment.Unhint:
		if !w.first(h) {
			return 0, nil
		}
		k := hintOf(&h.Record)
		row, err := w.k.b.index.Hint(k.Group, &k.ID)
		if err == nil && (row != nil || !w.oldest()) {
			bytes = loc.Space()
		}
		return bytes, err
	}
	return bytes, nil
}

// oldest reports whether no segment before this one is replayed.
func (w *sweep) oldest() bool {
	all := w.k.manifest.Entries()
	i := slices.IndexFunc(all, func(e segment.Entry) bool { return e.State == segment.Live })
	return i >= 0 && all[i].Number == w.number
}

// carryWatermarks writes the watermarks of all ranges, with how often each was raised.
func (w *sweep) carryWatermarks() error {
	for _, r := range w.k.b.watermarks.Load().Ranges() {
		rec := watermarkRecord(r.From, r.To, r.Watermark.Version)
		rec.Copy, rec.Absolute = true, true
		if err := w.send(item{rec: rec}); err != nil {
			return err
		}
	}
	return nil
}

// carried adds a control record that compaction carries to the batch. What it says is
// as of now: it may have changed since compaction has read it.
func (c *committer) carried(batch *commitBatch, it *item) {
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

// absoluteRecord says what the watermark of a range is, whatever it was before.
func absoluteRecord(r index.WatermarkRange) *segment.Record {
	rec := watermarkRecord(r.From, r.To, r.Watermark.Version)
	rec.Copy, rec.Absolute, rec.Entry.Size = true, true, r.Watermark.Drops
	return rec
}

// carryHint writes a hint again that is still kept. Of one that is not, it writes that,
// if an older segment may have it.
func (w *sweep) carryHint(k Hint) error {
	for {
		done, err := w.tryHint(k)
		if done || err != nil {
			return err
		}
		if !w.k.sleep(hintMoves) {
			return errClosed()
		}
	}
}

// hintMoves is how long compaction waits for a hint that is being kept or dropped.
const hintMoves = time.Millisecond

// tryHint is carryHint, but for a hint that is being kept, delivered or dropped.
func (w *sweep) tryHint(k Hint) (done bool, err error) {
	b := w.k.b
	m, moving := b.hints.carry(k)
	if moving {
		return false, nil
	}
	row, err := b.index.Hint(k.Group, &k.ID)
	if err != nil || row == nil && w.oldest() {
		w.settled = true
		b.droppedHint(k, m, err)
		return true, err
	}
	kind := segment.Hint
	if row == nil {
		kind = segment.Unhint
	}
	rec := hintRecord(kind, k)
	rec.Copy = true
	if row != nil {
		rec.Meta = giverTag(giverOf(row))
	}
	end := func(_ bool, err error) {
		if row != nil {
			b.hints.carried(k, m)
		} else {
			b.droppedHint(k, m, err)
		}
	}
	if err = w.send(item{rec: rec, done: end}); err != nil {
		end(false, err)
	}
	return true, err
}

// forgetRemoving ends the removals that the end of the process has interrupted: their
// segments were not replayed, and rows that still point into one are of records that
// were dropped.
func (r *replayer) forgetRemoving(m *segment.Manifest, fs vfs.FS) error {
	for _, s := range m.Entries() {
		if s.State != segment.Removing {
			continue
		}
		if r.from != (segment.Pos{}) { // a rebuilt index has no such rows
			if err := r.forgetSegment(s, fs); err != nil {
				return err
			}
		}
		if err := r.b.files.Remove(s.Number, r.b.closing); err != nil {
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
	if err := r.flush(); err != nil { // what was replayed counts
		return err
	}
	f, err := segment.OpenFile(fs, r.b.segmentsDir(), s.Number)
	if errors.Is(err, iofs.ErrNotExist) {
		return nil // the rows were deleted, durably, before the file
	}
	if err != nil {
		return damagedRemoval(err)
	}
	defer func() { _ = f.Close() }()
	var failed error // not for want of a sound segment
	err = f.Walk(segment.HeaderSize, s.Sealed, func(h *segment.Head, loc segment.Loc) error {
		if h.Kind != segment.Object {
			return nil
		}
		if failed = r.forget(&h.Record, loc); failed == nil && r.n >= replayRecords {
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

// damagedRemoval has the index rebuilt when the segment cannot be read: then nothing
// points into it.
func damagedRemoval(err error) error {
	if foci.KindOf(err) == foci.Corrupt {
		return index.Damaged(err)
	}
	return err
}

// forget deletes the row of a dropped record.
func (r *replayer) forget(rec *segment.Record, loc segment.Loc) error {
	o, err := r.plan.open(&rec.ID, &sighting{})
	if err != nil {
		return err
	}
	at, found, err := r.plan.find(o, &rec.ID, rec.Version)
	if err != nil || !found || at.Loc != loc {
		return err
	}
	if !rec.Version.Less(o.sum.Vote.Base) {
		return foci.Errorf(foci.Corrupt, "content of %s is only in segment %d, which was being removed", rec.ID.Short(), loc.Segment)
	}
	if r.rows == nil {
		r.rows = r.index.NewRows()
	}
	r.n++
	return r.plan.remove(r.rows, o, &rec.Record, at, &r.meta.Totals)
}
