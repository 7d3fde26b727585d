package reader

import (
	"maps"
	"sync"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Visible describes the data that readers can see: the log up to the newest batch that has been
// applied to the index. It is safe for concurrent use.
type Visible struct {
	batch      atomic.Uint64 // number of the newest batch in the index
	segment    atomic.Uint64 // all records in segments with lower numbers are in the index
	offset     atomic.Uint64 // offset in that segment up to which the records are in the index
	totals     sharedTotals
	live       sharedLive
	watermarks atomic.Pointer[index.Watermarks]
	epoch      atomic.Uint64
	forgotten  atomic.Pointer[index.Forgotten]

	// removals describes the records that compaction has removed from the log.
	removals atomic.Pointer[removals]

	segmentCount atomic.Uint64 // number of segments in the manifest
}

// Install sets the state that a replay has produced. It takes over m, live and forgotten.
func (v *Visible) Install(m *index.Meta, live map[uint64]index.Live, forgotten *index.Forgotten, segments int) {
	v.SetSegmentCount(segments)
	v.totals.store(m.Totals)
	v.live.store(live)
	v.segment.Store(m.Cursor.Segment)
	v.offset.Store(uint64(m.Cursor.Offset))
	v.removals.Store(&removals{intact: m.Cursor})
	v.watermarks.Store(&m.Watermarks)
	v.forgotten.Store(forgotten)
	v.epoch.Store(uint64(m.Epoch))
}

// Batch returns the number of the newest batch in the index.
func (v *Visible) Batch() uint64 { return v.batch.Load() }

// SetBatch records that the index has the batch with the given number.
func (v *Visible) SetBatch(number uint64) { v.batch.Store(number) }

// Advance publishes the totals after a batch, the live counts that the batch has changed, and the batch's end.
func (v *Visible) Advance(t index.Totals, live []index.SegmentLive, end segment.Pos) {
	v.totals.store(t)
	v.live.change(live)
	v.segment.Store(end.Segment)
	v.offset.Store(uint64(end.Offset))
}

// SetCutoffs publishes the watermarks and the epoch after a batch.
func (v *Visible) SetCutoffs(w index.Watermarks, e foci.Epoch) {
	v.watermarks.Store(&w)
	v.epoch.Store(uint64(e))
}

// Totals returns the numbers of records, objects and bytes in the index.
func (v *Visible) Totals() index.Totals { return v.totals.load() }

// Live returns a copy of the live counts by segment.
func (v *Visible) Live() map[uint64]index.Live { return v.live.clone() }

// Segment returns the newest segment that the index has reached. The index has all records of earlier segments.
func (v *Visible) Segment() uint64 { return v.segment.Load() }

// Offset returns the offset in [Visible.Segment] up to which the index has the records.
func (v *Visible) Offset() uint64 { return v.offset.Load() }

// SegmentCount returns the number of segments in the manifest.
func (v *Visible) SegmentCount() int { return int(v.segmentCount.Load()) }

// SetSegmentCount records the number of segments after a change of the manifest.
func (v *Visible) SetSegmentCount(n int) { v.segmentCount.Store(uint64(n)) }

// Epoch returns the highest layout epoch in the log.
func (v *Visible) Epoch() foci.Epoch { return foci.Epoch(v.epoch.Load()) }

// Watermarks returns the watermarks of all ranges. The caller must not modify them.
func (v *Visible) Watermarks() index.Watermarks { return *v.watermarks.Load() }

// Watermark returns the watermark of the id's range.
func (v *Visible) Watermark(id foci.ID) record.Watermark { return v.Watermarks().Of(id.Prefix()) }

// HasWatermark reports whether any range has a watermark. A backend without one has never destroyed a record.
func (v *Visible) HasWatermark() bool { return len(v.Watermarks().Ranges()) > 0 }

// Forgotten describes the records whose rows were deleted on purpose. The caller must not modify the result.
func (v *Visible) Forgotten() *index.Forgotten { return v.forgotten.Load() }

// ChangeForgotten replaces the result of [Visible.Forgotten], and returns the new value. It may call change
// more than once.
func (v *Visible) ChangeForgotten(change func(*index.Forgotten) index.Forgotten) *index.Forgotten {
	for {
		before := v.forgotten.Load()
		after := change(before)
		if v.forgotten.CompareAndSwap(before, &after) {
			return &after
		}
	}
}

// Intact returns a log position and the number of removals so far. Compaction has removed nothing at or after that
// position.
func (v *Visible) Intact() (from segment.Pos, count uint64) {
	r := v.removals.Load()
	return r.intact, r.count
}

// NoteRemoval must be called before records up to the given end leave the log, and after their copies are visible.
func (v *Visible) NoteRemoval(end segment.Pos) {
	intact, count := v.Intact()
	v.removals.Store(&removals{intact: segment.Later(intact, end), count: count + 1})
}

// removals describes the parts of the log that compaction has removed. Each removal creates a new value.
type removals struct {
	// intact is a log position. Nothing at or after that position has been removed. Its initial value is the end of the
	// log.
	intact segment.Pos
	count  uint64
}

// sharedTotals are written by one goroutine and read by any.
type sharedTotals struct{ records, objects, bytes atomic.Uint64 }

func (s *sharedTotals) load() index.Totals {
	return index.Totals{Records: s.records.Load(), Objects: s.objects.Load(), Bytes: s.bytes.Load()}
}

func (s *sharedTotals) store(t index.Totals) {
	s.records.Store(t.Records)
	s.objects.Store(t.Objects)
	s.bytes.Store(t.Bytes)
}

// sharedLive holds the per-segment live counts that match the index, for concurrent readers.
type sharedLive struct {
	mu        sync.Mutex // guards bySegment
	bySegment map[uint64]index.Live
}

func (s *sharedLive) store(by map[uint64]index.Live) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bySegment = by
}

// change makes the changes of a batch visible.
func (s *sharedLive) change(all []index.SegmentLive) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range all {
		if all[i].Live == (index.Live{}) {
			delete(s.bySegment, all[i].Segment)
		} else {
			s.bySegment[all[i].Segment] = all[i].Live
		}
	}
}

func (s *sharedLive) clone() map[uint64]index.Live {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.bySegment)
}
