//go:build unix

package usage

import (
	"syscall"
	"time"
)

// Processor returns the user and system CPU time that all threads of this
// process have used.
func Processor() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
