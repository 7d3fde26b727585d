// Package latency provides duration histograms that are cheap enough for the
// hot path. An observation costs two atomic additions and no allocation.
//
// The package starts no goroutines. No other lock is taken while Keyed.mu is held.
package latency

import (
	"sync/atomic"
	"time"
)

// Bounds are the upper bounds of the buckets. An overflow bucket counts longer durations.
var Bounds = [...]time.Duration{
	100 * time.Microsecond, 300 * time.Microsecond,
	time.Millisecond, 3 * time.Millisecond, 10 * time.Millisecond, 30 * time.Millisecond, 100 * time.Millisecond, 300 * time.Millisecond,
	time.Second, 3 * time.Second, 10 * time.Second,
}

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
type Counts struct {
	Buckets [len(Bounds) + 1]uint64 `json:"buckets"` // non-cumulative counts per entry of [Bounds], then the overflow bucket
	Sum     time.Duration           `json:"sum_ns"`
}

// Counts returns a snapshot.
func (h *Histogram) Counts() Counts {
	c := Counts{Sum: time.Duration(h.sum.Load())}
	for i := range h.buckets {
		c.Buckets[i] = h.buckets[i].Load()
	}
	return c
}

// Total returns the number of recorded durations.
func (c *Counts) Total() (n uint64) {
	for _, b := range c.Buckets {
		n += b
	}
	return n
}

// Add adds the durations of another histogram.
func (c *Counts) Add(o *Counts) {
	for i := range c.Buckets {
		c.Buckets[i] += o.Buckets[i]
	}
	c.Sum += o.Sum
}

var start = time.Now()

// Now returns the monotonic time since the process started. The result uses less memory than a
// [time.Time] and takes half as long to obtain.
func Now() time.Duration { return time.Since(start) }
