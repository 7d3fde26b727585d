//go:build !race

package nowait

import (
	"os"
	"os/exec"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// TestReaderIsPreempted has another process wake a reader while this one is idle. The reader then
// computes on the only processor, and another goroutine must get its turn all the same.
func TestReaderIsPreempted(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	for _, script := range []string{
		"sleep 0.2; echo",                    // after a long silence
		"sleep 0.2; echo; sleep 0.003; echo", // soon after a read that has woken the monitor
	} {
		readAll(t, script)
		var ran atomic.Bool
		go ran.Store(true)
		for began := cpuTime(t); !ran.Load(); {
			if cpuTime(t)-began > 3*time.Second {
				t.Fatalf("%s: the reader keeps its processor", script)
			}
		}
	}
}

// cpuTime returns the CPU time of this process, which does not advance while a busy machine runs
// other processes. Getrusage is a raw call, so it does not wake the runtime's monitor.
func cpuTime(t *testing.T) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		t.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// readAll reads the output of a script to its end, with raw calls alone.
func readAll(t *testing.T, script string) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("sh", "-c", script)
	cmd.Stdout = w
	if err := cmd.Start(); err != nil {
		t.Skipf("it needs a shell to wake this process from outside: %v", err)
	}
	t.Cleanup(func() { _, _ = r.Close(), cmd.Wait() })
	_ = w.Close()
	raw, err := r.SyscallConn()
	if err == nil {
		err = raw.Read(func(fd uintptr) bool {
			for {
				if n, err := Read(fd, make([]byte, 1)); n == 0 {
					return err != syscall.EAGAIN
				}
			}
		})
	}
	if err != nil {
		t.Fatal(err)
	}
}
