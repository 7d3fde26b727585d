package index

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/foci-store/foci/internal/protocol/record"
)

// A deleted key keeps its name row for as long as its tombstone lives. A queue that lists and deletes its first key would
// read all those rows for every page. The index therefore remembers the long runs of absent keys that listings have crossed,
// and later listings jump over them. The runs are only a cache, so a listing finds the same keys without them, although its
// pages may end elsewhere.
//
// The invariant is that every key in a known run is absent. Two rules keep it:
//
//  1. A commit cuts each existing key out of the runs, while it holds Index.mu for writing.
//  2. A scan registers the range that it may cross before it takes its snapshot, and commits shorten that range too. The
//     scan has therefore either seen a concurrent commit, or records a run that ends before the commit's key.

const (
	// maxRuns limits the known runs of one index. A commit compares each name row with every run.
	maxRuns = 64
	// minRun is the number of rows below which a run is not worth one of those places.
	minRun = 64
)

// run is the range [from, to) of name rows.
type run struct {
	from, to string
	// markers reports that a delete marker counts as an existing key.
	markers bool
	// isPending reports that a scan is still finding out where the run ends.
	isPending bool
}

func (r *run) covers(key []byte) bool { return r.from <= string(key) && string(key) < r.to }

func (r *run) shows(s *record.ReplicaState) bool {
	return s.Exists() || r.markers && s.BaseOp == record.OpMarker
}

// absentRuns holds the runs of an index, the least recently used first.
type absentRuns struct {
	isUsed atomic.Bool // isUsed saves the lock in commits until the first run is registered.

	mu   sync.Mutex
	runs []*run // guarded by mu
}

// cut removes a key from the runs in which its new row counts as existing.
func (a *absentRuns) cut(key, row []byte) {
	if !a.isUsed.Load() {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	var rests []*run
	for _, r := range a.runs {
		if !r.covers(key) {
			continue
		}
		var l Listing
		if l.parse(row) == nil && !r.shows(&l.ReplicaState) {
			continue
		}
		if !r.isPending {
			rests = append(rests, &run{from: string(key) + "\x00", to: r.to, markers: r.markers})
		}
		r.to = string(key)
	}
	if rests != nil {
		a.runs = append(rests, a.runs...) // The rest of a run is forgotten before the runs that listings have used.
		a.trim()
	}
}

// begin registers a pending run, and returns copies of the known runs that overlap it, in ascending order.
func (a *absentRuns) begin(pending *run) (known []run) {
	a.isUsed.Store(true)
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, r := range a.runs {
		if !r.isPending && r.markers == pending.markers && r.from < pending.to && pending.from < r.to {
			known = append(known, *r)
		}
	}
	a.runs = append(a.runs, pending)
	slices.SortFunc(known, func(x, y run) int { return strings.Compare(x.from, y.from) })
	return known
}

// end turns a pending run into a known run that ends no later than the given row. The run replaces the runs that it touches.
func (a *absentRuns) end(pending *run, to string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	joined := run{from: pending.from, to: min(pending.to, to), markers: pending.markers}
	a.runs = slices.DeleteFunc(a.runs, func(r *run) bool {
		if r.isPending || r.markers != joined.markers || r.to < joined.from || joined.to < r.from || joined.to <= joined.from {
			return r == pending
		}
		joined.from, joined.to = min(joined.from, r.from), max(joined.to, r.to)
		return true
	})
	a.runs = append(a.runs, &joined)
	a.trim()
}

// trim drops the empty runs, and then the oldest runs above the limit. The caller holds mu.
func (a *absentRuns) trim() {
	a.runs = slices.DeleteFunc(a.runs, func(r *run) bool { return !r.isPending && r.to <= r.from })
	excess := len(a.runs) - maxRuns
	a.runs = slices.DeleteFunc(a.runs, func(r *run) bool {
		if r.isPending {
			return false
		}
		excess--
		return excess >= 0
	})
}

// Absent is the result of [Index.SkipAbsent].
type Absent struct {
	// Next is the key at which a listing continues, as [Range.From]. It need not have a row.
	Next string
	// Last is the last absent key whose row was read, or "".
	Last string
	Rows int // Rows counts the rows that were read.
}

// SkipAbsent passes the keys at the start of r that do not exist, and reads at most maxRows rows. If markers is set, a delete
// marker counts as an existing key. SkipAbsent ignores the delimiter of r. Every passed key was absent at some time during the call.
func (x *Index) SkipAbsent(r Range, markers bool, maxRows int) (a Absent, err error) {
	lower, upper := r.bounds()
	skip := len(nameKey(nil, r.Bucket, ""))
	pending := &run{from: string(lower), to: string(upper), markers: markers, isPending: true}
	known := x.absent.begin(pending)
	end := string(lower) // All rows before this key are absent.
	hasJumped := false
	var l Listing
	err = x.walk(lower, upper, func(key, row []byte) (seek []byte, more bool, err error) {
		end = string(key)
		for len(known) > 0 && known[0].to <= end {
			known = known[1:]
		}
		if len(known) > 0 && known[0].covers(key) {
			end, hasJumped = min(known[0].to, string(upper)), true
			return []byte(end), end < string(upper), nil
		}
		if err := l.parse(row); err != nil || a.Rows == maxRows || pending.shows(&l.ReplicaState) {
			return nil, false, err
		}
		a.Rows++
		a.Last, end = end[skip:], end+"\x00"
		return nil, true, nil
	})
	a.Next = end[skip:]
	if err != nil || a.Rows < minRun && !hasJumped {
		end = pending.from
	}
	x.absent.end(pending, end)
	return a, err
}
