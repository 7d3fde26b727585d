package bench_test

import (
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/bench"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// dial returns a session on a cluster of one node with three disks, which ends with the test. Each node reports the CPU
// time of the whole process, so several nodes would never look idle to a benchmark.
func dial(t *testing.T) *client.Session {
	t.Helper()
	c, err := testcluster.New(testcluster.Config{Dir: t.TempDir(), Disks: [][]int64{{0, 0, 0}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	cl, err := client.Dial(t.Context(), client.Config{Remotes: c.Addrs, Logger: testcluster.Logger()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cl.Close() })
	return cl.Session(client.SessionOptions{})
}

// TestListing lists what it has put.
func TestListing(t *testing.T) {
	testmain.Slow(t)
	s := dial(t)
	for _, keys := range []int64{1, bench.Folders + 50} {
		r, err := bench.Listing(t.Context(), s, keys, 32)
		if err != nil || r.Keys != keys || r.Walk <= 0 || r.PageP99 < r.PageP50 || r.Folders <= 0 {
			t.Errorf("%d keys: %+v, %v", keys, r, err)
		}
	}
}
