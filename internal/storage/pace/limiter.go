package pace

import (
	"sync/atomic"
	"time"

	"github.com/foci-store/foci/internal/core/rate"
)

// Limiter decides how long background work rests. Any goroutine may call SetRate and Rate. The other methods and
// the fields belong to the goroutine that does the work.
type Limiter struct {
	Urgent     bool // Urgent ignores the limit, for example because the disk is nearly full.
	Backlogged bool // Backlogged allows the full rate even under foreground load, because the work is piling up.

	rate    atomic.Int64
	work    rate.Limiter
	resumed time.Time // resumed is the start of the current stretch of work.
}

// SetRate sets the limit in bytes per second. A negative value means no limit.
func (p *Limiter) SetRate(bytes int64) { p.rate.Store(bytes) }

// Rate returns the limit that was passed to [Limiter.SetRate].
func (p *Limiter) Rate() int64 { return p.rate.Load() }

// busySleepRatio is the ratio of rest time to work time under foreground load. It limits the CPU time
// of the work as well as its I/O.
const busySleepRatio = 7

// Wait sleeps until the given number of bytes may be copied. It returns false if the stop channel
// is closed meanwhile.
func (p *Limiter) Wait(bytes int64, busy bool, stop <-chan struct{}) bool {
	limit := p.Rate()
	if limit < 0 || p.Urgent {
		return true
	}
	now := time.Now()
	delay := rate.Cost(bytes, limit)
	if busy && !p.Backlogged {
		delay = busySleepRatio * max(delay, now.Sub(p.resumed))
	}
	d := p.work.Charge(now, delay) - paceSlack
	ok := d <= paceStep || Sleep(d, stop)
	p.Resume()
	return ok
}

// Resume starts a new stretch of work. Earlier time does not count as work.
func (p *Limiter) Resume() { p.resumed = time.Now() }

// Sleep waits for d. It returns false if stop is closed first.
func Sleep(d time.Duration, stop <-chan struct{}) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-stop:
		return false
	}
}

// paceSlack is the most idle time that the work may make up for with a burst.
const paceSlack = 20 * time.Millisecond

// paceStep is the shortest sleep. Timers are not more precise than this.
const paceStep = 2 * time.Millisecond
