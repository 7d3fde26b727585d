// Package watchlist holds the requests of clients that wait for a change of an object. They
// cost memory, and a timer each, but no goroutine.
//
// It owns the requests until it answers them. Its lock is taken last, and nothing is called
// under it.
package watchlist

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/share"
)

// MostWaiting is how many requests wait at a node. One principal has an eighth of them, and a
// quarter is kept for members.
const MostWaiting = 16384

// Room are the requests that wait.
type Room struct {
	count atomic.Int64 // of those that wait, so that a change that none waits for costs nothing

	mu     sync.Mutex // guards the fields below
	slots  *share.Pool
	byID   map[foci.ID][]*Waiting
	closed bool
}

// Waiting is a request that waits.
type Waiting struct {
	room   *Room
	id     foci.ID
	after  foci.Version
	slot   *share.Part
	timer  *time.Timer
	answer func(newest foci.Version, err error)
}

// New makes a room for some requests.
func New(most int64) *Room { return &Room{slots: share.New(most), byID: map[foci.ID][]*Waiting{}} }

// Enter has a request wait until the object has a transaction newer than after, or for the
// given time. answer is called exactly once, then or with an error.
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
			Kind: foci.Busy, Msg: "too many requests wait here for changes of objects: " + r.slots.Why(w.slot, 1), RetryAfter: time.Second,
			Fix: "watch fewer objects at a time",
		}
	}
	r.byID[w.id] = append(r.byID[w.id], w)
	r.count.Add(1)
	w.timer = time.AfterFunc(wait, func() { w.End(w.after) })
	return nil
}

// End answers the request, unless it was answered.
func (w *Waiting) End(newest foci.Version) {
	if w.room.leave(w) {
		w.answer(newest, nil)
	}
}

// leave takes out a request, and reports whether it waited.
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

// Changed says that a transaction of an object has become visible.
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

// Waits is how many requests wait.
func (r *Room) Waits() int { return int(r.count.Load()) }

// Close answers all requests, so that a node which stops waits for none of them.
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
