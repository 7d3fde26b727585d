package jobwindow

import (
	"slices"
	"time"
)

// Config configures a window for changes of type C. All numbers must be positive.
type Config[C comparable] struct {
	// Concurrency limits the running tasks.
	Concurrency int
	// MaxTask limits the changes of one task. If one key has more changes, a mirror replaces them by a full check.
	MaxTask int
	// MaxPending limits the changes that have no retry record. The window stops reading the feed at this limit. A
	// mirror can hold half as many full checks in addition.
	MaxPending int
	// MaxRecordBytes limits the estimated size of the retry records, and separately the size of the list of keys to
	// check after a takeover.
	MaxRecordBytes int
	// Order sorts the changes of a task.
	Order func(a, b C) int
	// Gap returns the event that reports a gap in the feed, which gets the key [GapKey]. If Gap is nil, the job is a
	// mirror, and a gap causes a comparison.
	Gap func(from, to time.Time) C
}

// GapKey is the key of gap events. No object has this key.
const GapKey = ""

// Change is one change of one key.
type Change[C comparable] struct {
	Key    string
	Change C
}

// Batch is one batch of the change feed.
type Batch[C comparable] struct {
	Changes []Change[C]
	Cursor  string
	// Through is a time before which all acknowledged changes are in this batch or an earlier batch, except for gaps.
	Through time.Time
	Gap     bool
}

// item is one undelivered change, or one request for a full check.
type item[C comparable] struct {
	change   C
	full     bool
	recorded bool      // recorded reports that the retry records include the item.
	seq      uint64    // seq orders the item among the candidates.
	since    time.Time // since is no later than the time at which the change was acknowledged.
}

// entry is the undelivered work of one key. An entry is running, in one queue, or in the heap of delayed entries.
type entry[C comparable] struct {
	key      string
	items    []item[C]
	recorded int // recorded counts the recorded items.

	taken   int  // taken counts the leading items that the running task covers. It is 0 if no task runs.
	lane    lane // lane is the queue from which the running task came.
	probe   bool // probe reports that the running task is a trial or a probe of an outage.
	changed bool // changed reports that a change has arrived since the last task began.
	delayed int  // delayed is the entry's index in the heap plus 1, or 0.
	due     time.Time

	refused      bool
	deferred     bool // deferred reports that the last task had the outcome Deferred.
	reason       string
	attempts     int
	refusals     int // refusals counts the attempts with the outcome Refused.
	firstFailure time.Time
	lastFailure  time.Time
	// successes is the value that Window.successes had at the entry's last failure. strikes counts the failures that
	// followed another key's success.
	successes uint64
	strikes   int
	round     uint64 // round is the value that Window.round had at the entry's last failure.
}

// Window is the state of one job. It is not safe for concurrent use.
type Window[C comparable] struct {
	cfg     Config[C]
	entries map[string]*entry[C]
	pending int // pending counts the items without a retry record.
	checks  int // checks counts the pending items that are full checks.
	failing int // failing counts the refused entries.

	queues     [lanes][]*entry[C]
	delayed    delayHeap[C]
	running    int
	background int // background counts the running tasks that did not come from the feed's queue.
	turn       int // turn alternates between choices.

	successes uint64 // successes counts the tasks that the destination has acknowledged.
	round     uint64 // round counts the rounds of trials. Each success begins a new round.
	outage    outage
	// heldUntil is the end of the pause that the destination has requested.
	heldUntil time.Time
	// nextRelease is the earliest time at which all deferred keys are retried together.
	nextRelease time.Time

	head       Position // head is the position after all work that the window has received.
	safe       Position // safe is the position of the latest checkpoint.
	candidates []candidate
	seq        uint64
	comparing  bool // comparing reports that head.Comparison has begun.
	recheck    *recheck

	recordBytes int
	revision    uint64
}

// New returns a window that continues from a saved position and the saved retry records. If a former runner may
// still be sending, graceEnd is the latest time at which its requests can arrive. Otherwise graceEnd is zero.
func New[C comparable](cfg Config[C], saved Position, records []Record[C], graceEnd, now time.Time) *Window[C] {
	w := &Window[C]{cfg: cfg, entries: map[string]*entry[C]{}, head: saved, comparing: saved.Comparison.Position != "", revision: 1}
	w.head.CursorTime = earlier(saved.CursorTime, now) // The former runner's clock may have been ahead.
	w.head.Rechecking = w.isMirror() && !graceEnd.IsZero()
	w.safe = w.head
	due := now
	if w.head.Rechecking {
		due = graceEnd
	}
	for i := range records {
		w.restore(&records[i], due)
	}
	if w.head.Rechecking {
		w.recheck = &recheck{at: graceEnd, cursor: saved.Cursor, since: w.Through(), seen: map[string]bool{}}
		w.safe.CursorTime = w.recheck.since
	}
	return w
}

func (w *Window[C]) isMirror() bool { return w.cfg.Gap == nil }

// CanRead reports whether the window has room for another batch of the feed.
func (w *Window[C]) CanRead() bool {
	return w.pending < w.cfg.MaxPending && (w.recheck == nil || w.recheck.bytes < w.cfg.MaxRecordBytes)
}

