package report

import (
	"math"
	"time"

	"github.com/foci-store/foci"
)

// Latencies is a histogram of durations.
type Latencies struct {
	// Buckets counts the durations up to 100 µs, 300 µs, 1 ms, 3 ms and so on up to 10 s. The last
	// bucket counts longer durations. The counts are not cumulative.
	Buckets []uint64      `json:"buckets"`
	Sum     time.Duration `json:"sum_ns"`
}

// latencyBounds holds the upper bounds of all buckets of [Latencies] except the last.
var latencyBounds = [...]time.Duration{
	100 * time.Microsecond, 300 * time.Microsecond,
	time.Millisecond, 3 * time.Millisecond, 10 * time.Millisecond, 30 * time.Millisecond, 100 * time.Millisecond, 300 * time.Millisecond,
	time.Second, 3 * time.Second, 10 * time.Second,
}

// Total returns the number of recorded durations.
func (l *Latencies) Total() (n uint64) {
	for _, count := range l.Buckets {
		n += count
	}
	return n
}

// Quantile returns the upper bound of the bucket that contains quantile q. It returns 0 for an
// empty histogram, and [math.MaxInt64] if the quantile is above 10 s.
func (l *Latencies) Quantile(q float64) time.Duration {
	total, below := l.Total(), uint64(0)
	for i, n := range l.Buckets {
		if below += n; n > 0 && float64(below) >= q*float64(total) {
			if i >= len(latencyBounds) {
				return math.MaxInt64
			}
			return latencyBounds[i]
		}
	}
	return 0
}

// Add merges o into l.
func (l *Latencies) Add(o *Latencies) {
	l.Buckets = append(l.Buckets, make([]uint64, max(0, len(o.Buckets)-len(l.Buckets)))...)
	for i, n := range o.Buckets {
		l.Buckets[i] += n
	}
	l.Sum += o.Sum
}

// ServedClass counts the requests of one class that a process has served since it started.
type ServedClass struct {
	Class  foci.Class `json:"class"`
	Done   uint64     `json:"done"`
	Failed uint64     `json:"failed"` // answered with an error
	Took   Latencies  `json:"took"`
}

// ServedStatus counts the requests with one method, class and result that a process has served
// since it started. Latency is measured from the first frame of a request until its reply is ready.
type ServedStatus struct {
	Class  foci.Class `json:"class"`
	Method string     `json:"method"` // "unknown" for every method that the process does not know
	Result string     `json:"result"` // "done" on success, or else the error kind
	Took   Latencies  `json:"took"`
}
