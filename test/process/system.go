package process

import (
	"flag"
	"fmt"
	"os"
)

// SystemOff is the reason that a skipped system test gives.
const SystemOff = "system tests take minutes: set FOCI_SYSTEM=1, or select tests with -run"

// System reports whether the long system suites run. They run if FOCI_SYSTEM is set, or
// if tests were selected with -run. The flags must have been parsed.
func System() bool {
	run := flag.Lookup("test.run")
	return os.Getenv("FOCI_SYSTEM") != "" || run != nil && run.Value.String() != ""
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
