package notify

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/remote/job"
)

// generation is the number of newest entries that a [recent] always keeps. The map holds at most twice that number.
const generation = 16 << 10

// recent is a map that forgets its oldest entries. The zero value is empty.
type recent[V any] struct{ newer, older map[id]V }

func (r *recent[V]) get(i id) (v V, ok bool) {
	if v, ok = r.newer[i]; !ok {
		v, ok = r.older[i]
	}
	return v, ok
}

// set stores an entry, and returns the entries that were forgotten to make room.
func (r *recent[V]) set(i id, v V) (forgotten map[id]V) {
	if r.newer == nil || len(r.newer) == generation {
		r.newer, r.older, forgotten = map[id]V{}, r.newer, r.older
	}
	r.newer[i] = v
	return forgotten
}

func idOf(parts ...string) id {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", parts))
	return id(sum[:])
}

// history remembers what the feed has reported and what the worker has sent. It is safe for concurrent use.
//
// The deletion of a version has no timestamp. Each log holds the changes of a key in the order in which they happened, and the
// feed keeps that order unless a replica has missed a change or has compacted unread records. history therefore places
// a deletion after the newest write of its key that the feed reported earlier. If this run has seen no such write, the
// deletion precedes the first write that the feed reports later.
//
// Compaction can also remove a deleted version before the feed has read it. history notices that the feed has reported
// only the deletion.
type history struct {
	mu        sync.Mutex
	sent      recent[struct{}]     // sent holds the IDs of delivered events.
	keys      recent[writes]       // keys holds the reported writes of each key.
	versions  recent[foci.Version] // versions holds a write of each reported version.
	deletions recent[deletion]
	last      time.Time // last is the time of the latest deletion.

	// The remaining fields are times in nanoseconds.

	// keysSince is an estimate of the newest reported write that the keys field does not hold.
	keysSince int64
	// versionsSince is a cutoff time: every older version has been reported by the feed, or was written before the rule
	// existed. recordsSince is the same cutoff for the deletions in the retry records of an earlier run.
	versionsSince, recordsSince int64
	// read is the latest time that versionsSince may reach. It follows the job's saved position.
	read int64
}

// writes describes the reported writes of a key.
type writes struct{ first, newest foci.Version }

// deletion is the place of a version's deletion among the changes of its key.
type deletion struct {
	after     foci.Version // after is at least as new as every earlier write.
	estimated bool         // estimated reports that the feed had reported no write of the key.
	reported  time.Time    // reported increases with each deletion.
	since     int64        // since is history.versionsSince when the feed reported the deletion.
}

// commitMargin is the longest usual time from a version's ID to its acknowledgement, including clock skew. A larger margin
// would cause more needless gap events after a takeover.
const commitMargin = 5 * time.Second

// resume sets the times for a run that continues from a saved state.
func (h *history) resume(start time.Time, s *job.State) {
	h.keysSince = later(start, s.CursorTime).UnixNano()
	h.versionsSince = later(start, s.CursorTime.Add(-commitMargin)).UnixNano()
	h.recordsSince = later(start, s.Through.Add(-commitMargin)).UnixNano()
}

// advance notes the time of the job's saved cursor.
func (h *history) advance(cursor time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.read = later(time.Unix(0, 0), cursor.Add(-commitMargin)).UnixNano()
}

// observe notes a change. It must be called in the order of the feed. For a deletion, it sets the change's Version just
// above the write that the deletion follows. The deletion thus keeps its place in the order even if it is saved in a
// retry record.
func (h *history) observe(c *client.Change, now time.Time) {
	if c.VersionID == "" && c.Kind != client.ChangeRemove {
		return
	}
	h.noteVersion(c)
	key, version := idOf(c.Key), idOf(c.Key, string(c.VersionID))
	h.mu.Lock()
	defer h.mu.Unlock()
	w, known := h.keys.get(key)
	if c.Kind != client.ChangeVersionDelete {
		for _, old := range h.keys.set(key, writes{cmp.Or(w.first, c.Version), foci.Later(w.newest, c.Version)}) {
			h.keysSince = max(h.keysSince, old.newest.Time)
		}
		return
	}
	d, repeated := h.deletions.get(version)
	if !repeated {
		if h.last = h.last.Add(time.Nanosecond); h.last.Before(now) {
			h.last = now.Round(0) // The sequencer uses the wall clock.
		}
		d = deletion{after: cmp.Or(w.newest, foci.Version{Time: h.keysSince + 1}), estimated: !known, reported: h.last, since: h.versionsSince}
		h.deletions.set(version, d)
	}
	c.Version = foci.Later(c.Version, d.after.Next())
}

// noteVersion records that the feed has reported the version that a change has stored.
func (h *history) noteVersion(c *client.Change) {
	if c.VersionID == "" || c.Kind == client.ChangeVersionDelete {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, old := range h.versions.set(idOf(c.Key, string(c.VersionID)), c.Version) {
		h.versionsSince = max(h.versionsSince, min(old.Time, h.read))
	}
}

// place returns the place of the deletion of a version, and reports whether the feed may have missed the version's
// creation. The newest argument is the key's newest write at present, or zero.
func (h *history) place(c *client.Change, version, newest foci.Version, now time.Time) (d deletion, missed bool) {
	i := idOf(c.Key, string(c.VersionID))
	h.mu.Lock()
	defer h.mu.Unlock()
	d, known := h.deletions.get(i)
	if !known {
		d = deletion{after: previous(c.Version), reported: now, since: h.recordsSince}
	}
	if w, written := h.keys.get(idOf(c.Key)); d.estimated && written && version.Less(w.first) {
		d.after = previous(w.first)
	}
	if !newest.IsZero() && newest.Less(d.after) {
		d.after = newest
	}
	d.after = foci.Later(d.after, version)
	_, reported := h.versions.get(i)
	return d, !reported && version.Time > d.since
}

// previous is the inverse of [foci.Version.Next].
func previous(v foci.Version) foci.Version {
	if v.Nonce == 0 {
		v.Time--
	}
	v.Nonce--
	return v
}

func (h *history) wasSent(i id) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, ok := h.sent.get(i)
	return ok
}

func (h *history) noteSent(i id) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.sent.set(i, struct{}{})
}
