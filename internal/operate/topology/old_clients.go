package topology

import (
	"context"
	"net"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/feature"
)

// OldClients names the connected clients and gateways that count complete groups instead of token ranges, in ascending
// order. It asks only the nodes that report such a peer. After an error, the result has the clients of the other nodes.
func OldClients(ctx context.Context, cl *client.Client, nodes []client.NodeStatus) ([]string, error) {
	p, names := peer.Of(cl), make([][]string, len(nodes))
	var asking errgroup.Group
	for i := range nodes {
		if n := nodes[i].Node; n == nil || !n.HasOldPeers {
			continue
		}
		asking.Go(func() error {
			var mesh client.MeshStatus
			err := p.Ask(ctx, nodes[i].ID, status.AskMesh, &mesh)
			for j := range mesh.Incoming {
				if from := &mesh.Incoming[j].Peer; feature.OfPeer(from.Protocol) < feature.Assurance && p.Layout().Node(from.Node) == nil {
					host, _, _ := net.SplitHostPort(from.Addr) // The port changes with each connection.
					names[i] = append(names[i], strings.TrimPrefix(from.Principal+" at "+host, " at "))
				}
			}
			return err
		})
	}
	err := asking.Wait()
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(names...)))), err
}
