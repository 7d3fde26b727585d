// Package watchlist holds the requests of clients that wait for an object to change. Each request
// costs memory and a timer, but no goroutine.
//
// A [Room] owns a request until it responds. Room.mu is last in the lock order, and no callback
// runs while it is held.
package watchlist

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/share"
)

// MostWaiting is the limit of waiting requests per node. One principal may use an eighth of the
// limit, and a quarter is reserved for cluster members.
const MostWaiting = 16384

// Room is a set of waiting requests.
type Room struct {
	count atomic.Int64 // number of waiting requests; lets Changed skip the lock when it is 0

	mu     sync.Mutex // guards the fields below
	slots  *share.Pool
	byID   map[foci.ID][]*Waiting
	closed bool
}

// Waiting is one request that waits for an object to change.
type Waiting struct {
	room   *Room
	id     foci.ID
	after  foci.Version
	slot   *share.Part
	timer  *time.Timer
	answer func(newest foci.Version, err error)
}

// New returns a Room that holds at most the given number of requests.
func New(most int64) *Room { return &Room{slots: share.New(most), byID: map[foci.ID][]*Waiting{}} }

// Enter registers a request that waits until the object has a transaction newer than the given
// version, or until the given duration has passed. The callback is called exactly once, with the
// result or with an error.
func (r *Room) Enter(who share.Who, id foci.ID, after foci.Version, wait time.Duration, answer func(newest foci.Version, err error)) *Waiting {
	w := &Waiting{room: r, id: id, after: after, answer: answer}
	if err := r.enter(who, w, wait); err != nil {
		answer(after, err)
	}
	return w
}

func (r *Room) enter(who share.Who, w *Waiting, wait time.Duration) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return foci.Errorf(foci.Closed, "this node is shutting down")
	}
	w.slot = r.slots.Join(who)
	defer r.slots.Leave(w.slot)
	if !r.slots.Take(w.slot, 1) {
		return &foci.Error{
			Kind: foci.Busy, Msg: "too many requests are waiting on this node for object changes: " + r.slots.Why(w.slot, 1), RetryAfter: time.Second,
			Fix: "watch fewer objects at a time",
		}
	}
	r.byID[w.id] = append(r.byID[w.id], w)
	r.count.Add(1)
	w.timer = time.AfterFunc(wait, func() { w.End(w.after) })
	return nil
}

// End responds to the request unless it already has a response.
func (w *Waiting) End(newest foci.Version) {
	if w.room.leave(w) {
		w.answer(newest, nil)
	}
}

// leave removes a request, and reports whether it was still waiting.
func (r *Room) leave(w *Waiting) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := r.byID[w.id]
	i := slices.Index(all, w)
	if i < 0 {
		return false
	}
	if all = slices.Delete(all, i, i+1); len(all) == 0 {
		delete(r.byID, w.id)
	} else {
		r.byID[w.id] = all
	}
	r.slots.Give(w.slot, 1)
	r.count.Add(-1)
	w.timer.Stop()
	return true
}

// Changed reports that version v of an object has become visible, and wakes the requests that wait
// for it.
func (r *Room) Changed(id foci.ID, v foci.Version) {
	if r.count.Load() == 0 {
		return
	}
	r.mu.Lock()
	var told []*Waiting
	for _, w := range r.byID[id] {
		if w.after.Less(v) {
			told = append(told, w)
		}
	}
	r.mu.Unlock()
	for _, w := range told {
		w.End(v)
	}
}

// Waits returns the number of waiting requests.
func (r *Room) Waits() int { return int(r.count.Load()) }

// Close fails all waiting requests, so that they do not delay the node's shutdown.
func (r *Room) Close() {
	r.mu.Lock()
	r.closed = true
	var all []*Waiting
	for _, of := range r.byID {
		all = append(all, of...)
	}
	r.mu.Unlock()
	for _, w := range all {
		if r.leave(w) {
			w.answer(w.after, foci.Errorf(foci.Closed, "this node is shutting down"))
		}
	}
}
