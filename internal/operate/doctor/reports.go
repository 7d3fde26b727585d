package doctor

import (
	"iter"

	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
)

// responding yields the nodes that have responded, and therefore have a report.
func responding(nodes []peer.NodeStatus) iter.Seq[*peer.NodeStatus] {
	return func(yield func(*peer.NodeStatus) bool) {
		for i := range nodes {
			if nodes[i].Node != nil && !yield(&nodes[i]) {
				return
			}
		}
	}
}

// backends returns the reports of all backends on the nodes that have responded.
func backends(nodes []peer.NodeStatus) (all []*report.BackendReport) {
	for n := range responding(nodes) {
		for i := range n.Node.Backends {
			all = append(all, &n.Node.Backends[i])
		}
	}
	return all
}
