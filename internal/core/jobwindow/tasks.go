package jobwindow

import (
	"container/heap"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/core/backoff"
)

// lane names one of the queues of entries that are ready to run.
type lane uint8

const (
	feedLane lane = iota
	checkLane
	retryLane
	lanes
)

const (
	// firstDelay and maxDelay bound the backoff of probes, and of keys that have not been refused.
	firstDelay = 100 * time.Millisecond
	maxDelay   = 5 * time.Second
	// firstRefusedDelay and maxRefusedDelay bound the backoff of a refused key.
	firstRefusedDelay = time.Second
	maxRefusedDelay   = 10 * time.Minute
	// unblamedDelay limits the backoff of a refused key whose last error may concern the whole destination. If many
	// keys are refused, the limit grows to delayPerKey times their number, which bounds the rate of such attempts.
	unblamedDelay = 10 * time.Second
	delayPerKey   = 100 * time.Millisecond
	// fewKeys is the largest number of refused keys that are all retried within unblamedDelay.
	fewKeys = int(unblamedDelay / delayPerKey)
	// maxStrikes is the number of failures at which a key counts as refused. A failure counts only if another key has
	// succeeded since the previous failure.
	maxStrikes = 3
)

// retryBackoff sets the delays between probes, and between the attempts of keys that have not been refused.
var retryBackoff = backoff.Policy{First: firstDelay, Max: maxDelay}

// Task is one attempt to deliver the work of a key.
type Task[C comparable] struct {
	Key string
	// Changes is sorted by Config.Order, and belongs to the caller.
	Changes []C
	// Full asks for a check of the whole key.
	Full bool
}

// Next returns a task that may start.
func (w *Window[C]) Next(now time.Time) (Task[C], bool) {
	w.submitRechecks(now)
	for len(w.delayed) > 0 && !w.delayed[0].due.After(now) {
		w.queues[retryLane] = append(w.queues[retryLane], heap.Pop(&w.delayed).(*entry[C]))
	}
	if w.running >= w.cfg.Concurrency || now.Before(w.heldUntil) {
		return Task[C]{}, false
	}
	var e *entry[C]
	if w.outage.down() {
		e = w.pickInOutage(now)
	} else {
		e = w.pick()
	}
	if e == nil {
		return Task[C]{}, false
	}
	return w.start(e), true
}

// pick prefers the feed, whose latency users notice. Comparisons and retries get between a quarter and three quarters
// of the tasks, so that neither they nor the feed starve.
func (w *Window[C]) pick() *entry[C] {
	quarter := w.cfg.Concurrency / 4
	other := checkLane
	if len(w.queues[checkLane]) == 0 || len(w.queues[retryLane]) > 0 && w.turn%2 == 0 {
		other = retryLane
	}
	hasFeed, hasOther := len(w.queues[feedLane]) > 0, len(w.queues[other]) > 0
	switch {
	case hasOther && (w.background < max(quarter, 1) || !hasFeed && w.background < w.cfg.Concurrency-quarter):
		w.turn++
		return w.take(other, false)
	case hasFeed:
		return w.take(feedLane, false)
	}
	return nil
}

func (w *Window[C]) take(l lane, newest bool) *entry[C] {
	q := w.queues[l]
	i, rest := 0, q[1:]
	if newest {
		i, rest = len(q)-1, q[:len(q)-1]
	}
	e := q[i]
	q[i], w.queues[l] = nil, rest
	e.lane, e.probe = l, false
	return e
}

// start creates a task from the entry's first changes in the order of Config.Order. A full check sorts last, so it
// remains pending after a partial delivery.
func (w *Window[C]) start(e *entry[C]) Task[C] {
	slices.SortStableFunc(e.items, func(a, b item[C]) int {
		switch {
		case a.full == b.full:
			return w.cfg.Order(a.change, b.change)
		case a.full:
			return 1
		}
		return -1
	})
	e.taken, e.changed = min(len(e.items), w.cfg.MaxTask), false
	t := Task[C]{Key: e.key}
	for _, it := range e.items[:e.taken] {
		if it.full {
			t.Full = true
		} else {
			t.Changes = append(t.Changes, it.change)
		}
	}
	if w.running++; e.lane != feedLane {
		w.background++
	}
	return t
}

// Wake returns the time at which [Window.Next] may return a task without any other call, or the zero time. Call it
// after Next has returned no task.
func (w *Window[C]) Wake(now time.Time) (at time.Time) {
	consider := func(t time.Time) {
		if t.After(now) && (at.IsZero() || t.Before(at)) {
			at = t
		}
	}
	consider(w.heldUntil)
	if len(w.delayed) > 0 {
		consider(w.delayed[0].due)
	}
	if w.outage.down() {
		consider(w.outage.nextTrial)
		consider(w.outage.nextProbe)
	}
	if w.recheck != nil {
		consider(w.recheck.at)
	}
	return at
}

// Outcome says how a task has ended.
type Outcome uint8

// The outcomes of a task.
const (
	// Delivered means that the destination has acknowledged the work.
	Delivered Outcome = iota + 1
	// Skipped means that there was nothing to deliver, so the destination's condition is unknown.
	Skipped
	// Refused means that the work has failed for a reason that concerns only its key.
	Refused
	// Failed means that the work has failed for a reason that may concern the whole destination.
	Failed
	// Deferred means that the destination is up, but that a part of the work must wait, for example for one of its nodes.
	Deferred
)

