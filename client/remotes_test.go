package client_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestRemotesInTheirOrder names two nodes by addresses in different route tables, in both
// orders. The client uses the table of the first, whichever answers sooner, and leaves it
// when it fails.
func TestRemotesInTheirOrder(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterIn(t, [][]foci.Table{{0, 1}, {0, 1}, {0, 1}}, 3, nil)
		for _, order := range [][]foci.Table{{1, 0}, {0, 1}} {
			remotes := []string{c.remotesIn(order[0])[0], c.remotesIn(order[1])[1]}
			cl := c.dialWith(client.Config{Remotes: remotes})
			testwait.Until(t, patience, "the table of the first remote is used, and the other known", func() error {
				for _, r := range peer.Routes(cl) {
					if len(r.Tables) != 2 {
						return fmt.Errorf("%s has tables %+v", r.Name, r.Tables)
					}
					if i := slices.IndexFunc(r.Classes, func(c report.ClassTable) bool { return c.Table != order[0] }); i >= 0 {
						return fmt.Errorf("%s: %+v", r.Name, r.Classes[i])
					}
				}
				return nil
			})
		}
	})
}
