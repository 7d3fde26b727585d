//go:build unix

package usage

import (
	"syscall"
	"time"
)

// Processor is the processor time of this process since its start, in user and in
// system mode, of all threads.
func Processor() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
