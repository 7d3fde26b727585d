package jobwindow

import (
	"container/heap"
	"slices"
	"time"
)

// releaseInterval is the shortest time between two retries of all deferred keys.
const releaseInterval = time.Minute

// releaseDeferred retries all deferred keys at once. The caller has delivered one of them, so their common cause has
// probably ended.
func (w *Window[C]) releaseDeferred(now time.Time) {
	if now.Before(w.nextRelease) {
		return
	}
	w.nextRelease = now.Add(releaseInterval)
	for _, e := range w.delayed {
		if e.deferred {
			e.due = earlier(e.due, now)
		}
	}
	heap.Init(&w.delayed)
}

// leaveToComparison handles a mirror's deferred entry that does not fit into the retry records. It drops the entry and
// schedules a comparison instead, and reports whether it did so. Such entries would otherwise fill the window and stop
// the feed.
//
// An entry with a full check is never dropped in this way. Such entries pause the running comparison, which would
// otherwise find the same keys again and again.
func (w *Window[C]) leaveToComparison(e *entry[C], now time.Time) bool {
	if !w.isMirror() || e.recorded > 0 || e.changed || slices.ContainsFunc(e.items, func(it item[C]) bool { return it.full }) {
		return false
	}
	seq, since := e.items[0].seq, e.items[0].since
	for _, it := range e.items {
		seq, since = min(seq, it.seq), earlier(since, it.since)
	}
	w.drop(e, 0, len(e.items))
	delete(w.entries, e.key)
	w.failing--
	w.Lost(since, "too many keys had to wait for the destination", now)
	// Discard the candidates after the dropped items. Their positions do not include the new comparison, so saving such
	// a position would lose the dropped items.
	w.candidates = slices.DeleteFunc(w.candidates, func(m candidate) bool { return m.seq >= seq })
	w.addCandidate()
	return true
}
