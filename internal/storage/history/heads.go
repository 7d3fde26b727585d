package history

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/index"
)

const (
	maxChanged  = 1 << 16 // limit of HeadTracker.changed
	maxReleased = 1 << 17 // limit of HeadTracker.released
	headStripes = 256     // number of counters in HeadTracker.writes
)

// HeadTracker connects a backend to the collector of chunks. It notes the objects whose heads may have
// expired, and makes compaction keep an expired head until the collector has released its uploads. All
// its state is in memory: after a restart, the collector finds the expired heads in the index.
type HeadTracker struct {
	opts Config

	writes      [headStripes]atomic.Uint64 // number of heads stored, by the last byte of the object's ID
	lastRemoval atomic.Int64               // newest timestamp of a removal
	freedSince  atomic.Int64               // time of the first chunk, form or file system object that was freed since the open segment was examined; 0: none
	late        atomic.Int64               // number of batches whose callers got an error, but that will still be indexed

	mu       sync.Mutex // guards the fields below
	changed  map[foci.ID]struct{}
	overflow bool // changed lacks some objects
	released map[headID]struct{}
	watch    RetentionWatch
}

func newHeadTracker(c Config) *HeadTracker {
	t := &HeadTracker{opts: c}
	t.lastRemoval.Store(c.Now()) // the previous run may have left work behind
	t.freedSince.Store(c.Now())
	return t
}

// headID identifies a head by the prefix of its object's ID and its version.
type headID struct {
	prefix  uint64
	version foci.Version
}

// MayExpire reports whether storing a record can make a head expire, now or after the retention.
// before is the object's row without the record.
func (t *HeadTracker) MayExpire(r *record.Record, before *index.Summary) bool {
	switch {
	case before.Total == 0, r.Op == record.OpChunk, r.Op == record.OpKeep:
		return false
	case r.Manifest, r.Op == record.OpErase, r.Op == record.OpEmpty:
		return true
	case !r.Op.IsBase():
		return false
	case !before.Sole || before.Entry.Manifest:
		return true
	case r.Op.IsVersioned():
		h, err := record.VersionHeaderOf(r.Meta)
		return err != nil || !h.Erased.ID.IsZero() || !h.Replaces.ID.IsZero()
	}
	// If the retention counts versions, this record may push an older head out.
	return before.Total > 1 && (t.opts.Default.Versions > 0 || t.opts.Buckets().Retentions()[r.Name.Bucket].Versions > 0)
}

// Stored notes a write that has become visible. mayExpire is the result of [HeadTracker.MayExpire], and replacesForm
// reports that the record has replaced another form of itself.
func (t *HeadTracker) Stored(s *wire.Store, mayExpire, replacesForm bool) {
	r := &s.Record
	if s.Access != wire.AccessObject && r.Op.IsTombstone() { // the bucket keeps no history
		t.NoteFreed()
	}
	switch {
	case r.Manifest:
		t.writesOf(&r.ID).Add(1)
	case r.Op == record.OpChunk && r.Size == 0, replacesForm:
		t.NoteFreed()
	case r.Op.IsTombstone() && t.lastRemoval.Load() < r.Version.Time:
		t.lastRemoval.Store(r.Version.Time)
	}
	if mayExpire {
		t.change(&r.ID)
	}
}

// NoteFreed notes that the open segment may contain newly freed space.
func (t *HeadTracker) NoteFreed() { t.freedSince.CompareAndSwap(0, t.opts.Now()) }

// FreedSince returns the time of the first [HeadTracker.NoteFreed] since the open segment was examined, or 0.
func (t *HeadTracker) FreedSince() int64 { return t.freedSince.Load() }

// SetFreedSince sets the result of [HeadTracker.FreedSince].
func (t *HeadTracker) SetFreedSince(at int64) { t.freedSince.Store(at) }

// AddLate counts a batch whose callers got an error, but that will still be indexed.
func (t *HeadTracker) AddLate() { t.late.Add(1) }

// HasLate reports whether a batch from [HeadTracker.AddLate] is still waiting for the index.
func (t *HeadTracker) HasLate() bool { return t.late.Load() > 0 }

// StoredLate notes that a batch from [HeadTracker.AddLate] has been indexed or has failed. Its records are
// unknown, because their memory was returned to the callers, so any object may have a new head.
func (t *HeadTracker) StoredLate() {
	for i := range t.writes {
		t.writes[i].Add(1)
	}
	t.mu.Lock()
	t.overflow = true
	t.mu.Unlock()
	t.late.Add(-1)
}

func (t *HeadTracker) writesOf(id *foci.ID) *atomic.Uint64 { return &t.writes[id[len(id)-1]] }

// Writes returns a counter that changes whenever a head of the object is stored.
func (t *HeadTracker) Writes(id *foci.ID) uint64 { return t.writesOf(id).Load() }

func (t *HeadTracker) change(id *foci.ID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.changed == nil {
		t.changed = map[foci.ID]struct{}{}
	}
	if t.overflow = t.overflow || len(t.changed) >= maxChanged; !t.overflow {
		t.changed[*id] = struct{}{}
	}
}

func (t *HeadTracker) isReleased(id *foci.ID, v foci.Version) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, is := t.released[headID{id.Prefix(), v}]
	return is
}

// Holds reports whether compaction must keep a record even if it has expired.
func (t *HeadTracker) Holds(id *foci.ID, e *record.Entry) bool {
	return e.Manifest && t.opts.HoldHeads != nil && t.opts.HoldHeads() && !t.isReleased(id, e.Version)
}

// HoldsDropped is like [HeadTracker.Holds] for a record of the history. It also reports a held record to the collector,
// in case the backend has forgotten that the record was released.
func (t *HeadTracker) HoldsDropped(id *foci.ID, e *record.Entry) bool {
	held := t.Holds(id, e)
	if held {
		t.change(id)
	}
	return held
}

// TakeChanged returns the objects that may have new expired heads, now or after their retention, and
// forgets them. If complete is false, the list lacks objects, which only a scan of the index finds.
func (t *HeadTracker) TakeChanged() (ids []foci.ID, complete bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	ids, complete = slices.Collect(maps.Keys(t.changed)), !t.watch.changed(t.opts.Buckets()) && !t.overflow
	t.changed, t.overflow = nil, false
	return ids, complete
}

// Release allows compaction to drop an expired head. The backend may forget the call, and then reports
// the head as expired again.
func (t *HeadTracker) Release(id foci.ID, v foci.Version) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.released == nil || len(t.released) >= maxReleased {
		t.released = map[headID]struct{}{}
	}
	t.released[headID{id.Prefix(), v}] = struct{}{}
}
