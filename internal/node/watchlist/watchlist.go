// Package watchlist holds the requests of clients that wait for an object to change. Each request
// costs memory and a timer, but no goroutine.
//
// A [List] owns a request until it responds. List.mu is last in the lock order, and no callback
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

// MaxWaiting is the default limit of waiting requests per node. One principal may use an eighth of the
// limit, and a quarter is reserved for cluster members.
const MaxWaiting = 16384

// List is a set of waiting requests.
type List struct {
	count atomic.Int64 // number of waiting requests; lets Changed skip the lock when it is 0

	mu     sync.Mutex // guards the fields below
	slots  *share.Pool
	byID   map[foci.ID][]*Waiting
	closed bool
}

// Waiting is one request that waits for an object to change.
type Waiting struct {
	list    *List
	id      foci.ID
	after   foci.Version
	slot    *share.Part
	timer   *time.Timer
	respond func(newest foci.Version, err error)
}

// New returns a List that holds at most limit requests.
func New(limit int64) *List { return &List{slots: share.New(limit), byID: map[foci.ID][]*Waiting{}} }

// Add registers a request that waits until the object has a transaction newer than the given
// version, or until the given duration has passed. The callback is called exactly once, with the
// result or with an error.
func (l *List) Add(who share.Who, id foci.ID, after foci.Version, wait time.Duration, respond func(newest foci.Version, err error)) *Waiting {
	w := &Waiting{list: l, id: id, after: after, respond: respond}
	if err := l.add(who, w, wait); err != nil {
		respond(after, err)
	}
	return w
}

func (l *List) add(who share.Who, w *Waiting, wait time.Duration) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return foci.Errorf(foci.Closed, "this node is shutting down")
	}
	w.slot = l.slots.Join(who)
	defer l.slots.Leave(w.slot)
	if !l.slots.Take(w.slot, 1) {
		return &foci.Error{
			Kind: foci.Busy, Msg: "too many requests are waiting on this node for object changes: " + l.slots.Why(w.slot, 1), RetryAfter: time.Second,
			Fix: "watch fewer objects at a time",
		}
	}
	l.byID[w.id] = append(l.byID[w.id], w)
	l.count.Add(1)
	w.timer = time.AfterFunc(wait, func() { w.End(w.after) })
	return nil
}

// End responds to the request unless it already has a response.
func (w *Waiting) End(newest foci.Version) {
	if w.list.remove(w) {
		w.respond(newest, nil)
	}
}

// remove removes a request, and reports whether it was still waiting.
func (l *List) remove(w *Waiting) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := l.byID[w.id]
	i := slices.Index(all, w)
	if i < 0 {
		return false
	}
	if all = slices.Delete(all, i, i+1); len(all) == 0 {
		delete(l.byID, w.id)
	} else {
		l.byID[w.id] = all
	}
	l.slots.Give(w.slot, 1)
	l.count.Add(-1)
	w.timer.Stop()
	return true
}

// Changed reports that version v of an object has become visible, and wakes the requests that wait
// for it.
func (l *List) Changed(id foci.ID, v foci.Version) {
	if l.count.Load() == 0 {
		return
	}
	l.mu.Lock()
	var woken []*Waiting
	for _, w := range l.byID[id] {
		if w.after.Less(v) {
			woken = append(woken, w)
		}
	}
	l.mu.Unlock()
	for _, w := range woken {
		w.End(v)
	}
}

// Len returns the number of waiting requests.
func (l *List) Len() int { return int(l.count.Load()) }

// EndAll responds to all waiting requests as if their time had passed.
func (l *List) EndAll() {
	for _, w := range l.all() {
		w.End(w.after)
	}
}

func (l *List) all() (all []*Waiting) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, waiters := range l.byID {
		all = append(all, waiters...)
	}
	return all
}

// Close fails all waiting requests, so that they do not delay the node's shutdown.
func (l *List) Close() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	for _, w := range l.all() {
		if l.remove(w) {
			w.respond(w.after, foci.Errorf(foci.Closed, "this node is shutting down"))
		}
	}
}
