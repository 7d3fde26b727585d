package main

import (
	"strings"
	"testing"
	"time"
)

// TestCompare: each load runs for a moment, on Foci and on the systems that are installed.
func TestCompare(t *testing.T) {
	var out strings.Builder
	if err := compare(t.Context(), &out, options{dir: t.TempDir(), time: 100 * time.Millisecond, runs: 1}); err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(out.String(), "\n"); n != 1+4*len(sizes) {
		t.Errorf("%d lines, want a heading and %d", n, 4*len(sizes))
	}
	t.Log("\n" + out.String())
}
