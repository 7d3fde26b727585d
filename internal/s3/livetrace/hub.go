// Package livetrace buffers the requests of one S3 gateway for the administrators who watch them with foci requests.
//
// A watch is a filter and a bounded queue of lines. The gateway appends each finished request to the queues, and never
// waits for a watcher. The watcher polls with a cursor, which acknowledges the lines received so far, so a lost
// response loses no line. A full queue drops its oldest lines, and a watch that is not polled expires.
//
// The package has one timer for each watch, and no other goroutines. No other lock is taken while the mutex of [Hub] is
// held.
package livetrace

import (
	"crypto/rand"
	"encoding/json"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
)

// Limits of a gateway. The sizes are sums of [Line.size].
const (
	maxWatches = 16
	maxQueue   = 1 << 20
	maxBatch   = 128 << 10 // maxBatch bounds a response, and the time for which a poll holds the mutex.
	expiry     = 30 * time.Second
)

// Line describes one finished request. It holds no secret, but its strings can contain any characters.
type Line struct {
	Time    time.Time `json:"time"`    // Time is when the request began.
	Gateway string    `json:"gateway"` // Gateway is set by the watcher.
	Request string    `json:"request_id"`
	User    string    `json:"user,omitempty"` // User is empty if the client is anonymous or unknown.
	// Unverified reports that the request claims to be from User, but has not proven it.
	Unverified bool          `json:"unverified,omitempty"`
	Address    string        `json:"address,omitempty"`
	Operation  string        `json:"operation"`
	Bucket     string        `json:"bucket,omitempty"`
	Key        string        `json:"key,omitempty"`
	Status     int           `json:"status"`
	Duration   time.Duration `json:"duration_ns"`
	Code       string        `json:"code,omitempty"` // Code is the S3 error code, or empty after a success.
	Reason     string        `json:"reason,omitempty"`
}

// size estimates the memory of a queued line, in bytes.
func (l *Line) size() int {
	const fixed = 320 // The struct and its short texts.
	return fixed + len(l.User) + len(l.Bucket) + len(l.Key) + len(l.Reason)
}

// Filter selects the lines that meet all its conditions. The zero value selects every line.
type Filter struct {
	Bucket string        `json:"bucket,omitempty"`
	User   string        `json:"user,omitempty"`
	Errors bool          `json:"errors,omitempty"`
	Slow   time.Duration `json:"slow,omitempty"` // Slow selects only the requests that took at least this long.
}

func (f *Filter) selects(l *Line) bool {
	return (f.Bucket == "" || f.Bucket == l.Bucket) && (f.User == "" || f.User == l.User) &&
		(!f.Errors || l.Code != "") && l.Duration >= f.Slow
}

// Cursor is a position in a watch. The zero value starts a watch.
type Cursor struct {
	Watch string `json:"watch,omitempty"`
	Next  uint64 `json:"next,omitempty"` // Next is the number of lines that were received or reported as dropped.
}

// Poll is a watcher's request. If the gateway does not have the cursor's watch, it starts a new watch with the filter.
type Poll struct {
	Cursor
	Filter
	Stop bool `json:"stop,omitempty"` // Stop ends the watch.
}

// Batch is the response to a [Poll].
type Batch struct {
	Cursor         // Cursor must be sent in the next poll.
	Dropped uint64 `json:"dropped,omitempty"` // Dropped counts the lines that were lost before Lines.
	Lines   []Line `json:"lines,omitempty"`
	More    bool   `json:"more,omitempty"` // More reports that further lines are waiting.
}

// Hub holds the watches of a gateway. The zero value is ready for use.
type Hub struct {
	watched atomic.Bool // watched reports whether there is at least one watch.

	mu      sync.Mutex
	watches map[string]*watch // guarded by mu
}

// watch is guarded by the mutex of its Hub.
type watch struct {
	filter Filter
	timer  *time.Timer
	queue  []*Line // The watches share the lines, which never change.
	first  uint64  // first is the number of lines that have left the queue.
	size   int
}

func (w *watch) removeOldest() {
	w.size -= w.queue[0].size()
	w.queue[0] = nil
	w.queue = w.queue[1:]
	w.first++
}

// Watched reports whether there is a watch. It costs one atomic load.
func (h *Hub) Watched() bool { return h.watched.Load() }

// Add appends a line to the watches that select it. The caller must not change the line afterwards.
func (h *Hub) Add(l *Line) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, w := range h.watches {
		if !w.filter.selects(l) {
			continue
		}
		w.queue = append(w.queue, l)
		w.size += l.size()
		for w.size > maxQueue {
			w.removeOldest()
		}
	}
}

// Serve is like [Hub.Poll] for a poll in JSON. It fails with Invalid if it cannot decode the poll.
func (h *Hub) Serve(text string) (any, error) {
	var p Poll
	if err := json.Unmarshal([]byte(text), &p); err != nil {
		return nil, foci.Errorf(foci.Invalid, "cannot decode the poll for S3 requests: %w", err)
	}
	return h.Poll(p)
}

// Poll returns the lines after the cursor without waiting. It fails with TooLarge if there are too many watches.
func (h *Hub) Poll(p Poll) (Batch, error) {
	if p.Stop {
		h.end(p.Watch)
		return Batch{}, nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	w := h.watches[p.Watch]
	if w == nil {
		return h.start(p.Filter)
	}
	w.timer.Reset(expiry)
	for len(w.queue) > 0 && w.first < p.Next {
		w.removeOldest()
	}
	count := 0
	for size := 0; count < len(w.queue) && size < maxBatch; count++ {
		size += w.queue[count].size()
	}
	b := Batch{Cursor: Cursor{p.Watch, w.first + uint64(count)}, Dropped: w.first - min(p.Next, w.first), More: count < len(w.queue)}
	b.Lines = slices.Grow(b.Lines, count)
	for _, l := range w.queue[:count] {
		b.Lines = append(b.Lines, *l)
	}
	return b, nil
}

// start adds a watch. The caller holds the mutex.
func (h *Hub) start(f Filter) (Batch, error) {
	if len(h.watches) >= maxWatches {
		return Batch{}, foci.Errorf(foci.TooLarge, "the gateway already has %d watchers, which is the limit: stop another foci requests", maxWatches)
	}
	if h.watches == nil {
		h.watches = map[string]*watch{}
	}
	id := rand.Text() // A cursor from before a restart must not match a new watch.
	h.watches[id] = &watch{filter: f, timer: time.AfterFunc(expiry, func() { h.end(id) })}
	h.watched.Store(true)
	return Batch{Cursor: Cursor{Watch: id}}, nil
}

func (h *Hub) end(id string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if w := h.watches[id]; w != nil {
		w.timer.Stop()
		delete(h.watches, id)
		h.watched.Store(len(h.watches) > 0)
	}
}
