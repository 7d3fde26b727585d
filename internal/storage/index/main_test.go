package index

import (
	"flag"
	"os"
	"testing"

	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestMain(m *testing.M) {
	checks := testmain.Size("25", "100")
	if testmain.Race { // The race step runs with -short, which divides rapid.checks by five.
		checks = testmain.Size("50", "100")
	}
	if err := flag.Set("rapid.checks", checks); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}