// Read adds a batch of the feed.
func (w *Window[C]) Read(b Batch[C], now time.Time) {
	since := w.head.CursorTime
	if b.Gap {
		w.Lost(since, "the change feed had a gap", now)
	}
	for _, c := range b.Changes {
		w.recheck.remember(c.Key, now)
		w.hasten(w.add(c.Key, item[C]{change: c.Change, since: since}, feedLane), now)
	}
	w.head.Cursor = b.Cursor
	if b.Through.After(since) {
		w.head.CursorTime = b.Through
	}
	w.addCandidate()
}

// Lost tells the window that changes after the given time may be missing at the destination and will not come from the
// feed. A mirror gets a comparison, and a notification rule gets a gap event.
func (w *Window[C]) Lost(since time.Time, reason string, now time.Time) {
	if !w.isMirror() {
		w.add(GapKey, item[C]{change: w.cfg.Gap(since, now), since: since}, feedLane)
		return
	}
	c := &w.head.Comparison
	if w.comparing { // The running comparison may already have checked the affected keys.
		c = &w.head.NextComparison
	}
	if !c.Needed() || since.Before(c.Since) {
		*c = Comparison{Since: since, Reason: reason}
	}
}

// add adds an item to the entry of a key. A new entry joins the given queue.
func (w *Window[C]) add(key string, it item[C], l lane) *entry[C] {
	e := w.entries[key]
	if e == nil {
		e = &entry[C]{key: key}
		w.entries[key] = e
		w.queues[l] = append(w.queues[l], e)
	}
	// A running task does not cover the new item, so the new item can be a duplicate only of the items that wait behind
	// the task.
	for i := max(e.taken, len(e.items)-w.cfg.MaxTask); i < len(e.items); i++ {
		if old := &e.items[i]; old.full == it.full && old.change == it.change {
			w.backdate(old, it.since)
			return e
		}
	}
	w.seq++
	it.seq = w.seq
	e.items = append(e.items, it)
	w.countPending(&it, 1)
	if w.isMirror() && len(e.items)-e.taken > w.cfg.MaxTask {
		w.collapse(e)
	}
	if e.refused {
		w.record(e)
	}
	return e
}

func (w *Window[C]) countPending(it *item[C], n int) {
	if w.pending += n; it.full {
		w.checks += n
	}
}

func (w *Window[C]) backdate(it *item[C], since time.Time) {
	if since.Before(it.since) {
		if it.since = since; it.recorded {
			w.revision++
		}
	}
}

// collapse replaces the items that wait behind the running task by one full check.
func (w *Window[C]) collapse(e *entry[C]) {
	all := item[C]{full: true, seq: w.seq, since: e.items[e.taken].since}
	wasRecorded := false
	for _, it := range e.items[e.taken:] {
		all.seq, all.since, wasRecorded = min(all.seq, it.seq), earlier(all.since, it.since), wasRecorded || it.recorded
	}
	w.drop(e, e.taken, len(e.items))
	e.items = append(e.items, all)
	w.countPending(&all, 1)
	if wasRecorded { // The saved cursor may be past the replaced items, so the record must stay.
		w.recordItem(e, &e.items[len(e.items)-1])
	}
}

// drop removes the items from index i up to j.
func (w *Window[C]) drop(e *entry[C], i, j int) {
	w.recordBytes -= recordSize(e.key, e.recorded)
	for _, it := range e.items[i:j] {
		if it.recorded {
			e.recorded--
			w.revision++
		} else {
			w.countPending(&it, -1)
		}
	}
	w.recordBytes += recordSize(e.key, e.recorded)
	e.items = slices.Delete(e.items, i, j)
}

// Status describes a window for people and for metrics.
type Status struct {
	Pending int // Pending counts the keys with undelivered work that have not been refused.
	Failing int // Failing counts the refused keys.
	Running int
	// FailingSince is the time of the first failure of the oldest refused key.
	FailingSince time.Time
	// Full reports that a refused key does not fit into the retry records, so the saved position cannot advance.
	Full bool
	// Down reports that the window only starts trials and probes.
	Down bool
	// Error is the latest error that may concern the whole destination, and ErrorKey is its key. A success clears Error.
	Error, ErrorKey string
}

// Status returns the window's status. It takes time in proportion to the number of keys.
func (w *Window[C]) Status() Status {
	s := Status{
		Pending: len(w.entries) - w.failing, Failing: w.failing, Running: w.running,
		Down: w.outage.down(), Error: w.outage.reason, ErrorKey: w.outage.key,
	}
	for _, e := range w.entries {
		if !e.refused {
			continue
		}
		if s.FailingSince.IsZero() || e.firstFailure.Before(s.FailingSince) {
			s.FailingSince = e.firstFailure
		}
		s.Full = s.Full || e.recorded < len(e.items)
	}
	return s
}

// Running returns the number of running tasks.
func (w *Window[C]) Running() int { return w.running }

// Through returns a time before which every acknowledged change has been delivered. The job's lag is the time since
// then.
func (w *Window[C]) Through() time.Time {
	t := w.head.CursorTime
	if w.recheck != nil {
		t = earlier(t, w.recheck.since)
	}
	for _, c := range []Comparison{w.head.Comparison, w.head.NextComparison} {
		if c.Needed() {
			t = earlier(t, c.Since)
		}
	}
	for _, e := range w.entries {
		for i := range e.items {
			t = earlier(t, e.items[i].since)
		}
	}
	return t
}

// Empty reports whether all work that the window has received is delivered.
func (w *Window[C]) Empty() bool { return len(w.entries) == 0 }

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}
