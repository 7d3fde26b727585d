package node_test

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// TestClientsLayout: all nodes were put back from older copies, and members that store nothing
// remember what came after these. Nodes vote all the same, and the others go on with them.
func TestClientsLayout(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cfg := config(t)
		n := start(t, cfg)
		var clients []*node.Node
		for range 3 {
			c := member(t, func(c *node.Config) {
				c.Role, c.Layout = foci.RoleClient, cfg.Layout.Clone()
				c.Layout.Record(time.Unix(1, 0), "a change that is forgotten")
			}, at(n))
			whole(t, n, c)
			clients = append(clients, c)
		}
		soon(t, "the layout is changed", func() bool {
			_, err := n.ChangeLayout(t.Context(), &layout.Change{Weights: map[foci.BackendID]uint32{cfg.Layout.Backends[0].ID: 50}}, true)
			if err != nil {
				t.Log(err)
			}
			return err == nil
		})
		for _, c := range clients {
			soon(t, "a client has the layout", func() bool { return c.Layout().Epoch == n.Layout().Epoch })
		}
		if why := n.Status().NotVoting; why != "" {
			t.Error(why)
		}
	})
}
