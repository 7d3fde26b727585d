package compactor

import (
	"slices"
	"time"

	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/hints"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/segment"
)

// rewriteControl rewrites the segment's control records (hints, the epoch and watermarks) at the
// end of the log, if they are still needed.
func (w *sweep) rewriteControl() error {
	if !w.hasControl {
		return nil
	}
	clear(w.hints)
	err := w.walk(func(h *segment.RecordHeader, _ segment.Loc) error {
		if (h.Kind == segment.Hint || h.Kind == segment.Unhint) && w.firstOfHint(h) {
			return w.rewriteHint(hints.Of(&h.Record))
		}
		return nil
	}, dead, copied, deferred, dropped)
	if err == nil && w.epoch {
		err = w.send(commit.Item{Rec: &segment.Record{Kind: segment.Epoch, Copy: true}})
	}
	if err == nil && w.watermark {
		err = w.rewriteWatermarks()
	}
	return err
}

// maxHintsSeen bounds the set that a sweep uses to avoid rewriting the same hint twice.
const maxHintsSeen = 1 << 14

// firstOfHint reports whether h is the first record in the segment for its hint.
func (w *sweep) firstOfHint(h *segment.RecordHeader) bool {
	k := hints.Of(&h.Record)
	if w.hints[k] {
		return false
	}
	if w.hints == nil || len(w.hints) >= maxHintsSeen {
		w.hints = map[hints.Hint]bool{}
	}
	w.hints[k] = true
	return true
}

// rewriteCost returns the bytes needed to rewrite a control record. If these bytes were not counted, a segment of
// control records would look like pure garbage. The segment that receives the copies would look the same, so compaction
// would rewrite the records endlessly. The epoch and the watermarks are counted once per segment.
func (w *sweep) rewriteCost(h *segment.RecordHeader, loc segment.Loc) (bytes uint64, err error) {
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
			w.watermark, bytes = true, uint64(len(w.k.reader.Visible().Watermarks().Ranges()))*loc.Space()
		}
	case segment.Hint, segment.Unhint:
		if !w.firstOfHint(h) {
			return 0, nil
		}
		k := hints.Of(&h.Record)
		row, err := w.k.reader.Index().Hint(k.Group, &k.ID)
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
	for _, r := range w.k.reader.Visible().Watermarks().Ranges() {
		rec := segment.WatermarkRecord(r.From, r.To, r.Watermark.Version)
		rec.Copy, rec.Absolute, rec.Origin = true, true, w.destroyed
		if err := w.send(commit.Item{Rec: rec}); err != nil {
			return err
		}
	}
	return nil
}

// rewriteHint rewrites a hint that still exists. For a deleted hint it writes an Unhint record,
// if an older segment could still contain the hint.
func (w *sweep) rewriteHint(k hints.Hint) error {
	send := func(rec *segment.Record, done func(bool, error)) error {
		return w.send(commit.Item{Rec: rec, Done: done})
	}
	for {
		done, err := w.k.hints.TryRewrite(k, w.beginsLog, send)
		if done || err != nil {
			return err
		}
		if !pace.Sleep(hintRetryDelay, w.k.closing) {
			return reader.Closed()
		}
	}
}

// hintRetryDelay is the delay before compaction retries a hint that is in use.
const hintRetryDelay = time.Millisecond
