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

// armMonitor runs before each raw call, so that the caller can still be preempted afterwards. The runtime's monitor
// does the preemption. In an idle process, the monitor sleeps until the next ordinary system call, or until the
// earliest timer that it knows of is due. armMonitor therefore sets a timer, and makes an ordinary call so that the
// monitor sees the timer.
func armMonitor() {
	if armed.Load() || !armed.CompareAndSwap(false, true) {
		return
	}
	alarm.Reset(monitorSleep)
	_, _, _ = unix.Syscall(unix.SYS_GETPID, 0, 0, 0) // never fails
}
