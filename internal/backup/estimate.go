package backup

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// estimate returns the size of the largest group, and the highest number of objects and chunks in a group.
func estimate(ctx context.Context, c *client.Client) (size int64, objects uint64) {
	nodes, _ := peer.Nodes(ctx, c) // unreachable nodes are left out of the estimate
	groupBytes, groupObjects := map[foci.Group]int64{}, map[foci.Group]uint64{}
	for i := range nodes {
		if nodes[i].Node == nil {
			continue
		}
		for _, b := range nodes[i].Node.Backends {
			groupBytes[b.Group] += int64(b.Bytes)
			groupObjects[b.Group] += b.Objects
			size, objects = max(size, groupBytes[b.Group]), max(objects, groupObjects[b.Group])
		}
	}
	return size, objects
}
