package client

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
)

// GuestMesh is like [Client.Mesh] for the members that [Client.Guests] returns, such as gateways.
// Each report is named by the member's short ID.
func (c *Client) GuestMesh(ctx context.Context) ([]ProcessStatus[MeshStatus], error) {
	return askGuests[MeshStatus](ctx, c, status.AskMesh), ctx.Err()
}

// GuestTxns is like [Client.Txns] for the members that [Client.Guests] returns. Each report is named
// by the member's short ID.
func (c *Client) GuestTxns(ctx context.Context) ([]ProcessStatus[TxnStatus], error) {
	return askGuests[TxnStatus](ctx, c, status.AskTxns), ctx.Err()
}

// GuestTrace is like [Client.Trace] for the members that [Client.Guests] returns.
func (c *Client) GuestTrace(ctx context.Context, id foci.TraceID) ([]TraceStep, error) {
	return mergeSteps(askGuests[[]TraceStep](ctx, c, status.AskTrace+id.String()))
}

// askGuests requests a report from every member that is not in the layout.
func askGuests[T any](ctx context.Context, c *Client, topic string) []ProcessStatus[T] {
	snap := c.layout.Load()
	nodes, _ := c.guests(snap)
	all := make([]ProcessStatus[T], len(nodes))
	for i, p := range ask[T](ctx, c, snap, nodes, topic) {
		all[i] = p
	}
	return all
}

// guests returns the members that are not in the layout, and the role and addresses of each.
func (c *Client) guests(snap *layout.Snapshot) (nodes []layout.Node, known []NodeStatus) {
	for _, r := range c.peer.Known() {
		if snap.Node(r.Node) == nil && r.Node != c.peer.Self().Node {
			nodes = append(nodes, layout.Node{ID: r.Node, Name: r.Node.Short()})
			known = append(known, NodeStatus{Role: r.Role, Addrs: r.Addrs})
		}
	}
	return nodes, known
}
