package client_test

import (
	"flag"
	"os"
	"slices"
	"testing"

	"go.uber.org/goleak"
)

// TestMain finds goroutines that outlive the tests. A check of a model here
// writes to real disks, so there are fewer of them than usual unless asked for.
func TestMain(m *testing.M) {
	if dir := os.Getenv(apartDir); dir != "" {
		if err := serveApart(dir); err != nil {
			_, _ = os.Stderr.WriteString(err.Error() + "\n")
			os.Exit(1)
		}
		return
	}
	for name, value := range map[string]string{"rapid.checks": "25", "test.parallel": "4"} { // most tests wait more than they compute
		if err := flag.Set(name, value); err != nil {
			panic(err)
		}
	}
	if slices.Contains(os.Args, "-test.short=true") { // CI uses -short with the race detector, where four tests starve each other.
		_ = flag.Set("test.parallel", "2") // The flag exists, as the loop has shown.
	}
	flag.Parse()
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
