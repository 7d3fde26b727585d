package client

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestProbePaths has nodes in one and in two tables try each other's addresses, for several who
// ask at the same time.
func TestProbePaths(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		k := testcluster.Start(t, testcluster.Config{Tables: [][]foci.Table{{0, 1}, {0, 1}, {0}}, Groups: 3})
		c, err := Dial(t.Context(), Config{Network: bubble.Net(t), Remotes: k.Addrs[:1]})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		// Dial returns with the first link, possibly before the nodes have connected to each other.
		testwait.True(t, time.Minute, "the client reaches every node", func() bool {
			nodes, err := c.Nodes(t.Context())
			return err == nil && len(nodes) == 3 && !slices.ContainsFunc(nodes, func(n NodeStatus) bool { return !n.Up })
		})
		var asking sync.WaitGroup
		for range 3 {
			asking.Go(func() {
				all, err := peer.ProbePaths(t.Context(), c)
				if err != nil || len(all) != 4 {
					t.Errorf("%d reports, %v; want those of the client and three nodes", len(all), err)
					return
				}
				for i, want := range []int{3, 3, 3, 2} { // the client uses table 0
					r := &all[i]
					if r.Is == nil || len(r.Is.Probes) != want {
						t.Errorf("%s: %+v, %s; want %d addresses", r.Name, r.Is, r.Error, want)
						continue
					}
					for _, p := range r.Is.Probes {
						if p.Error != "" || p.Long != "" {
							t.Errorf("%s: %+v", r.Name, p)
						}
					}
				}
			})
		}
		asking.Wait()
	})
}
