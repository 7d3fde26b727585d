package bench_test

import (
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/bench"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestAll measures a cluster in this process, with a few operations for each row.
func TestAll(t *testing.T) {
	testmain.Slow(t)
	s := dial(t)
	steps := 0
	r, err := bench.All(t.Context(), s, &bench.AllOptions{Runs: 2, Count: 3, Time: time.Minute, Progress: func(string) { steps++ }})
	if err != nil {
		t.Fatal(err)
	}
	if r.Files != 3 || steps != 16 || len(r.Rows) != 8 {
		t.Errorf("%d files, %d steps, %d rows", r.Files, steps, len(r.Rows))
	}
	for _, w := range r.Rows {
		if w.Count != 3 || w.Errors != 0 || w.PerSecond <= 0 || w.P50 <= 0 || w.Spread < 1 || w.Client <= 0 || w.Nodes <= 0 || w.Ratio != 0 {
			t.Errorf("%+v", w)
		}
	}
	for it, err := range s.List(t.Context(), bench.Bucket, client.ListOptions{}) {
		t.Fatalf("%v stays, %v", it.Key, err)
	}
}
