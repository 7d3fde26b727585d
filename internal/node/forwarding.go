package node

import (
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// forwardCopy serves a copy request, which asks this node to send an uploaded payload to another
// replica. The upload itself is served by [replicaService.put].
func (n *Node) forwardCopy(in *mesh.Incoming, m *wire.Copy) {
	p := n.peer.Load()
	if p == nil {
		in.Fail(errStarting)
		return
	}
	p.Paths().Copy(in, m)
}
