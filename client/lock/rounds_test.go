package lock_test

import (
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// servedBy returns the number of requests of each method that the nodes have served.
func servedBy(t *testing.T, requester *client.Client) map[string]uint64 {
	t.Helper()
	all, err := peer.Mesh(t.Context(), requester)
	must(t, err)
	n := map[string]uint64{}
	for _, p := range all {
		if p.Is == nil {
			t.Fatalf("%s does not answer: %s", p.Name, p.Error)
		}
		for _, s := range p.Is.Served {
			for _, took := range s.Took.Buckets {
				n[s.Method] += took
			}
		}
	}
	return n
}

// TestRoundTrips: to lock and to unlock without others takes one round trip each, after the first time.
func TestRoundTrips(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		m, requester := c.session(time.Minute).Mutex("alone"), c.dial()
		once := func() {
			t.Helper()
			held, err := m.Lock(t.Context())
			if err == nil {
				err = held.Unlock(t.Context())
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		once()
		before := servedBy(t, requester)
		const times = 20
		for range times {
			once()
		}
		after := servedBy(t, requester)
		// The slowest replica may count the requests of the first call after the baseline was taken.
		if reads, promises := after["query"]-before["query"], after["prepare"]-before["prepare"]; reads > 3 || promises > 3 {
			t.Errorf("%d queries and %d prepares for %d times", reads, promises, times)
		}
	})
}
