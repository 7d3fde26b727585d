package calltrace

import (
	"cmp"
	"context"
	"log/slog"
	"path"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/foci-store/foci/internal/core/mount"
)

const (
	// slowAfter is the age at which a call is first logged. It is logged again whenever its age has doubled.
	slowAfter = 10 * time.Second
	// scanInterval is the time between scans for waiting calls. A trace shows a waiting call once it is this old.
	scanInterval = time.Second
	// backlog is the number of records by which a reader may fall behind.
	backlog = 4096
)

// The values of [Record.Event].
const (
	Done    = "done"    // a call has ended
	Waiting = "waiting" // a call is still in progress
	Dropped = "dropped" // the reader was too slow for some calls
)

// Record is one entry of a trace.
type Record struct {
	Event   string        `json:"event"`
	Time    time.Time     `json:"time"` // Time is when the call began.
	Op      string        `json:"op,omitempty"`
	Path    string        `json:"path,omitempty"`
	Inode   uint64        `json:"inode,omitempty"`
	PID     uint32        `json:"pid,omitempty"` // PID is the calling thread.
	Latency time.Duration `json:"latency_ns,omitempty"`
	Errno   syscall.Errno `json:"errno,omitempty"`
	// Wait is the reason for the call's current wait, or else for its longest wait. WaitText also names the holder.
	Wait     mount.WaitKind `json:"wait,omitempty"`
	WaitText string         `json:"wait_text,omitempty"`
	Dropped  uint64         `json:"dropped,omitempty"`
}

// sample is the state of a call at one moment.
type sample struct {
	Request
	name  string
	start time.Time
	age   time.Duration
	wait  mount.Wait
	errno syscall.Errno
}

func (c *Call) sample(w mount.Wait) sample {
	return sample{Request: c.request, name: c.name, start: c.start, age: time.Since(c.start), wait: w}
}

func (s *sample) record(event string) Record {
	r := Record{Event: event, Time: s.start, Op: s.Op, Inode: s.Ino, PID: s.PID, Latency: s.age, Errno: s.errno, Wait: s.wait.Kind, WaitText: s.wait.String()}
	if s.Paths != nil {
		r.Path = path.Join(s.Paths.PathOf(s.Ino), s.name)
	}
	return r
}

// waiting returns the unfinished calls for which the due function returns true, oldest first.
func (t *Tracker) waiting(due func(c *Call, age time.Duration) bool) (records []Record) {
	var samples []sample
	t.mu.Lock()
	for _, c := range t.calls {
		if due(c, time.Since(c.start)) {
			samples = append(samples, c.sample(cmp.Or(c.waits, &waits{}).current))
		}
	}
	t.mu.Unlock()
	slices.SortFunc(samples, func(a, b sample) int { return a.start.Compare(b.start) })
	outage := len(samples) > 0 && t.Outage != nil && t.Outage()
	for _, s := range samples {
		if outage {
			s.wait = mount.Wait{Kind: mount.WaitQuorum}
		}
		records = append(records, s.record(Waiting))
	}
	return records
}

// LogSlowCalls logs each call that has waited for ten seconds, until done is closed.
func (t *Tracker) LogSlowCalls(log *slog.Logger, done <-chan struct{}) {
	due := func(c *Call, age time.Duration) bool {
		if age < max(slowAfter, 2*c.loggedAt) {
			return false
		}
		c.loggedAt = age
		return true
	}
	for tick := time.Tick(scanInterval); ; {
		select {
		case <-done:
			return
		case <-tick:
		}
		for _, r := range t.waiting(due) {
			log.Warn("a call is still waiting", "op", r.Op, "path", r.Path, "pid", r.PID,
				"waited", r.Latency.Round(time.Second), "waits_for", cmp.Or(r.WaitText, "another call"))
		}
	}
}

// reader is the queue of one trace.
type reader struct {
	minimum time.Duration
	records chan Record
	dropped atomic.Uint64
}

func (r *reader) offer(s *sample) {
	if s.age < r.minimum {
		return
	}
	if len(r.records) < backlog { // If the queue is full, save the cost of finding the path.
		select {
		case r.records <- s.record(Done):
			return
		default:
		}
	}
	r.dropped.Add(1)
}

// Trace calls send with the calls whose latency is at least the given minimum, until ctx ends or send fails. It also
// reports the calls that are still waiting, at the start and then once per second. The slice may be empty.
func (t *Tracker) Trace(ctx context.Context, minimum time.Duration, send func([]Record) error) error {
	r := &reader{minimum: minimum, records: make(chan Record, backlog)}
	t.mu.Lock()
	t.readers = append(slices.Clone(t.readers), r)
	t.mu.Unlock()
	defer func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.readers = slices.DeleteFunc(slices.Clone(t.readers), func(other *reader) bool { return other == r })
	}()
	due := func(_ *Call, age time.Duration) bool { return age >= max(minimum, scanInterval) }
	for batch, tick := t.waiting(due), time.Tick(scanInterval); ; {
		for range len(r.records) {
			batch = append(batch, <-r.records)
		}
		if n := r.dropped.Swap(0); n > 0 {
			batch = append(batch, Record{Event: Dropped, Time: time.Now(), Dropped: n})
		}
		if err := send(batch); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick:
			batch = t.waiting(due)
		case record := <-r.records:
			batch = []Record{record}
		}
	}
}
