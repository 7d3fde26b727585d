package index

import (
	"flag"
	"os"
	"testing"

	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestMain(m *testing.M) {
	if !testmain.Race { // The race step runs with -short, which already divides rapid.checks by five.
		if err := flag.Set("rapid.checks", testmain.Size("25", "100")); err != nil {
			panic(err)
		}
	}
	os.Exit(m.Run())
}
