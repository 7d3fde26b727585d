package jobwindow

import (
	"cmp"
	"slices"
	"time"
)

// Position is the part of a job's progress that is saved in one write.
type Position struct {
	// Cursor resumes the feed. CursorTime is no later than the Through time that the feed had at that cursor.
	Cursor     string
	CursorTime time.Time
	// Comparison is the unfinished comparison, if any. NextComparison is a comparison that must run after it.
	Comparison, NextComparison Comparison
	// Asked is the time of the latest request that was passed to [Window.Ask].
	Asked time.Time
	// Rechecking reports that the checks after a takeover are unfinished. The next runner of the job then needs a grace
	// period too.
	Rechecking bool
}

// candidate is a position that may be saved as the checkpoint once all items up to seq are delivered or recorded.
type candidate struct {
	seq      uint64
	position Position
}

// maxCandidates limits the candidates, because a cursor can be large.
const maxCandidates = 64

// addCandidate notes the present position as a candidate for the next checkpoint.
func (w *Window[C]) addCandidate() {
	m := candidate{w.seq, w.head}
	if w.recheck != nil {
		m.position.Cursor, m.position.CursorTime = w.recheck.cursor, w.recheck.since
	}
	if n := len(w.candidates); n > 0 && w.candidates[n-1].seq == m.seq {
		w.candidates = w.candidates[:n-1]
	}
	if len(w.candidates) == maxCandidates { // Drop every second candidate. That is safe, because a checkpoint then uses an earlier candidate.
		for i := range maxCandidates / 2 {
			w.candidates[i] = w.candidates[2*i+1]
		}
		w.candidates = slices.Delete(w.candidates, maxCandidates/2, maxCandidates)
	}
	w.candidates = append(w.candidates, m)
}

// Checkpoint returns the newest position before which all work is delivered or in [Window.Records]. The revision
// changes whenever work is added to or removed from the retry records, and is never 0.
func (w *Window[C]) Checkpoint() (p Position, revision uint64) {
	oldest := w.seq + 1
	for _, e := range w.entries {
		for i := range e.items {
			if it := &e.items[i]; !it.recorded {
				oldest = min(oldest, it.seq)
			}
		}
	}
	passed := 0
	for ; passed < len(w.candidates) && w.candidates[passed].seq < oldest; passed++ {
		w.safe = w.candidates[passed].position
	}
	w.candidates = slices.Delete(w.candidates, 0, passed)
	return w.safe, w.revision
}

// Record is the retry record of a refused key.
type Record[C comparable] struct {
	Key      string
	Reason   string
	Attempts int
	Failed   time.Time // Failed is the time of the first failure.
	Since    time.Time // Since is no later than the time at which the key's oldest undelivered change was acknowledged.
	Full     bool      // Full reports that the key needs a full check.
	Changes  []C
}

// recordSize estimates the stored size of a record with n items, including its reason.
func recordSize(key string, n int) int {
	if n == 0 {
		return 0
	}
	return len(key) + 400 + 100*n
}

// record adds a refused entry's items to the retry records, as far as they fit.
func (w *Window[C]) record(e *entry[C]) {
	for i := len(e.items) - 1; i >= 0 && e.recorded < len(e.items); i-- {
		if w.recordBytes+recordSize(e.key, e.recorded+1)-recordSize(e.key, e.recorded) > w.cfg.MaxRecordBytes {
			return
		}
		if it := &e.items[i]; !it.recorded {
			w.recordItem(e, it)
		}
	}
}

func (w *Window[C]) recordItem(e *entry[C], it *item[C]) {
	w.recordBytes += recordSize(e.key, e.recorded+1) - recordSize(e.key, e.recorded)
	it.recorded = true
	e.recorded++
	w.countPending(it, -1)
	w.revision++
}

// Records returns the retry records, ordered by the time of their first failure.
func (w *Window[C]) Records() []Record[C] {
	var all []Record[C]
	for _, e := range w.entries {
		if e.recorded == 0 {
			continue
		}
		r := Record[C]{Key: e.key, Reason: e.reason, Attempts: e.attempts, Failed: e.firstFailure, Since: e.items[0].since}
		for _, it := range e.items {
			r.Since = earlier(r.Since, it.since)
			switch {
			case !it.recorded:
			case it.full:
				r.Full = true
			default:
				r.Changes = append(r.Changes, it.change)
			}
		}
		all = append(all, r)
	}
	slices.SortFunc(all, func(a, b Record[C]) int { return cmp.Or(a.Failed.Compare(b.Failed), cmp.Compare(a.Key, b.Key)) })
	return all
}

// restore adds a saved record, whose next attempt is at the given time.
func (w *Window[C]) restore(r *Record[C], due time.Time) {
	e := &entry[C]{key: r.Key, refused: true, reason: r.Reason, attempts: r.Attempts, firstFailure: r.Failed}
	for _, c := range r.Changes {
		e.items = append(e.items, item[C]{change: c, since: r.Since, recorded: true, seq: w.seq})
	}
	if r.Full {
		e.items = append(e.items, item[C]{full: true, since: r.Since, recorded: true, seq: w.seq})
	}
	if len(e.items) == 0 || w.entries[r.Key] != nil {
		return
	}
	e.recorded = len(e.items)
	w.entries[r.Key] = e
	w.failing++
	w.recordBytes += recordSize(e.key, e.recorded)
	w.delay(e, due)
}
