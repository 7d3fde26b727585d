package doctor

import (
	"fmt"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
)

// InDoubt is the kind of finding for objects that a backend has received in a refill or a move, and cannot confirm.
const InDoubt Kind = "in doubt"

func (e *examination) doubts(n *client.NodeStatus) {
	for i := range n.Node.Backends {
		b := &n.Node.Backends[i]
		if b.Unconfirmed == 0 {
			continue
		}
		why := fmt.Sprintf("the backend cannot confirm %s from a refill or a move, so reads that depend on this backend may fail", display.Plural(b.Unconfirmed, "object"))
		e.add(InDoubt, n.Name+" "+b.Dir, why,
			"do not replace another disk yet; start the nodes that are down, free space on full disks, wait for running moves, and run foci repair run --wait; "+
				"if the finding remains, the node's log names the objects: get each with --read one, and put it again")
	}
}
