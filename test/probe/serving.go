package probe

import (
	"context"
	"fmt"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// Serving returns nil if every backend accepts requests, and every node has a link to all other nodes.
func Serving(ctx context.Context, cl *client.Client) error {
	nodes, err := peer.Nodes(ctx, cl)
	if err != nil {
		return err
	}
	for _, n := range nodes {
		if n.Node == nil {
			return fmt.Errorf("node %s: %s", n.Name, n.Error)
		}
		for _, b := range n.Node.Backends {
			if b.NotReady != "" {
				return fmt.Errorf("node %s: %s", n.Name, b.NotReady)
			}
		}
	}
	meshes, err := peer.Mesh(ctx, cl)
	for _, p := range meshes {
		if p.Is == nil {
			return fmt.Errorf("node %s does not report its links", p.Name)
		}
		up := 0
		for _, l := range p.Is.Links {
			if l.Up && l.Peer.Role == foci.RoleData {
				up++
			}
		}
		if up < len(nodes)-1 {
			return fmt.Errorf("node %s has only %d links to other nodes", p.Name, up)
		}
	}
	return err
}
