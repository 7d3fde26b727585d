package coder

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/store"
)

const (
	maxQueued = 32 << 10 // maxQueued is the capacity of a backend's queue.

	// settleTime is the delay before a new full copy is shrunk. By then the write has usually reached all groups.
	settleTime  = time.Second
	maxDelay    = 30 * time.Second // maxDelay is the longest pause between two attempts.
	ignoreDelay = 10 * time.Minute // ignoreDelay is the pause for a record that cannot be decoded and is not needed.
)

type key struct {
	id      foci.ID
	version foci.Version
}

// queued is a record in a queue.
type queued struct {
	store.HeldRecord
	arrival uint64 // arrival numbers the records in the order in which they were added, which is the order of the log.
	isSwept bool   // isSwept reports that a sweep has listed the record.
	due     time.Time
	delay   time.Duration // delay is the pause after the last attempt, or 0 before the first attempt.
	outcome outcome       // outcome is the result of the last attempt.
}

// queue lists the records of one backend whose form may have to change.
//
// Every record of a sweep gets one attempt. If the queue is over its capacity, a record whose attempt fails is dropped, and is left
// to the next sweep. Stuck records therefore cannot keep other records out.
type queue struct {
	capacity int // capacity limits the records that are new or have failed. The limit is doubled for missing stubs.

	mu       sync.Mutex
	records  map[key]*queued
	arrivals uint64
	untried  int // untried counts the swept records that have had no attempt.

	stamp      string             // stamp identifies the layout for which the sweep has counted its records; see [stampOf].
	isSweeping bool               // isSweeping reports that the sweep has further records.
	unswept    map[string]Backlog // unswept counts, by bucket, the records that the sweep has yet to list.
	dropped    map[string]Backlog // dropped counts the records that did not fit. It has an entry for each bucket that needs another sweep.
}

// beginSweep empties the queue.
func (q *queue) beginSweep() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.records, q.untried, q.stamp, q.isSweeping = map[key]*queued{}, 0, "", true
	q.unswept, q.dropped = map[string]Backlog{}, map[string]Backlog{}
}

// count notes a record that the sweep is going to list.
func (q *queue) count(r *store.HeldRecord) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.unswept[r.Bucket] = q.unswept[r.Bucket].with(&queued{HeldRecord: *r})
}

// swept adds the next records of a sweep that has finished counting. isLast reports the end of the sweep.
func (q *queue) swept(stamp string, page []store.HeldRecord, isLast bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i := range page {
		r := &queued{HeldRecord: page[i], isSwept: true}
		left, listed := q.unswept[r.Bucket], Backlog{}.with(r)
		q.unswept[r.Bucket] = Backlog{Records: max(0, left.Records-listed.Records), Bytes: max(0, left.Bytes-listed.Bytes), Missing: max(0, left.Missing-listed.Missing)}
		if r.Bucket != "" {
			q.put(r)
		} else if !r.Entry.Shard.IsFull() { // The scrub replaces a record whose header is unreadable.
			q.drop(r)
		}
	}
	q.stamp, q.isSweeping = stamp, !isLast
	if isLast {
		clear(q.unswept)
	}
}

// add queues a record that has just been stored. If the queue is full, add only counts the record as dropped.
func (q *queue) add(held store.HeldRecord, due time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	r := &queued{HeldRecord: held, due: due}
	if q.records[r.key()] == nil && len(q.records) >= q.limitFor(r) {
		q.drop(r)
	} else {
		q.put(r)
	}
}

func (r *queued) key() key { return key{r.ID, r.Entry.Version} }

func (q *queue) limitFor(r *queued) int {
	if r.Entry.Shard.Form == record.FormMissing {
		return 2 * q.capacity
	}
	return q.capacity
}

func (q *queue) put(r *queued) {
	if old := q.records[r.key()]; old != nil && old.isSwept {
		q.untried--
	}
	if r.isSwept {
		q.untried++
	}
	q.arrivals++
	r.arrival, q.records[r.key()] = q.arrivals, r
}

// drop leaves a record that is not in the queue to the next sweep.
func (q *queue) drop(r *queued) {
	if r.outcome != ignored {
		q.dropped[r.Bucket] = q.dropped[r.Bucket].with(r)
	}
}

func (b Backlog) with(r *queued) Backlog {
	if r.Entry.Shard.Form == record.FormMissing && r.outcome != ignored {
		b.Missing++
	}
	switch {
	case r.outcome == lost:
		b.Lost++
	case r.outcome != ignored && r.outcome != optional && !r.Entry.Shard.Form.IsStub():
		b.Records, b.Bytes = b.Records+1, b.Bytes+int64(r.Entry.StoredSize())
	}
	return b
}

// take returns the records that are due, or all records if hurry is true. The records that have had no attempt come
// before the records that have had one. Each of the two parts is in log order. take also returns the earliest due time
// of the remaining records.
func (q *queue) take(now time.Time, hurry bool) (due []*queued, next time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	next = now.Add(maxDelay)
	for _, r := range q.records {
		if hurry && r.delay > 0 {
			r.due, r.delay = now, settleTime/2
		}
		if !r.due.After(now) {
			due = append(due, r)
		} else if r.due.Before(next) {
			next = r.due
		}
	}
	slices.SortFunc(due, func(a, b *queued) int {
		return cmp.Or(cmp.Compare(min(a.delay, 1), min(b.delay, 1)), cmp.Compare(a.arrival, b.arrival))
	})
	return due, next
}

// attempted records the outcome of an attempt. It does nothing if the record has been added again meanwhile.
func (q *queue) attempted(r *queued, o outcome, now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.records[r.key()] != r {
		return
	}
	if r.isSwept {
		r.isSwept = false
		q.untried--
	}
	r.outcome, r.delay = o, backoff.Policy{First: settleTime, Max: maxDelay}.Next(r.delay)
	if o == ignored {
		r.delay = ignoreDelay
	}
	r.due = now.Add(r.delay)
	switch {
	case o == done:
		delete(q.records, r.key())
	case len(q.records)-q.untried > q.limitFor(r):
		delete(q.records, r.key())
		q.drop(r)
	}
}

// state returns the number of swept records that have had no attempt, and reports whether any record is left to another sweep.
func (q *queue) state() (untried int, hasDropped bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.untried, len(q.dropped) > 0
}

// backlog returns the remaining work by bucket, and reports whether a sweep has counted it for the given stamp.
func (q *queue) backlog(stamp string) (all map[string]Backlog, counted bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	all = map[string]Backlog{}
	maps.Copy(all, q.dropped)
	for bucket, left := range q.unswept {
		b := all[bucket]
		b.Records, b.Bytes, b.Missing = b.Records+left.Records, b.Bytes+left.Bytes, b.Missing+left.Missing
		all[bucket] = b
	}
	delete(all, "")
	for _, r := range q.records {
		all[r.Bucket] = all[r.Bucket].with(r)
	}
	return all, q.stamp == stamp
}

// hasUnreadableStubs reports whether the sweep has found a missing stub whose bucket is unknown.
func (q *queue) hasUnreadableStubs() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.dropped[""].Missing > 0
}

// isExpanded reports whether a sweep for the given stamp has left no needed shard or stub in the selected buckets.
func (q *queue) isExpanded(isSelected func(bucket string) bool, stamp string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.stamp != stamp || q.isSweeping {
		return false
	}
	for bucket := range q.dropped {
		if bucket == "" || isSelected(bucket) {
			return false
		}
	}
	for _, r := range q.records {
		if isSelected(r.Bucket) && r.outcome != ignored {
			return false
		}
	}
	return true
}
