package reader

import (
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/index"
)

// CachedRow is a cached object row that reflects all batches up to at least its batch number. It
// saves the committer an index lookup.
type CachedRow struct {
	Known bool
	Batch uint64
	Row   index.Summary
}

// Summary returns the row, or nil if the row is not known.
func (s *CachedRow) Summary() *index.Summary {
	if !s.Known {
		return nil
	}
	return &s.Row
}

// RecentRow returns an object's row for a write. It uses a cached row if that row is at most the given number of
// batches behind the index.
func (rd *Reader) RecentRow(id *foci.ID, batches uint64) (CachedRow, error) {
	visible := rd.visible.batch.Load()
	if seen, ok := rd.rowCache.get(id, visible-min(visible, batches)); ok {
		return seen, nil
	}
	return rd.LookupRow(id, true)
}

// rowCache caches the rows that queries have just read. A put requests the replica state right
// before it writes, so the write can reuse that lookup. A cached row is usable only while the plan
// still holds every later batch, so the caller of get passes the oldest acceptable batch number.
type rowCache struct{ slots [1024]rowCacheSlot }

type rowCacheSlot struct {
	mu sync.Mutex // guards the fields below
	id foci.ID
	s  CachedRow
}

func (t *rowCache) slot(id *foci.ID) *rowCacheSlot {
	return &t.slots[id.Prefix()%uint64(len(t.slots))]
}

// put caches a row, replacing the previous content of its slot.
func (t *rowCache) put(id *foci.ID, s CachedRow) {
	k := t.slot(id)
	k.mu.Lock()
	k.id, k.s = *id, s
	k.mu.Unlock()
}

// get returns the object's cached row if the row reflects at least the batch with number minBatch.
func (t *rowCache) get(id *foci.ID, minBatch uint64) (s CachedRow, ok bool) {
	k := t.slot(id)
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.s, k.s.Known && k.id == *id && k.s.Batch >= minBatch
}
