package calltrace

import (
	"sync"
	"syscall"
	"time"

	"github.com/foci-store/foci/internal/core/mount"
)

// Paths names the inodes of a mount.
type Paths interface {
	// PathOf returns the last known path of an inode within the mount. It must not block.
	PathOf(ino uint64) string
}

// Request describes a request of the kernel.
type Request struct {
	Op    string
	PID   uint32
	Ino   uint64
	Paths Paths // Paths may be nil.
}

// Tracker holds the calls in progress. The zero value is ready for use, and a nil Tracker tracks nothing.
type Tracker struct {
	// Outage, if not nil, reports whether the cluster has stopped responding.
	Outage func() bool

	mu      sync.Mutex // guards the fields below, and all calls
	calls   []*Call
	readers []*reader // readers is replaced, never modified.
}

// Call is a request in progress. The methods of a nil Call do nothing.
type Call struct {
	tracker  *Tracker
	index    int // index is the call's position in Tracker.calls.
	request  Request
	name     string
	start    time.Time
	loggedAt time.Duration // loggedAt is the call's age at its last log line.
	waits    *waits        // waits is nil unless the call has waited.
}

// waits holds the current wait of a call, and the longest earlier one.
type waits struct {
	current, longest mount.Wait
	since            time.Time
	longestFor       time.Duration
}

func (w *waits) change(to mount.Wait) {
	now := time.Now()
	if d := now.Sub(w.since); d >= w.longestFor {
		w.longest, w.longestFor = w.current, d
	}
	w.current, w.since = to, now
}

// Begin starts to track a request. The caller must call [Call.End] once.
func (t *Tracker) Begin(r Request) *Call {
	if t == nil {
		return nil
	}
	c := &Call{tracker: t, request: r, start: time.Now()}
	t.mu.Lock()
	defer t.mu.Unlock()
	c.index, t.calls = len(t.calls), append(t.calls, c)
	return c
}

// SetName records the name that the call addresses within its directory.
func (c *Call) SetName(name string) {
	if c == nil {
		return
	}
	c.tracker.mu.Lock()
	defer c.tracker.mu.Unlock()
	c.name = name
}

// WaitsFor records why the call cannot continue.
func (c *Call) WaitsFor(w mount.Wait) {
	if c == nil {
		return
	}
	c.tracker.mu.Lock()
	defer c.tracker.mu.Unlock()
	if c.waits == nil {
		c.waits = &waits{current: w, since: time.Now()}
	} else if c.waits.current != w {
		c.waits.change(w)
	}
}

// End passes the call's result to the readers.
func (c *Call) End(errno syscall.Errno) {
	if c == nil {
		return
	}
	readers := c.tracker.remove(c)
	if len(readers) == 0 {
		return
	}
	var longest mount.Wait
	c.tracker.mu.Lock()
	if c.waits != nil {
		c.waits.change(mount.Wait{})
		longest = c.waits.longest
	}
	s := c.sample(longest)
	c.tracker.mu.Unlock()
	s.errno = errno
	for _, r := range readers {
		r.offer(&s)
	}
}

// remove stops tracking a call, and returns the current readers.
func (t *Tracker) remove(c *Call) []*reader {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := len(t.calls) - 1
	last := t.calls[n]
	t.calls[c.index], last.index = last, c.index
	t.calls[n], t.calls = nil, t.calls[:n]
	return t.readers
}
