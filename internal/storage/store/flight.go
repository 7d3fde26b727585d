package store

import (
	"sync"
	"sync/atomic"
	"time"
)

// maxFlight is how many bytes of copies compaction has in memory, unless one record is
// longer; busyFlight while others are served, so that no commit batch is mostly copies.
const (
	maxFlight  = 4 * mib
	busyFlight = 256 << 10

	maxFlightRecords = 512 // each takes a while of a commit batch
	busyRecords      = 16
)

// flight is the records that compaction has given to the queue.
type flight struct {
	mu      sync.Mutex // guards the fields below
	changed sync.Cond
	records int
	bytes   int64
	err     error // the first failure
}

// enter waits until there is room for so many bytes.
func (f *flight) enter(bytes, most int64, records int) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.err == nil && f.records > 0 && (f.bytes+bytes > most || f.records >= records) {
		f.changed.Wait()
	}
	if f.err != nil {
		return f.err
	}
	f.records++
	f.bytes += bytes
	return nil
}

func (f *flight) leave(bytes int64, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.records--
	f.bytes -= bytes
	if f.err == nil {
		f.err = err
	}
	f.changed.Broadcast()
}

// wait waits until all records are visible, and returns the first failure. The next
// records begin anew.
func (f *flight) wait() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.records > 0 {
		f.changed.Wait()
	}
	err := f.err
	f.err = nil
	return err
}

func (f *flight) len() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.records
}

// pace bounds how fast compaction copies. One goroutine has it for itself.
type pace struct {
	rate    *atomic.Int64 // bytes each second; negative: no bound
	urgent  bool          // no bound now: the disk is nearly full
	pressed bool          // the whole rate, also while others are served: garbage grows
	next    time.Time
	resumed time.Time // when the work under way has begun
}

// busyRest is how many times longer than it works compaction rests while others are
// served: it takes the time of a processor, too.
const busyRest = 7

// wait waits before so many bytes are copied. It reports false when stop is closed.
func (p *pace) wait(bytes int64, busy bool, stop <-chan struct{}) bool {
	rate := p.rate.Load()
	if rate < 0 || p.urgent {
		return true
	}
	now := time.Now()
	rest := time.Duration(float64(bytes) / float64(rate) * float64(time.Second))
	if busy && !p.pressed {
		rest = busyRest * max(rest, now.Sub(p.resumed))
	}
	if p.next.Before(now.Add(-paceSlack)) {
		p.next = now.Add(-paceSlack)
	}
	p.next = p.next.Add(rest)
	d := p.next.Sub(now)
	ok := d <= paceStep || sleep(d, stop)
	p.resume()
	return ok
}

// resume says that work begins now; what was before is not counted as work.
func (p *pace) resume() { p.resumed = time.Now() }

// sleep waits, and reports false when stop is closed before.
func sleep(d time.Duration, stop <-chan struct{}) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-stop:
		return false
	}
}

// paceSlack is how much time without copies is made up for.
const paceSlack = 20 * time.Millisecond

// paceStep is the shortest wait: timers are not more exact.
const paceStep = 2 * time.Millisecond