// Result is the result of a task.
type Result struct {
	Outcome Outcome
	Reason  string
	// Done is the number of leading changes that a task has delivered before its failure.
	Done int
	// Pause is how long the destination has asked the job to send no further request, for any key.
	Pause time.Duration
}

// Finish ends the running task of a key.
func (w *Window[C]) Finish(key string, r Result, now time.Time) {
	e := w.entries[key]
	done := e.taken
	if until := now.Add(r.Pause); r.Pause > 0 && until.After(w.heldUntil) {
		w.heldUntil = until
	}
	if w.running--; e.lane != feedLane {
		w.background--
	}
	if e.taken = 0; e.probe && (r.Outcome == Skipped || r.Outcome == Refused) {
		w.outage.nextTrial, w.outage.nextProbe = now, now // The task has shown nothing.
	}
	if r.Outcome == Delivered || r.Outcome == Deferred {
		w.successes++
		w.round++
		w.outage = outage{}
	}
	if r.Outcome == Delivered && e.deferred {
		w.releaseDeferred(now)
	}
	e.deferred = r.Outcome == Deferred
	if r.Outcome != Delivered && r.Outcome != Skipped {
		w.drop(e, 0, max(min(r.Done, done-1), 0))
		w.fail(e, r, now)
		return
	}
	w.drop(e, 0, done)
	if e.recorded == 0 { // An entry with recorded items keeps its reason until they are delivered.
		if e.refused {
			w.failing--
		}
		*e = entry[C]{key: key, items: e.items}
	}
	if len(e.items) > 0 {
		w.queues[feedLane] = append(w.queues[feedLane], e)
		return
	}
	if delete(w.entries, key); len(w.entries) == w.failing {
		w.outage = outage{}
	}
}

// fail schedules the next attempt of an entry.
func (w *Window[C]) fail(e *entry[C], r Result, now time.Time) {
	first, othersSucceeded := e.attempts == 0, e.attempts > 0 && e.successes != w.successes
	if first {
		e.firstFailure = now
	}
	if othersSucceeded {
		e.strikes++
	}
	e.attempts++
	e.lastFailure, e.successes, e.round = now, w.successes, w.round
	if !e.refused || r.Outcome == Refused || !w.outage.down() { // An outage must not hide why a key was refused.
		e.reason = r.Reason
	}
	// If the changes of a few keys fill the window, no other key can be read to show that the destination is up.
	blocksFeed := !first && w.pending >= w.cfg.MaxPending && len(w.entries) <= fewKeys
	if !e.refused && (r.Outcome != Failed || e.strikes >= maxStrikes || blocksFeed) {
		e.refused = true
		if w.failing++; len(w.entries) == w.failing {
			w.outage = outage{}
		}
	}
	if !e.refused {
		o := &w.outage
		if o.key, o.reason = e.key, r.Reason; first || othersSucceeded {
			if o.keys++; o.keys == downKeys {
				o.nextProbe = now.Add(firstDelay)
			}
		}
		w.delay(e, now.Add(retryBackoff.Delay(e.attempts-1)))
		return
	}
	w.record(e)
	if e.deferred && w.leaveToComparison(e, now) {
		return
	}
	limit := min(max(unblamedDelay, time.Duration(w.failing)*delayPerKey), maxRefusedDelay)
	delay := backoff.Policy{First: firstRefusedDelay, Max: limit}.Delay(e.attempts - 1)
	if r.Outcome == Refused {
		e.refusals++
		delay = backoff.Policy{First: firstRefusedDelay, Max: maxRefusedDelay}.Delay(e.refusals - 1)
	}
	w.delay(e, now.Add(delay))
	if e.changed {
		w.hasten(e, now)
	}
}

func (w *Window[C]) delay(e *entry[C], due time.Time) {
	e.due = due
	heap.Push(&w.delayed, e)
}

// hasten shortens the backoff of a refused entry, because a new change may have removed the cause.
func (w *Window[C]) hasten(e *entry[C], now time.Time) {
	e.changed = true
	soon := e.lastFailure.Add(firstRefusedDelay)
	if soon.Before(now) {
		soon = now
	}
	if e.delayed > 0 && e.refused && soon.Before(e.due) {
		e.due = soon
		heap.Fix(&w.delayed, e.delayed-1)
	}
}

// delayHeap orders entries by their due time.
type delayHeap[C comparable] []*entry[C]

func (h delayHeap[C]) Len() int           { return len(h) }
func (h delayHeap[C]) Less(i, j int) bool { return h[i].due.Before(h[j].due) }

func (h delayHeap[C]) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].delayed, h[j].delayed = i+1, j+1
}

func (h *delayHeap[C]) Push(x any) {
	e := x.(*entry[C])
	*h = append(*h, e)
	e.delayed = len(*h)
}

func (h *delayHeap[C]) Pop() any {
	last := len(*h) - 1
	e := (*h)[last]
	(*h)[last], *h, e.delayed = nil, (*h)[:last], 0
	return e
}
