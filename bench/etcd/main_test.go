package main

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"
)

func TestMain(m *testing.M) {
	beMember()
	os.Exit(m.Run())
}

// TestMeasure: each load runs on both for a moment, and the table has the rows of docs/reference/performance.md.
func TestMeasure(t *testing.T) {
	var out bytes.Buffer
	b := bench{out: &out, dir: t.TempDir(), time: 20 * time.Millisecond, rounds: 1}
	if err := b.measure(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Log("\n" + out.String())
	page, err := os.ReadFile("../../docs/reference/performance.md")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(out.String()) {
		cells := strings.Split(line, "|")
		if len(cells) != 7 {
			t.Fatalf("%d cells in %s", len(cells)-2, line)
		}
		if row := "|" + cells[1] + "|"; !strings.Contains(string(page), row) {
			t.Errorf("docs/reference/performance.md has no row %s", row)
		}
	}
}
