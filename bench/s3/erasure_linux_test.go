package main

import (
	"strings"
	"testing"
	"time"
)

// TestCompareErasure runs each workload briefly, on Foci and on MinIO if it is installed.
func TestCompareErasure(t *testing.T) {
	var out strings.Builder
	if err := compareErasure(t.Context(), &out, options{dir: t.TempDir(), time: 100 * time.Millisecond, runs: 1, codedMiB: 5}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"\nput 4 MiB", "\nbytes on disk per byte, 5 MiB", "\nKiB read from disk", "\nget 5 MiB with two nodes down"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the table lacks %q", want)
		}
	}
	t.Log("\n" + out.String())
}
