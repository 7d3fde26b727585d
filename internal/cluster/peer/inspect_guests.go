package peer

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/report"
)

// GuestMesh is like [Mesh] for the members that [Guests] returns, such as gateways.
// Each report is named by the member's short ID.
func GuestMesh(ctx context.Context, c Owner) ([]ProcessStatus[report.MeshStatus], error) {
	return askGuests[report.MeshStatus](ctx, c, status.AskMesh), ctx.Err()
}

// GuestTxns is like [Txns] for the members that [Guests] returns. Each report is named
// by the member's short ID.
func GuestTxns(ctx context.Context, c Owner) ([]ProcessStatus[report.TxnStatus], error) {
	return askGuests[report.TxnStatus](ctx, c, status.AskTxns), ctx.Err()
}

// GuestTrace is like [Trace] for the members that [Guests] returns.
func GuestTrace(ctx context.Context, c Owner, id foci.TraceID) ([]report.TraceStep, error) {
	return mergeSteps(askGuests[[]report.TraceStep](ctx, c, status.AskTrace+id.String()))
}

// askGuests requests a report from every member that is not in the layout.
func askGuests[T any](ctx context.Context, c Owner, topic string) []ProcessStatus[T] {
	snap := Of(c).Layout()
	nodes, _ := guests(c, snap)
	all := make([]ProcessStatus[T], len(nodes))
	for i, p := range Ask[T](ctx, c, snap, nodes, topic) {
		all[i] = p
	}
	return all
}

// guests returns the members that are not in the layout, and the role and addresses of each.
func guests(c Owner, snap *layout.Snapshot) (nodes []layout.Node, known []NodeStatus) {
	p := Of(c)
	for _, r := range p.Known() {
		if snap.Node(r.Node) == nil && r.Node != p.Self().Node {
			nodes = append(nodes, layout.Node{ID: r.Node, Name: r.Node.Short()})
			known = append(known, NodeStatus{Role: r.Role, Addrs: r.Addrs})
		}
	}
	return nodes, known
}
