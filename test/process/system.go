package process

import (
	"flag"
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
