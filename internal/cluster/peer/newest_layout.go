package peer

import (
	"context"
	"slices"
	"sync"

	"github.com/foci-store/foci"
)

// AwaitNewestLayout waits until this process has the newest layout that a reachable node has.
func (p *Peer) AwaitNewestLayout(ctx context.Context) error {
	nodes := p.Layout().Nodes
	epochs := make([]foci.Epoch, len(nodes))
	var asking sync.WaitGroup
	for i := range nodes {
		if !p.IsDown(nodes[i].ID) {
			// Errors are ignored. A bucket change returns only after a majority of the bucket's nodes has the layout, so
			// another node reports the epoch.
			asking.Go(func() { epochs[i], _ = p.epochOf(ctx, nodes[i].ID) })
		}
	}
	asking.Wait()
	newest := max(p.Layout().Epoch, slices.Max(epochs))
	return p.AwaitLayout(ctx, newest, p.Now()+callTimeout)
}
