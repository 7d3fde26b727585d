package lock_test

import (
	"testing"
	"time"
)

// TestRoundTrips: to lock and to unlock without others takes one round trip each, after the first time.
func TestRoundTrips(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	m, requester := c.session(time.Minute).Mutex("alone"), c.dial()
	served := func() (n map[string]uint64) {
		t.Helper()
		n = map[string]uint64{}
		all, err := requester.Mesh(t.Context())
		if err != nil {
			t.Fatal(err)
		}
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
	before := served()
	const times = 20
	for range times {
		once()
	}
	after := served()
	// Each time that the test stands still for seconds takes promises once more.
	if reads, promises := after["query"]-before["query"], after["prepare"]-before["prepare"]; reads > times/2 || promises > times/2 {
		t.Errorf("%d queries and %d prepares for %d times", reads, promises, times)
	}
}
