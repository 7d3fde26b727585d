package nowait

import (
	"sync/atomic"
	"time"

	"github.com/foci-store/foci/internal/core/mutant"
)

// ordinaryEvery is how often a call is an ordinary one. The runtime's monitor sleeps once the
// process has been idle, and only such a call or a timer wakes it. While it sleeps no goroutine
// is preempted, so a connection that always has more to read would stall all others.
const ordinaryEvery = 10 * time.Millisecond

var (
	started      = time.Now()
	lastOrdinary atomic.Int64 // nanoseconds since started
)

// bypass reports whether the next call bypasses the scheduler.
func bypass() bool {
	if !supported {
		return false
	}
	now := time.Since(started)
	if now-time.Duration(lastOrdinary.Load()) < ordinaryEvery || mutant.On(mutant.MonitorSleeps) {
		return true
	}
	lastOrdinary.Store(int64(now))
	return false
}
