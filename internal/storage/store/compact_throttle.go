package store

import (
	"sync"
	"sync/atomic"
	"time"
)

// Limits on the copies that compaction has in the commit queue. A single larger record is
// allowed. The busy limits apply under foreground load, so that copies never dominate a batch.
const (
	maxFlight  = 4 * mib
	busyFlight = 256 << 10

	maxFlightRecords = 512 // each record adds to the commit time of a batch
	busyRecords      = 16
)

// flight counts the compaction records that are queued but not yet visible.
type flight struct {
	mu      sync.Mutex // guards the fields below
	changed sync.Cond
	records int
	bytes   int64
	err     error // the first failure
}

// enter waits until a record of the given size fits within the byte and record limits.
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

// wait blocks until all records have finished, then returns and clears the first error.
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

// pace is the rate limiter of compaction. Only the compactor's goroutine uses it.
type pace struct {
	rate    *atomic.Int64 // bytes per second; negative means no limit
	urgent  bool          // ignore the limit, because the disk is nearly full
	pressed bool          // use the full rate even under foreground load, because garbage is growing
	next    time.Time
	resumed time.Time // start of the current stretch of work
}

// busyRest is the ratio of rest time to work time under foreground load. It limits the CPU time
// of compaction as well as its I/O.
const busyRest = 7

// wait sleeps until the given number of bytes may be copied. It returns false if the stop channel
// is closed meanwhile.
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

// resume starts a new stretch of work. Earlier time does not count as work.
func (p *pace) resume() { p.resumed = time.Now() }

// sleep waits for d. It returns false if stop is closed first.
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

// paceSlack is the most idle time that compaction may make up for with a burst.
const paceSlack = 20 * time.Millisecond

// paceStep is the shortest sleep. Timers are not more precise than this.
const paceStep = 2 * time.Millisecond
