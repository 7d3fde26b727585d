package bench

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Op is one kind of operation of a load.
type Op struct {
	Name string
	Size int64                                    // bytes transferred per operation
	Do   func(ctx context.Context, i int64) error // runs the i-th operation of the load
}

// Load runs operations from several goroutines and records their latencies.
type Load struct {
	Ops         []Op // each operation is one of these, chosen at random
	Count       int64
	Concurrency int
	Time        time.Duration // time limit, after which no operation starts; 0 means no limit
}

// The latency histogram covers one microsecond to one hour, with three significant digits.
const (
	lowestLatency  = int64(time.Microsecond)
	highestLatency = int64(time.Hour)
	latencyDigits  = 3
)

// Result summarizes one kind of operation. Latencies are in microseconds and cover only successful
// operations.
type Result struct {
	Op        string  `json:"op"`
	Count     int64   `json:"count"`
	Errors    int64   `json:"errors"`
	FirstErr  string  `json:"first_error,omitempty"`
	PerSecond float64 `json:"ops_per_second"`
	Bytes     float64 `json:"bytes_per_second"`
	P50       float64 `json:"p50_us"`
	P99       float64 `json:"p99_us"`
	P999      float64 `json:"p999_us"`
	Max       float64 `json:"max_us"`
}

// tally counts one kind of operation for one worker.
type tally struct {
	hist   *hdrhistogram.Histogram
	errors int64
	first  error
}

func newTallies(n int) []tally {
	t := make([]tally, n)
	for i := range t {
		t[i].hist = hdrhistogram.New(lowestLatency, highestLatency, latencyDigits)
	}
	return t
}

// Run starts operations until Count is reached, Time has passed or operations keep failing, and
// then waits for those in flight. It also returns when ctx is canceled.
func (l *Load) Run(ctx context.Context) []Result {
	var next, failed atomic.Int64 // failed counts failures since the last success
	perWorker := make([][]tally, l.Concurrency)
	began := time.Now()
	over := func(i int64) bool { // the first operation runs however short the time is
		return ctx.Err() != nil || i > 0 && l.Time > 0 && time.Since(began) > l.Time || failed.Load() >= maxConsecutiveFailures*int64(l.Concurrency)
	}
	var workers sync.WaitGroup
	for w := range l.Concurrency {
		perWorker[w] = newTallies(len(l.Ops))
		workers.Go(func() {
			for i := next.Add(1) - 1; i < l.Count && !over(i); i = next.Add(1) - 1 {
				kind := rand.IntN(len(l.Ops))
				if perWorker[w][kind].measure(ctx, l.Ops[kind], i) {
					failed.Store(0)
				} else {
					failed.Add(1)
				}
			}
		})
	}
	workers.Wait()
	took := time.Since(began)
	total := newTallies(len(l.Ops))
	for _, t := range perWorker {
		for kind := range t {
			total[kind].add(&t[kind])
		}
	}
	out := make([]Result, len(l.Ops))
	for kind, op := range l.Ops {
		out[kind] = total[kind].result(op, took)
	}
	return out
}

// maxConsecutiveFailures is the number of consecutive failures per worker that ends a load. It is
// small because each failure may take a full timeout.
const maxConsecutiveFailures = 4

// measure runs one operation, records its latency or error, and reports whether it succeeded.
func (t *tally) measure(ctx context.Context, op Op, i int64) bool {
	began := time.Now()
	if err := op.Do(ctx, i); err != nil {
		t.errors++
		if t.first == nil {
			t.first = err
		}
		return false
	}
	took := time.Since(began).Nanoseconds()
	// RecordValue cannot fail, because the value is clamped to the histogram's range.
	_ = t.hist.RecordValue(min(max(took, lowestLatency), highestLatency))
	return true
}

func (t *tally) add(o *tally) {
	t.hist.Merge(o.hist)
	t.errors += o.errors
	if t.first == nil {
		t.first = o.first
	}
}

func (t *tally) result(op Op, took time.Duration) Result {
	micros := func(ns int64) float64 { return float64(ns) / 1e3 }
	n := t.hist.TotalCount()
	rate := rateOf(n, int(op.Size), took)
	r := Result{
		Op: op.Name, Count: n, Errors: t.errors, PerSecond: rate.PerSecond, Bytes: rate.Bytes,
		P50: micros(t.hist.ValueAtPercentile(50)), P99: micros(t.hist.ValueAtPercentile(99)),
		P999: micros(t.hist.ValueAtPercentile(99.9)), Max: micros(t.hist.Max()),
	}
	if t.first != nil {
		r.FirstErr = t.first.Error()
	}
	return r
}
