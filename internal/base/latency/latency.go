// Package latency provides duration histograms that are cheap enough for the
// hot path. An observation costs two atomic additions and no allocation.
//
// The package starts no goroutines. No other lock is taken while Keyed.mu is held.
package latency

import (
	"sync/atomic"
	"time"

	"github.com/foci-store/foci/internal/protocol/report"
)

// Bounds are the upper bounds of the buckets. An overflow bucket counts longer durations.
var Bounds = report.LatencyBounds()

// Histogram counts durations. Its zero value is empty and ready for use.
type Histogram struct {
	buckets [len(Bounds) + 1]atomic.Uint64
	sum     atomic.Int64
}

// Observe counts one duration.
func (h *Histogram) Observe(d time.Duration) {
	i := 0
	for i < len(Bounds) && d > Bounds[i] {
		i++
	}
	h.buckets[i].Add(1)
	h.sum.Add(int64(d))
}

// Counts is a snapshot of a histogram.
type Counts = report.Latencies

// Empty returns the snapshot of an empty histogram. Unlike the zero Counts, it lists every bucket.
func Empty() Counts { return Counts{Buckets: make([]uint64, len(Bounds)+1)} }

// Counts returns a snapshot.
func (h *Histogram) Counts() Counts {
	c := Empty()
	c.Sum = time.Duration(h.sum.Load())
	for i := range h.buckets {
		c.Buckets[i] = h.buckets[i].Load()
	}
	return c
}

var start = time.Now()

// Now returns the monotonic time since the process started. The result uses less memory than a
// [time.Time] and takes half as long to obtain.
func Now() time.Duration { return time.Since(start) }
