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

// armMonitor runs before each raw call, so that the caller can still be
// preempted afterwards. Preemption is done by the runtime's monitor, which in
// an idle process sleeps until an ordinary system call or the earliest timer it
// knows of. armMonitor therefore sets a timer, and makes an ordinary call so
// that the monitor sees the timer.
func armMonitor() {
	if armed.Load() || !armed.CompareAndSwap(false, true) {
		return
	}
	alarm.Reset(monitorSleep)
	_, _, _ = unix.Syscall(unix.SYS_GETPID, 0, 0, 0) // never fails
}
