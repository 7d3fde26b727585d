package process

import (
	"flag"
	"fmt"
	"os"
	"strconv"
)

// SystemOff is the reason that a skipped system test gives.
const SystemOff = "system tests take minutes: set FOCI_SYSTEM=1, or select tests with -run"

// System reports whether the long system suites run. They run if FOCI_SYSTEM is set, or
// if tests were selected with -run. The flags must have been parsed.
func System() bool {
	run := flag.Lookup("test.run")
	return os.Getenv("FOCI_SYSTEM") != "" || run != nil && run.Value.String() != ""
}

// UsualParallel is the number of tests with real processes that a small machine runs at once without starving them.
const UsualParallel = 4

// Parallel lets n parallel tests run at once, whatever the number of CPUs. Call Parallel in TestMain before the flags
// are parsed, so that -parallel still applies.
func Parallel(n int) {
	if err := flag.Set("test.parallel", strconv.Itoa(n)); err != nil {
		panic(err)
	}
}

// RunSystem is the TestMain of a long system suite. It builds foci, stores the path in binary, and returns the result of run.
// It does nothing unless [System] reports true.
func RunSystem(run func() int, binary *string) int {
	if flag.Parse(); !System() {
		fmt.Println("skipped:", SystemOff)
		return 0
	}
	dir, err := os.MkdirTemp("", "foci-system-*")
	if err == nil {
		defer os.RemoveAll(dir)
		*binary, err = Build(dir)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return run()
}
