package store

import (
	"flag"
	"os"
	"runtime/debug"
	"testing"

	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestMain sets the defaults of the test binary. Most tests are parallel. A test stays serial if it measures memory or
// changes the garbage collector, or if it polls in a loop, which would use a CPU for as long as other tests delay it.
func TestMain(m *testing.M) {
	testmain.Parallel()
	if !testmain.Race { // The race step runs with -short, which already divides rapid.checks by five.
		if err := flag.Set("rapid.checks", testmain.Size("10", "100")); err != nil {
			panic(err)
		}
	}
	if !testmain.Race { // The race detector multiplies the memory use.
		debug.SetGCPercent(300)
	}
	os.Exit(m.Run())
}
