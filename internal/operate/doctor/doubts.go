package doctor

import (
	"fmt"

	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/peer"
)

func (e *examination) doubts(n *peer.NodeStatus) {
	for i := range n.Node.Backends {
		b := &n.Node.Backends[i]
		if b.Unconfirmed == 0 {
			continue
		}
		why := fmt.Sprintf("the disk cannot confirm %s from a refill or a move, so reads that depend on this disk may fail", display.Plural(b.Unconfirmed, "object"))
		e.add(ObjectsInDoubt, diskOf(n, b), why,
			do("do not replace another disk yet; start the nodes that are down, free space on full disks, wait for running moves, and run %v", runRepair),
			do("if the finding remains, the node's log names the objects: get each with --read one, and put it again"))
	}
}
