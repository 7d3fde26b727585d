// Package audit writes a node's audit log: one line of JSON for each administrative change, denied
// request, share link and session. docs/internals/audit-log.md describes the lines.
//
// These four kinds of line go to separate files, so a flood of other lines cannot displace a change. Each file has a
// bounded queue and one goroutine, which does all of its I/O. Callers only append to the queue, and never wait for the
// disk. A line that does not fit in the queue is dropped and counted. A queue's mutex is never held during I/O or while
// another lock is taken.
package audit

import (
	"cmp"
	"log/slog"
	"sync"
	"time"
)

// Defaults of [Config].
const (
	DefaultMaxSize = 32 << 20
	DefaultKeep    = 4
)

const (
	maxQueued    = 2 << 20               // bytes of lines that wait for one file, besides the batch being written
	batchPause   = 50 * time.Millisecond // minimum time between two fsyncs of one file
	retryPause   = time.Second
	closeTimeout = time.Second
)

// Config configures a Log.
type Config struct {
	// Dir holds the files. It is created if its parent exists.
	Dir string
	// MaxSize is the size in bytes at which a file is rotated. Zero means DefaultMaxSize.
	MaxSize int64
	// Keep is how many rotated files of each kind are kept. Zero means DefaultKeep.
	Keep int
	// Logger receives I/O errors. Nil discards them.
	Logger *slog.Logger
}

// Log is an audit log. It is safe for concurrent use. A nil Log discards all entries.
type Log struct{ changes, denied, shares, sessions *queue }

// New returns a log. It does no I/O; each file is created when its first line is written.
func New(cfg Config) *Log {
	log := cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	start := func(name string) *queue {
		f := &file{dir: cfg.Dir, name: name, maxSize: cmp.Or(cfg.MaxSize, DefaultMaxSize), keep: cmp.Or(cfg.Keep, DefaultKeep), log: log}
		return startQueue(f.write, log.With("file", f.path()))
	}
	return &Log{changes: start(changesName), denied: start(deniedName), shares: start(sharesName), sessions: start(sessionsName)}
}

// Change records an administrative change. If err is not nil, the change has failed. The error's text then becomes the
// entry's reason, unless the entry already has a reason.
func (l *Log) Change(e Entry, err error) {
	if l == nil {
		return
	}
	e.Event, e.Outcome = EventChange, "ok"
	if err != nil {
		e.Outcome, e.Reason = "failed", cmp.Or(e.Reason, err.Error())
	}
	l.changes.add(&e)
}

// Denied records a denied request.
func (l *Log) Denied(e Entry) {
	if l == nil {
		return
	}
	e.Event = EventDenied
	l.denied.add(&e)
}

// Share records the creation of a share link, which needs only the right to read.
func (l *Log) Share(e Entry) {
	if l == nil {
		return
	}
	e.Event = EventShare
	l.shares.add(&e)
}

// Session records the start or the end of a session: the issue of temporary credentials, a login or a logout.
func (l *Log) Session(e Entry) {
	if l == nil {
		return
	}
	e.Event = EventSession
	l.sessions.add(&e)
}

// Counts describes the lines of one file since the log was created.
type Counts struct {
	Written uint64 // Written counts the lines that are fsynced.
	Waiting uint64 // Waiting counts the lines that are still in memory.
	Dropped uint64 // Dropped counts the lines that did not fit in memory.
}

// Counts returns the counts of the files of changes, denials and share links.
func (l *Log) Counts() (changes, denied, shares Counts) {
	if l == nil {
		return Counts{}, Counts{}, Counts{}
	}
	return l.changes.snapshot(), l.denied.snapshot(), l.shares.snapshot()
}

// SessionCounts returns the counts of the file of sessions.
func (l *Log) SessionCounts() Counts {
	if l == nil {
		return Counts{}
	}
	return l.sessions.snapshot()
}

// Close writes the waiting lines. It gives up after a second, and reports the number of lost lines to
// the logger. Call it once, after the last entry.
func (l *Log) Close() {
	if l == nil {
		return
	}
	var closing sync.WaitGroup
	closing.Go(l.changes.close)
	closing.Go(l.denied.close)
	closing.Go(l.shares.close)
	closing.Go(l.sessions.close)
	closing.Wait()
}

// queue holds the lines that wait for one file.
type queue struct {
	write func([]byte) error // write stores a batch of lines completely or not at all.
	log   *slog.Logger
	wake  chan struct{}
	stop  chan struct{}
	ended chan struct{}

	mu     sync.Mutex
	next   batch
	counts Counts
}

// batch is a sequence of lines that are written together.
type batch struct {
	text    []byte
	lines   uint64
	dropped uint64 // dropped counts the lines that were dropped after those in text.
}

func startQueue(write func([]byte) error, log *slog.Logger) *queue {
	q := &queue{write: write, log: log, wake: make(chan struct{}, 1), stop: make(chan struct{}), ended: make(chan struct{})}
	go q.run()
	return q
}

// add queues an entry, or drops it if the queue is full. The last line that is queued may take the queue above
// maxQueued.
func (q *queue) add(e *Entry) {
	if !q.dropIfFull(nil) { // Check first, so that dropped entries cost no encoding during a flood.
		e.Time = time.Now().UTC()
		q.dropIfFull(e.line())
	}
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// dropIfFull counts a dropped line and returns true if the queue is full. Otherwise it queues the
// line, unless the line is nil.
func (q *queue) dropIfFull(line []byte) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.next.text) >= maxQueued {
		q.next.dropped++
		q.counts.Dropped++
		return true
	}
	if line != nil {
		q.next.text = append(q.next.text, line...)
		q.next.lines++
		q.counts.Waiting++
	}
	return false
}

// take empties the queue and returns its lines as a batch. If lines were dropped, the batch ends with a line that gives
// their number.
func (q *queue) take() batch {
	q.mu.Lock()
	b := q.next
	q.next = batch{}
	q.mu.Unlock()
	if b.dropped > 0 {
		b.text = append(b.text, Entry{Time: time.Now().UTC(), Event: EventDropped, Count: b.dropped}.line()...)
	}
	return b
}

func (q *queue) run() {
	defer close(q.ended)
	for stopping := false; !stopping; q.pause(batchPause) {
		select {
		case <-q.wake:
		case <-q.stop:
			stopping = true
		}
		if b := q.take(); b.lines > 0 && !q.store(b) {
			return
		}
	}
}

// store writes a batch, and retries until it succeeds. It returns false if the queue was closed first.
func (q *queue) store(b batch) bool {
	for failed, open := false, true; ; failed = true {
		err := q.write(b.text)
		if err == nil {
			if failed {
				q.log.Info("writing to the audit log has resumed")
			}
			q.mu.Lock()
			defer q.mu.Unlock()
			q.counts.Written += b.lines
			q.counts.Waiting -= b.lines
			return true
		}
		if !failed {
			q.log.Error("cannot write the audit log; the node keeps trying, and drops lines once its queue is full", "err", err)
		}
		if !open {
			return false
		}
		open = q.pause(retryPause)
	}
}

// pause waits for the given time. It returns false at once if the queue is closed.
func (q *queue) pause(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-q.stop:
		return false
	}
}

func (q *queue) snapshot() Counts {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.counts
}

func (q *queue) close() {
	close(q.stop)
	select {
	case <-q.ended:
	case <-time.After(closeTimeout):
	}
	if c := q.snapshot(); c.Waiting > 0 {
		q.log.Error("the audit log was closed with unwritten lines", "unwritten", c.Waiting, "dropped_since_start", c.Dropped)
	}
}
