package coder

import (
	"bytes"
	"maps"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/store"
)

const (
	maxQueued = 32 << 10 // maxQueued limits the records in a backend's queue. Missing stubs may use twice as many places.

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
	due     time.Time
	delay   time.Duration // delay is the pause after the last attempt, or 0 before the first attempt.
	outcome outcome       // outcome is the result of the last attempt.
}

// queue lists the records of one backend whose form may have to change.
//
// If the records do not all fit into the queue, each scan of the index lists one window of IDs, and the next scan lists the following window. Stuck
// records therefore cannot keep other records out. A sweep is a series of scans whose windows cover all IDs.
type queue struct {
	mu       sync.Mutex
	records  map[key]*queued
	unlisted map[string]Backlog // unlisted counts the records that did not fit, by bucket.
	stamp    string             // stamp identifies the layout of the last complete scan; see [stampOf].

	window window
	// unfinished holds the buckets that may have records to convert with IDs below the window. It is emptied when a sweep begins.
	unfinished map[string]bool
	beyond     map[string]bool // beyond holds the buckets that have records to convert with IDs above the window.
}

// window is the range of IDs that one scan lists.
type window struct {
	after   foci.ID // after is the highest ID below the window.
	through foci.ID // through is the highest ID whose records are all listed.
	latest  foci.ID // latest is the ID of the last record that the scan has offered.
}

// reset empties the queue, so that the next scan begins a sweep.
func (q *queue) reset() { q.beginScan("") }

// beginScan empties the queue before a scan. The scan continues the sweep if the previous scan had the same stamp.
func (q *queue) beginScan(stamp string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	var after foci.ID
	if q.stamp == stamp && stamp != "" && len(q.beyond) > 0 {
		after = q.window.through
		for _, r := range q.records {
			q.unfinished[r.Bucket] = q.unfinished[r.Bucket] || r.outcome != ignored
		}
	} else {
		q.unfinished = map[string]bool{}
	}
	q.window = window{after, after, after}
	q.records, q.unlisted, q.beyond, q.stamp = map[key]*queued{}, map[string]Backlog{}, map[string]bool{}, ""
}

// scanned notes that a scan is complete.
func (q *queue) scanned(stamp string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.stamp = stamp
}

// offer lists or counts a record that a scan has found. A scan must offer its records in ID order.
func (q *queue) offer(r store.HeldRecord, due time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	w := &q.window
	switch below := bytes.Compare(r.ID[:], w.after[:]) <= 0; {
	case r.Bucket == "": // The scrub replaces a record whose head is unreadable.
		q.put(r, due, 0)
	case below && r.Entry.Shard.Form == record.FormMissing: // A missing shard does not wait for the next sweep.
		q.put(r, due, maxQueued/2)
	case below:
		q.put(r, due, 0)
	default:
		if r.ID != w.latest && len(q.beyond) == 0 {
			w.through, w.latest = w.latest, r.ID
		}
		if !q.put(r, due, limitFor(&r)) {
			q.beyond[r.Bucket] = true
		}
	}
}

// add lists or counts a record that has just been stored.
func (q *queue) add(r store.HeldRecord, due time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.put(r, due, limitFor(&r)) {
		q.unfinished[r.Bucket] = true
	}
}

func limitFor(r *store.HeldRecord) int {
	if r.Entry.Shard.Form == record.FormMissing {
		return 2 * maxQueued
	}
	return maxQueued
}

// put lists a record if the queue is shorter than limit, and otherwise counts the record. It reports whether the record is listed.
func (q *queue) put(r store.HeldRecord, due time.Time, limit int) bool {
	k := key{r.ID, r.Entry.Version}
	if q.records[k] == nil && len(q.records) >= limit {
		q.unlisted[r.Bucket] = q.unlisted[r.Bucket].with(&queued{HeldRecord: r})
		return false
	}
	q.records[k] = &queued{HeldRecord: r, due: due}
	return true
}

func (b Backlog) with(r *queued) Backlog {
	switch {
	case r.outcome == lost:
		b.Lost++
	case r.outcome != ignored && r.outcome != optional && !r.Entry.Shard.Form.IsStub():
		b.Records, b.Bytes = b.Records+1, b.Bytes+int64(r.Entry.Size)
	}
	return b
}

// take returns the records that are due, or all records if hurry is true. It also returns the earliest due time of the remaining records.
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
	return due, next
}

// attempted records the outcome of an attempt. It does nothing if the record has been added again meanwhile.
func (q *queue) attempted(r *queued, o outcome, now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	k := key{r.ID, r.Entry.Version}
	switch {
	case q.records[k] != r:
		return
	case o == done:
		delete(q.records, k)
	case o == ignored:
		r.delay = ignoreDelay
	default:
		r.delay = backoff.Policy{First: settleTime, Max: maxDelay}.Next(r.delay)
	}
	r.outcome, r.due = o, now.Add(r.delay)
}

// state reports whether the last scan was made for the given stamp, and whether another scan would find records that are worth trying.
func (q *queue) state(stamp string) (scanned, exhausted bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, r := range q.records {
		if r.delay == 0 && len(q.records) > maxQueued/2 {
			return q.stamp == stamp, false
		}
	}
	return q.stamp == stamp, len(q.unlisted) > 0 || len(q.unfinished) > 0
}

// backlog returns the remaining work by bucket, and reports whether the last scan was made for the given stamp.
func (q *queue) backlog(stamp string) (all map[string]Backlog, scanned bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	all = map[string]Backlog{}
	maps.Copy(all, q.unlisted)
	delete(all, "")
	for _, r := range q.records {
		all[r.Bucket] = all[r.Bucket].with(r)
	}
	return all, q.stamp == stamp
}

// isExpanded reports whether a sweep for the given stamp has left no needed shard or stub of a bucket.
func (q *queue) isExpanded(bucket, stamp string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, r := range q.records {
		if r.Bucket == bucket && r.outcome != ignored {
			return false
		}
	}
	_, unreadable := q.unlisted[""]
	return q.stamp == stamp && !q.unfinished[bucket] && !q.beyond[bucket] && !unreadable
}
