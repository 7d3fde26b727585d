// Package testmain holds the settings that apply to a whole test binary: which tests run, how many run at once, and
// how large the sweeps are. The package has no state, goroutines or locks.
package testmain

import (
	"flag"
	"os"
	"runtime"
	"runtime/pprof"
	"strconv"
	"testing"
)

// waitingTests is how many tests it takes to keep one CPU busy, given that each test mostly waits.
const waitingTests = 4

// maxParallel bounds the ports, files and memory that the clusters of one test binary use.
const maxParallel = 16

// Parallel lets several parallel tests run for each CPU, because tests of a cluster mostly wait. Call Parallel
// in TestMain before the flags are parsed, so that -parallel still applies. Under the race detector, the same
// tests are limited by the CPU, so Parallel keeps the default.
func Parallel() {
	if Race {
		return
	}
	limit := min(waitingTests*runtime.GOMAXPROCS(0), maxParallel)
	if err := flag.Set("test.parallel", strconv.Itoa(limit)); err != nil {
		panic(err)
	}
}

// Size chooses between the usual and the full size. It returns the full size if FOCI_FULL is set, as in the nightly
// run. Use Size for a number of repetitions or an amount of data. The usual size must still reach every case that the
// test checks.
func Size[T any](usual, full T) T {
	if isFull() {
		return full
	}
	return usual
}

func isFull() bool { return os.Getenv("FOCI_FULL") != "" }

// SystemOff is the message with which a slow test is skipped.
const SystemOff = "slow tests are off: set FOCI_SYSTEM=1, or select tests with -run"

// System reports whether the slow tests and the system suites run. They run if FOCI_SYSTEM or FOCI_FULL is set, or
// if tests were selected with -run. The flags must have been parsed.
func System() bool {
	run := flag.Lookup("test.run")
	return os.Getenv("FOCI_SYSTEM") != "" || isFull() || run != nil && run.Value.String() != ""
}

// Slow skips a test unless [System] reports true. Call Slow at the start of a test that needs more than about a third of
// a second of CPU time, or that waits for seconds. Do not call Slow in the only test of a feature.
//
// Slow also labels the test's goroutine for CPU profiles. The nodes that the test starts inherit the label, so
// "go tool pprof -tags" shows the CPU time of each slow test, even if the tests run in parallel.
func Slow(t testing.TB) {
	t.Helper()
	if !System() {
		t.Skip(SystemOff)
	}
	pprof.SetGoroutineLabels(pprof.WithLabels(t.Context(), pprof.Labels("test", t.Name())))
}
