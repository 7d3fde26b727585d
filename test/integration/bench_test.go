package integration

import (
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/bench"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// benchSession returns a session on a cluster of one node with three disks. Each node reports the CPU time of the whole
// process, so several nodes would never look idle to a benchmark. For the same reason, callers must not run in parallel.
func benchSession(t *testing.T) *client.Session {
	t.Helper()
	c := testcluster.Start(t, testcluster.Config{Disks: [][]int64{{0, 0, 0}}})
	slow := bubble.SlowNet(t, time.Millisecond) // The benchmarks need durations above zero.
	return dial(t, client.Config{Remotes: c.Addrs, Network: slow, Logger: testcluster.Logger()}).Session(client.SessionOptions{})
}

// TestBenchListing checks that the listing benchmark finds all keys that it has stored.
func TestBenchListing(t *testing.T) {
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		s := benchSession(t)
		for _, keys := range []int64{1, bench.Folders + 50} {
			r, err := bench.Listing(t.Context(), s, keys, 32)
			if err != nil || r.Keys != keys || r.Walk <= 0 || r.PageP99 < r.PageP50 || r.Folders <= 0 {
				t.Errorf("%d keys: %+v, %v", keys, r, err)
			}
		}
	})
}

// TestBenchAll measures a cluster in this process, with a few operations for each row.
func TestBenchAll(t *testing.T) {
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		s := benchSession(t)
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
	})
}
