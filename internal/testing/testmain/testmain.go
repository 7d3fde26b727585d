// Package testmain holds the settings that apply to a whole test binary: how many tests run at once, and
// how large the sweeps are. The package has no state, goroutines or locks.
package testmain

import (
	"flag"
	"os"
	"runtime"
	"strconv"
)

// waitingTests is the number of tests that keep one CPU busy if the tests mostly wait.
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

// Size returns full if FOCI_FULL is set, as in the nightly run, and otherwise returns usual. Use Size for
// a number of repetitions or an amount of data. The usual size must still reach every case that the test checks.
func Size[T any](usual, full T) T {
	if os.Getenv("FOCI_FULL") != "" {
		return full
	}
	return usual
}
