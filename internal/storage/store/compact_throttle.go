package store

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci/internal/core/rate"
)

// Limits on the copies that compaction has in the commit queue. A single larger record is
// allowed. The busy limits apply under foreground load, so that copies never dominate a batch.
const (
	maxInFlightBytes  = 4 * mib
	busyInFlightBytes = 256 << 10

	maxInFlightRecords  = 512 // each record adds to the commit time of a batch
	busyInFlightRecords = 16
)

// inFlightCopies counts the compaction records that are queued but not yet visible.
type inFlightCopies struct {
	mu      sync.Mutex // guards the fields below
	changed sync.Cond
	records int
	bytes   int64
	err     error // the first failure
}

// enter waits until a record of the given size fits within the byte and record limits.
func (f *inFlightCopies) enter(bytes, maxBytes int64, maxRecords int) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.err == nil && f.records > 0 && (f.bytes+bytes > maxBytes || f.records >= maxRecords) {
		f.changed.Wait()
	}
	if f.err != nil {
		return f.err
	}
	f.records++
	f.bytes += bytes
	return nil
}

func (f *inFlightCopies) leave(bytes int64, err error) {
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
func (f *inFlightCopies) wait() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.records > 0 {
		f.changed.Wait()
	}
	err := f.err
	f.err = nil
	return err
}

func (f *inFlightCopies) len() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.records
}

// compactionPace decides how long compaction rests. Only the compactor's goroutine uses it.
type compactionPace struct {
	rate       *atomic.Int64 // bytes per second; negative means no limit
	urgent     bool          // ignore the limit, because the disk is nearly full
	backlogged bool          // use the full rate even under foreground load, because garbage is growing
	work       rate.Limiter
	resumed    time.Time // start of the current stretch of work
}

// busySleepRatio is the ratio of rest time to work time under foreground load. It limits the CPU time
// of compaction as well as its I/O.
const busySleepRatio = 7

// wait sleeps until the given number of bytes may be copied. It returns false if the stop channel
// is closed meanwhile.
func (p *compactionPace) wait(bytes int64, busy bool, stop <-chan struct{}) bool {
	limit := p.rate.Load()
	if limit < 0 || p.urgent {
		return true
	}
	now := time.Now()
	delay := rate.Cost(bytes, limit)
	if busy && !p.backlogged {
		delay = busySleepRatio * max(delay, now.Sub(p.resumed))
	}
	d := p.work.Charge(now, delay) - paceSlack
	ok := d <= paceStep || sleep(d, stop)
	p.resume()
	return ok
}

// resume starts a new stretch of work. Earlier time does not count as work.
func (p *compactionPace) resume() { p.resumed = time.Now() }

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
