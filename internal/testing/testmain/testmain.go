// Package testmain holds the settings that apply to a whole test binary: how many tests run at once, and
// how large the sweeps are. The package has no state, goroutines or locks.
package testmain

import (
	"flag"
	"os"
	"runtime"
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

// Size returns its argument full if FOCI_FULL is set, as in the nightly run, and its argument usual otherwise. Use
// Size for a number of repetitions or an amount of data. The usual size must still reach every case that the test
// checks.
func Size[T any](usual, full T) T {
	if os.Getenv("FOCI_FULL") != "" {
		return full
	}
	return usual
}

// SystemOnly skips a long test unless FOCI_SYSTEM is set, as it is in CI. The reason says why the test is long.
func SystemOnly(t testing.TB, reason string) {
	t.Helper()
	if os.Getenv("FOCI_SYSTEM") == "" {
		t.Skip(reason + ": set FOCI_SYSTEM=1")
	}
}
