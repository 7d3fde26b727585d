package client_test

import (
	"flag"
	"os"
	"runtime/debug"
	"testing"

	"go.uber.org/goleak"

	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestMain finds goroutines that outlive the tests. Each check of a model-based test sends requests to a cluster, so
// these tests run fewer checks than rapid's default.
func TestMain(m *testing.M) {
	if dir := os.Getenv(apartDir); dir != "" {
		if err := serveApart(dir); err != nil {
			_, _ = os.Stderr.WriteString(err.Error() + "\n")
			os.Exit(1)
		}
		return
	}
	testmain.Parallel()
	if err := flag.Set("rapid.checks", testmain.Size("5", "25")); err != nil {
		panic(err)
	}
	flag.Parse()
	if !testmain.Race { // The race detector multiplies the memory use.
		debug.SetGCPercent(300)
	}
	status := m.Run()
	if err := closeExamples(); err != nil {
		_, _ = os.Stderr.WriteString(err.Error() + "\n")
		status = 1
	}
	if status == 0 {
		if err := goleak.Find(); err != nil {
			_, _ = os.Stderr.WriteString(err.Error() + "\n")
			status = 1
		}
	}
	os.Exit(status)
}
