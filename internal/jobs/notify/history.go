package notify

import (
	"crypto/sha256"
	"fmt"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// generation is the number of entries that a [recent] holds at least. It holds at most twice as many.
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
// a deletion after the newest write of its key that the feed reported earlier.
type history struct {
	mu        sync.Mutex
	sent      recent[struct{}]     // sent holds the IDs of delivered events.
	newest    recent[foci.Version] // newest holds the newest reported write of each key.
	versions  recent[foci.Version] // versions holds the write that added each reported version.
	deletions recent[deletion]
	// newestSince and versionsSince are times in nanoseconds. Their maps cover every later write that the feed has reported.
	newestSince, versionsSince int64
	last                       time.Time // last is the time of the latest deletion.
}

// deletion is the place of a version's deletion among the changes of its key.
type deletion struct {
	after    foci.Version // after is at least as new as every earlier write.
	reported time.Time    // reported increases with each deletion.
}

// observe notes a change. It must be called in the order of the feed.
func (h *history) observe(c *client.Change, now time.Time) {
	if c.VersionID == "" {
		return
	}
	key, version := idOf(c.Key), idOf(c.Key, string(c.VersionID))
	h.mu.Lock()
	defer h.mu.Unlock()
	newest, known := h.newest.get(key)
	if c.Kind != client.ChangeVersionDelete {
		h.versionsSince = latest(h.versionsSince, h.versions.set(version, c.Version))
		if newest.Less(c.Version) {
			h.newestSince = latest(h.newestSince, h.newest.set(key, c.Version))
		}
		return
	}
	if _, repeated := h.deletions.get(version); repeated {
		return
	}
	if !known {
		newest = foci.Version{Time: h.newestSince + 1}
	}
	if h.last = h.last.Add(time.Nanosecond); h.last.Before(now) {
		h.last = now.Round(0) // The sequencer uses the wall clock.
	}
	h.deletions.set(version, deletion{newest, h.last})
}

func latest(t int64, writes map[id]foci.Version) int64 {
	for _, v := range writes {
		t = max(t, v.Time)
	}
	return t
}

// place returns the place of a deletion. newest is the key's newest write at present, or zero. A deletion that history
// does not know, such as one from a retry record, is placed after that write.
func (h *history) place(c *client.Change, newest foci.Version, now time.Time) deletion {
	h.mu.Lock()
	defer h.mu.Unlock()
	d, ok := h.deletions.get(idOf(c.Key, string(c.VersionID)))
	if !ok {
		return deletion{newest, now}
	}
	if !newest.IsZero() && newest.Less(d.after) {
		d.after = newest
	}
	return d
}

// missed reports whether the feed has reported the deletion of a version, but not its creation. Compaction has then
// removed the version before the feed read it.
func (h *history) missed(c *client.Change) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, reported := h.versions.get(idOf(c.Key, string(c.VersionID)))
	return !reported && c.Version.Time > h.versionsSince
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
