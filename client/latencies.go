package client

import (
	"math"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/latency"
)

// Latencies counts durations by their length.
type Latencies struct {
	// Buckets are the numbers of those up to 100 µs, 300 µs, 1 ms, 3 ms and so on to 10 s; the
	// last is of longer ones.
	Buckets []uint64      `json:"buckets"`
	Sum     time.Duration `json:"sum_ns"`
}

// Quantile is a duration that a share q of them did not exceed: the upper end of a bucket. It
// is 0 if there are none, and [math.MaxInt64] for more than 10 s.
func (l *Latencies) Quantile(q float64) time.Duration {
	total := uint64(0)
	for _, n := range l.Buckets {
		total += n
	}
	below := uint64(0)
	for i, n := range l.Buckets {
		if below += n; n > 0 && float64(below) >= q*float64(total) {
			if i >= len(latency.Bounds) {
				return math.MaxInt64
			}
			return latency.Bounds[i]
		}
	}
	return 0
}

// Add adds other durations.
func (l *Latencies) Add(o *Latencies) {
	l.Buckets = append(l.Buckets, make([]uint64, max(0, len(o.Buckets)-len(l.Buckets)))...)
	for i, n := range o.Buckets {
		l.Buckets[i] += n
	}
	l.Sum += o.Sum
}

// ServedClass is the requests of one class that a process has answered to its peers since its
// start.
type ServedClass struct {
	Class  foci.Class `json:"class"`
	Done   uint64     `json:"done"`
	Failed uint64     `json:"failed"` // answered with an error
	Took   Latencies  `json:"took"`
}

// ServedStatus is the requests of one method and class that a process has answered with
// one result, since its start.
type ServedStatus struct {
	Class  foci.Class `json:"class"`
	Method string     `json:"method"`
	Result string     `json:"result"` // done, or the kind of the error
	Took   Latencies  `json:"took"`
}
