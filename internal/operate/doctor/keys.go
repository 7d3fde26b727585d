package doctor

import "github.com/foci-store/foci/client"

// MasterKey is the kind of finding for a node that lacks a master key, or cannot use its master key file.
const MasterKey Kind = "master key"

func (e *examination) masterKeys(n *client.NodeStatus) {
	if why := n.Node.KeyError; why != "" {
		e.add(MasterKey, n.Name, "the node cannot read or write some encrypted objects: "+why,
			"copy the master key file from a node that has the key, and set encryption.master_key_file in foci.toml")
	}
	if why := n.Node.KeyFileError; why != "" {
		e.add(MasterKey, n.Name, why, "correct the file before the node restarts; until then the node keeps the keys that it has loaded")
	}
}
