package client_test

import (
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// TestAskAll counts the version queries of a read: two of three groups are enough, and a session
// with AskAll asks all of them. The object does not exist, so no request for content is counted. A
// late response causes an extra query, so the test checks the read that sent the fewest queries.
func TestAskAll(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		conn := c.dialWith(client.Config{})
		put(t, conn.Session(ackAll), "first", nil) // All nodes are linked and ready afterwards.
		transmitted := func() uint64 { return peer.Of(conn).Txns().Counters.Transmitted }
		for ask, want := range map[client.AskMode]uint64{0: 2, client.AskAll: 3} {
			s := conn.Session(client.SessionOptions{Ask: ask})
			var queries []uint64
			for range 100 {
				before := transmitted()
				if _, err := s.Stat(t.Context(), name("missing")); foci.KindOf(err) != foci.NotFound {
					t.Fatal("stat of a missing key:", err)
				}
				queries = append(queries, transmitted()-before)
			}
			if slices.Min(queries) != want {
				t.Errorf("mode %v: the reads sent %v queries, want %d", ask, queries, want)
			}
		}
	})
}
