package doctor

import "github.com/foci-store/foci/internal/cluster/peer"

func (e *examination) denyList(n *peer.NodeStatus) {
	if n.Node.DenyError == "" {
		return
	}
	e.add(DenyListInvalid, nodeNamed(n.Name), n.Node.DenyError,
		do("correct the file; until then the node keeps its last valid list and applies no new lines"),
		do("to revoke a client without the file, see %v", see("foci revocation --help")))
}
