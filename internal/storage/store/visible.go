package store

import (
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
)

// visibleState describes the data that readers can see: the log up to the newest batch that has been
// applied to the index. Any goroutine may read the fields.
type visibleState struct {
	batch      atomic.Uint64 // number of the newest batch in the index
	segment    atomic.Uint64 // all records in segments with lower numbers are in the index
	offset     atomic.Uint64 // offset in that segment up to which the records are in the index
	totals     sharedTotals
	live       sharedLive
	watermarks atomic.Pointer[index.Watermarks]
	epoch      atomic.Uint64

	// removals describes what compaction has removed from the log.
	removals atomic.Pointer[removals]

	segmentCount atomic.Uint64 // number of segments in the manifest
}

func (v *visibleState) currentEpoch() foci.Epoch { return foci.Epoch(v.epoch.Load()) }

func (v *visibleState) watermark(id foci.ID) record.Watermark {
	return v.watermarks.Load().Of(id.Prefix())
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
