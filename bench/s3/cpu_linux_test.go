package main

import (
	"os"
	"syscall"
	"testing"
	"time"
)

// TestProcessCPU checks that the clock of a process lies between two readings of getrusage.
func TestProcessCPU(t *testing.T) {
	usage := func() time.Duration {
		var u syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
			t.Fatal(err)
		}
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	const rounding = 2 * time.Microsecond
	before := usage()
	got, err := processCPU(os.Getpid())
	if after := usage(); err != nil || got < before || got > after+rounding {
		t.Errorf("processCPU = %v, %v; want a time from %v to %v", got, err, before, after)
	}
}
