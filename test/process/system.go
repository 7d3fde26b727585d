package process

import (
	"flag"
	"fmt"
	"os"
	"strconv"

	"github.com/foci-store/foci/internal/testing/testmain"
)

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
// It does nothing unless [testmain.System] reports true.
func RunSystem(run func() int, binary *string) int {
	if flag.Parse(); !testmain.System() {
		fmt.Println("skipped:", testmain.SystemOff)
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
