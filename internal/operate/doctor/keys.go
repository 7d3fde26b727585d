package doctor

import "github.com/foci-store/foci/internal/cluster/peer"

func (e *examination) masterKeys(n *peer.NodeStatus) {
	if why := n.Node.KeyError; why != "" {
		e.add(MasterKeyMissing, nodeNamed(n.Name), "the node cannot read or write some encrypted objects: "+why,
			do("copy the master key file from a node that has the key, and set encryption.master_key_file in foci.toml"))
	}
	if why := n.Node.KeyFileError; why != "" {
		e.add(MasterKeyMissing, nodeNamed(n.Name), why, correctKeyFile)
	}
}
