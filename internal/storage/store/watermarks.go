package store

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/feed"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/destroyed"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/segment"
)

// WatermarkStore reads and raises the watermarks of the backend's id ranges. A raise is a record in
// the log.
type WatermarkStore struct {
	visible   *reader.Visible
	queue     *commit.Queue
	opts      *Options
	destroyed *destroyed.List
}

// Newest returns the newest watermark of the ids in tokenRanges.
func (w *WatermarkStore) Newest(tokenRanges []ring.TokenRange) foci.Version {
	return w.visible.Watermarks().Newest(tokenRanges)
}

// Sum returns the sum of [feed.WatermarkSum] over the token ranges.
func (w *WatermarkStore) Sum(tokenRanges []ring.TokenRange) (sum uint64) {
	for _, r := range w.visible.Watermarks().Ranges() {
		for _, a := range tokenRanges {
			if part, ok := (ring.TokenRange{First: r.From, Last: r.To}).Within(a); ok {
				sum += feed.WatermarkSum(part, r.Watermark.Version)
			}
		}
	}
	return sum
}

// RaiseRanges raises the watermark to v in those parts of the token ranges that have a lower watermark. It also raises
// the watermark in the gaps between those parts. A backend has many token ranges, and raising them separately would
// cost one fsync and one watermark range for each.
func (w *WatermarkStore) RaiseRanges(tokenRanges []ring.TokenRange, v foci.Version) error {
	below := w.visible.Watermarks().Below(tokenRanges, v)
	if len(below) == 0 {
		return nil
	}
	from, to := below[0].First, below[0].Last
	for _, a := range below {
		from, to = min(from, a.First), max(to, a.Last)
	}
	return w.Raise(from, to, v)
}

// Raise raises the watermark of the id prefixes from..to, inclusive. Call it before
// destroying records in that range with versions up to v. It returns when the change is durable.
// Every call changes the watermark; see [record.Watermark.Raise].
func (w *WatermarkStore) Raise(from, to uint64, v foci.Version) error {
	return w.raise(from, to, v, segment.Pos{})
}

// raise is Raise with an origin for the watermark's record.
func (w *WatermarkStore) raise(from, to uint64, v foci.Version, origin segment.Pos) error {
	if from > to || v.Time < 0 || v.Time >= foci.MaxTime {
		return foci.Errorf(foci.Invalid, "invalid watermark %v for prefixes %x to %x", v, from, to)
	}
	// A backend without a watermark has destroyed nothing, so its list of destroyed records is complete.
	if !w.visible.HasWatermark() {
		_ = w.destroyed.MarkComplete() // If this fails, the compactor completes the list by searching the log.
	}
	rec := segment.WatermarkRecord(from, to, v)
	rec.Origin = origin
	return w.queue.Commit(commit.Item{Rec: rec})
}

// Watermark returns the watermark of the id's range.
func (b *Backend) Watermark(id foci.ID) record.Watermark { return b.reader.Visible().Watermark(id) }

// RaiseWatermark is short for [WatermarkStore.Raise].
func (b *Backend) RaiseWatermark(from, to uint64, v foci.Version) error {
	return b.watermarks.Raise(from, to, v)
}
