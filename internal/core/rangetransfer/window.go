package rangetransfer

import (
	"cmp"
	"math"
	"slices"

	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	// sampleRows is the number of index rows after which a listing can estimate how many records are missing.
	sampleRows = 1 << 16
	// rowsPerSeek is the number of index rows that can be listed and compared in the time of one seek.
	rowsPerSeek = 2000
	// maxGap is the longest gap in the log that is cheaper to read than to seek over.
	maxGap = 512 << 10
)

// Missing is a record that an old owner has and the backend lacks.
type Missing struct {
	wire.Extent
	IsNew bool // IsNew is set for one record of each object that the backend does not know.
}

// Window sorts the missing records from an old owner's listing, which is in ID order, into the order of that owner's
// log. If the missing records exceed the capacity, the window keeps those that come first in the log, and further
// listings find the rest.
//
// The caller does the following, in order:
//
//  1. Request a page of the listing between From and To, and call [Window.Add] for each missing record.
//  2. Call [Window.EndPage] unless the page is the last. Repeat step 1 if the result is true.
//  3. Copy the records of [Window.Sorted].
//  4. Call [Window.Advance]. Start a new listing if the result is true.
type Window struct {
	From, To wire.LogPosition

	capacity int
	missing  []Missing
	rows     int
	estimate int // estimate is the number of missing records, extrapolated when the window first shrank.
	// horizon is the latest log position that the first listing has reported. Later windows end there, so that a fast
	// writer cannot keep a prefill from ending.
	horizon wire.LogPosition
}

// NewWindow returns a window over the entire log, which holds about the given number of records.
func NewWindow(capacity int) *Window { return &Window{To: wire.LogEnd, capacity: capacity} }

// Add adds a record, unless it lies outside the window.
func (w *Window) Add(m Missing) {
	if m.At < w.From || m.At >= w.To {
		return
	}
	if w.From == 0 {
		w.horizon = max(w.horizon, m.At)
	}
	w.missing = append(w.missing, m)
}

// EndPage ends a page for which the old owner has read the given number of rows. The argument named "listed" is the
// result of [Listed]. EndPage returns false if so few records are missing that seeking to each of them is cheaper than
// finishing the listing.
func (w *Window) EndPage(rows int, listed float64) bool {
	w.rows += rows
	// IDs are hashes, so a listing that has covered x% of the ranges has seen about x% of the window's records.
	slack := w.capacity/16 + 1
	if keep := int(listed*float64(w.capacity)) + slack; len(w.missing) > keep+slack {
		if w.estimate == 0 && listed > 0 {
			w.estimate = int(min(float64(len(w.missing))/listed, math.MaxInt32))
		}
		w.To = max(w.Sorted()[keep].At, w.From+1)
		w.missing = w.missing[:keep]
	}
	return w.To != wire.LogEnd || w.rows < sampleRows || len(w.missing)*rowsPerSeek >= w.rows
}

// Sorted returns the window's records in the order of the log. The result is valid until [Window.Advance].
func (w *Window) Sorted() []Missing {
	slices.SortFunc(w.missing, func(a, b Missing) int { return cmp.Compare(a.At, b.At) })
	return w.missing
}

// Estimate returns about how many records are missing in the entire log. Call it after the first listing.
func (w *Window) Estimate() int { return max(w.estimate, len(w.missing)) }

// Advance moves the window to the rest of the log. It returns false if the window has reached the end.
func (w *Window) Advance() bool {
	w.From, w.To = w.To, wire.LogEnd
	w.missing, w.rows = w.missing[:0], 0
	return w.From <= w.horizon
}

// Listed returns the share of the token ranges that lies below an ID prefix.
func Listed(ranges []ring.TokenRange, prefix uint64) float64 {
	var below, all float64
	for _, a := range ranges {
		all += float64(a.Last-a.First) + 1
		if prefix > a.First {
			below += float64(min(prefix, a.Last) - a.First)
		}
	}
	return below / max(all, 1)
}

// Request returns how many records from the start of the list fit into one [wire.PullAt] with about maxBytes of
// payload. The result is at least 1.
func Request(missing []Missing, maxBytes int64) int {
	headers, payloads := int64(missing[0].Header), int64(missing[0].Length)
	n := 1
	for ; n < min(len(missing), wire.MaxExtents); n++ {
		headers, payloads = headers+int64(missing[n].Header), payloads+int64(missing[n].Length)
		if headers > wire.MaxExtentHeaderBytes || payloads > min(maxBytes, wire.MaxExtentBytes) {
			break
		}
	}
	return n
}

// InSegment returns how many extents at the start of the list lie in one segment, and how many of those extents need
// only a header.
func InSegment(extents []wire.Extent) (n, headers int) {
	for ; n < len(extents) && extents[n].Segment() == extents[0].Segment(); n++ {
		if extents[n].Length == 0 {
			headers++
		}
	}
	return n, headers
}

// Run returns how many extents from the start of the list an old owner should fetch with one read of about maxBytes.
// The result is at least 1.
func Run(extents []wire.Extent, maxBytes int64) int {
	first, n := &extents[0], 1
	for ; n < len(extents); n++ {
		e := &extents[n]
		if e.Segment() != first.Segment() || e.At-extents[n-1].End() > maxGap || int64(e.End()-first.At) > maxBytes {
			break
		}
	}
	return n
}
