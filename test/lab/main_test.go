package lab

import (
	"os"
	"testing"
)

func TestMain(m *testing.M) { os.Exit(Main(m)) }

// parallelUnlessFull marks a test as parallel, except in the full scenario, in which the test checks times or rates.
func parallelUnlessFull(t *testing.T) {
	if !Full() {
		t.Parallel()
	}
}
