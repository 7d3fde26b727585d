//go:build !race

package nowait

import (
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// monitorSleep is the longest that the runtime's monitor may sleep after a raw call.
const monitorSleep = 10 * time.Millisecond

var (
	armed atomic.Bool // alarm has not fired yet
	alarm = time.AfterFunc(monitorSleep, func() { armed.Store(false) })
)

// armMonitor precedes each raw call, so that the caller can be preempted afterwards. The monitor
// does the preempting. It falls asleep when the process is idle, until an ordinary call or the
// earliest timer that it has seen. So armMonitor sets a timer, and has the monitor see it.
func armMonitor() {
	if armed.Load() || !armed.CompareAndSwap(false, true) {
		return
	}
	alarm.Reset(monitorSleep)
	_, _, _ = unix.Syscall(unix.SYS_GETPID, 0, 0, 0) // never fails
}
