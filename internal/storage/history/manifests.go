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
	maxChanged      = 1 << 16 // limit of ManifestTracker.changed
	maxReleased     = 1 << 17 // limit of ManifestTracker.released
	manifestStripes = 256     // number of counters in ManifestTracker.writes
)

// ManifestTracker connects a backend to the collector of chunks. It notes the objects whose manifest records may have
// expired, and makes compaction keep an expired manifest record until the collector has released its uploads. All
// its state is in memory: after a restart, the collector finds the expired manifest records in the index.
type ManifestTracker struct {
	opts Config

	writes      [manifestStripes]atomic.Uint64 // number of manifest records stored, by the last byte of the object's ID
	lastRemoval atomic.Int64                   // newest timestamp of a removal
	freedSince  atomic.Int64                   // time of the first chunk, form or file system object that was freed since the open segment was examined; 0: none
	late        atomic.Int64                   // number of batches whose callers got an error, but that will still be indexed

	mu       sync.Mutex // guards the fields below
	changed  map[foci.ID]struct{}
	overflow bool // changed lacks some objects
	released map[manifestID]struct{}
	watch    HistoryLimitWatch
}

func newManifestTracker(c Config) *ManifestTracker {
	t := &ManifestTracker{opts: c}
	t.lastRemoval.Store(c.Now()) // the previous run may have left work behind
	t.freedSince.Store(c.Now())
	return t
}

// manifestID identifies a manifest record by the prefix of its object's ID and its version.
type manifestID struct {
	prefix  uint64
	version foci.Version
}

// MayExpire reports whether storing a record can make a manifest record expire, now or when it reaches the history age.
// The before argument is the object's row without the record.
func (t *ManifestTracker) MayExpire(r *record.Record, before *index.Summary) bool {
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
	// If the history limit counts versions, this record may push an older manifest record out.
	return before.Total > 1 && (t.opts.Default.Versions > 0 || t.opts.Buckets().HistoryLimits()[r.Name.Bucket].Versions > 0)
}

// Stored notes a write that has become visible. The mayExpire argument is the result of [ManifestTracker.MayExpire],
// and the replacesForm argument reports that the record has replaced another form of itself.
func (t *ManifestTracker) Stored(s *wire.Store, mayExpire, replacesForm bool) {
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
func (t *ManifestTracker) NoteFreed() { t.freedSince.CompareAndSwap(0, t.opts.Now()) }

// FreedSince returns the time of the first [ManifestTracker.NoteFreed] since the open segment was examined, or 0.
func (t *ManifestTracker) FreedSince() int64 { return t.freedSince.Load() }

// SetFreedSince sets the result of [ManifestTracker.FreedSince].
func (t *ManifestTracker) SetFreedSince(at int64) { t.freedSince.Store(at) }

// AddLate counts a batch whose callers got an error, but that will still be indexed.
func (t *ManifestTracker) AddLate() { t.late.Add(1) }

// HasLate reports whether a batch from [ManifestTracker.AddLate] is still waiting for the index.
func (t *ManifestTracker) HasLate() bool { return t.late.Load() > 0 }

// StoredLate notes that a batch from [ManifestTracker.AddLate] has been indexed or has failed. The batch's records are
// unknown, because their memory was returned to the callers. The tracker must therefore assume that any object may have
// a new manifest record.
func (t *ManifestTracker) StoredLate() {
	for i := range t.writes {
		t.writes[i].Add(1)
	}
	t.mu.Lock()
	t.overflow = true
	t.mu.Unlock()
	t.late.Add(-1)
}

func (t *ManifestTracker) writesOf(id *foci.ID) *atomic.Uint64 { return &t.writes[id[len(id)-1]] }

// Writes returns a counter that changes whenever a manifest record of the object is stored.
func (t *ManifestTracker) Writes(id *foci.ID) uint64 { return t.writesOf(id).Load() }

func (t *ManifestTracker) change(id *foci.ID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.changed == nil {
		t.changed = map[foci.ID]struct{}{}
	}
	t.overflow = t.overflow || len(t.changed) >= maxChanged
	if !t.overflow {
		t.changed[*id] = struct{}{}
	}
}

func (t *ManifestTracker) isReleased(id *foci.ID, v foci.Version) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, is := t.released[manifestID{id.Prefix(), v}]
	return is
}

// Holds reports whether compaction must keep a record even if it has expired.
func (t *ManifestTracker) Holds(id *foci.ID, e *record.Entry) bool {
	return e.Manifest && t.opts.HoldManifests != nil && t.opts.HoldManifests() && !t.isReleased(id, e.Version)
}

// HoldsDropped is like [ManifestTracker.Holds] for a record of the history. It also reports a held record to the collector,
// in case the backend has forgotten that the record was released.
func (t *ManifestTracker) HoldsDropped(id *foci.ID, e *record.Entry) bool {
	held := t.Holds(id, e)
	if held {
		t.change(id)
	}
	return held
}

// TakeChanged returns and clears the list of changed objects. Such an object may have a manifest record that has newly
// expired, or that expires when it reaches the history age. If the complete result is false, some objects are missing
// from the list, and only a scan of the index finds them.
func (t *ManifestTracker) TakeChanged() (ids []foci.ID, complete bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	ids, complete = slices.Collect(maps.Keys(t.changed)), !t.watch.changed(t.opts.Buckets()) && !t.overflow
	t.changed, t.overflow = nil, false
	return ids, complete
}

// Release allows compaction to drop an expired manifest record. The backend may forget the call, and then reports
// the manifest record as expired again.
func (t *ManifestTracker) Release(id foci.ID, v foci.Version) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.released == nil || len(t.released) >= maxReleased {
		t.released = map[manifestID]struct{}{}
	}
	t.released[manifestID{id.Prefix(), v}] = struct{}{}
}
