package peer

import (
	"fmt"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
)

// TestNodeNamesInALargeCluster checks that an error text costs little for the nodes that it does not
// mention. A status request converts one text for each node that is down.
func TestNodeNamesInALargeCluster(t *testing.T) {
	snap := &layout.Snapshot{Layout: new(layout.Layout)}
	for i := range 1000 {
		snap.Nodes = append(snap.Nodes, layout.Node{ID: foci.NodeID{byte(i >> 8), byte(i), 0xff}, Name: fmt.Sprint("n", i)})
	}
	text, got := "node "+snap.Nodes[700].ID.Short()+" is down", ""
	allocations := testing.AllocsPerRun(20, func() { got = WithNodeNames(snap, text) })
	if got != "node n700 is down" || int(allocations) > 3*len(snap.Nodes) {
		t.Errorf("got %q with %v allocations, want node n700 with at most three allocations for each node", got, allocations)
	}
}
