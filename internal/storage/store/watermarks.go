package store

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
)

// WatermarkStore reads and raises the watermarks of the backend's id ranges. A raise is a record in
// the log.
type WatermarkStore struct {
	visible *visibleState
	queue   *queue
	health  *health
}

// Newest returns the newest watermark of the ids in tokenRanges.
func (w *WatermarkStore) Newest(tokenRanges []ring.TokenRange) foci.Version {
	return w.visible.watermarks.Load().Newest(tokenRanges)
}

// RaiseRanges raises the watermark to v in those parts of the token ranges that have a lower
// watermark. It also raises the gaps between those parts: a backend has many ranges, and raising
// each separately would cost an fsync and a watermark range.
func (w *WatermarkStore) RaiseRanges(tokenRanges []ring.TokenRange, v foci.Version) error {
	below := w.visible.watermarks.Load().Below(tokenRanges, v)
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
	if from > to || v.Time < 0 || v.Time >= foci.MaxTime {
		return foci.Errorf(foci.Invalid, "invalid watermark %v for prefixes %x to %x", v, from, to)
	}
	return commitControl(w.queue, w.health, item{rec: watermarkRecord(from, to, v)})
}

// Watermark returns the watermark of the id's range.
func (b *Backend) Watermark(id foci.ID) record.Watermark { return b.visible.watermark(id) }

// RaiseWatermark is short for [WatermarkStore.Raise].
func (b *Backend) RaiseWatermark(from, to uint64, v foci.Version) error {
	return b.watermarks.Raise(from, to, v)
}
