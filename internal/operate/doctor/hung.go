package doctor

import "github.com/foci-store/foci/internal/cluster/peer"

// hungRemedy is the part of the remedy that applies to every hung disk.
var hungRemedy = do("check dmesg, the device and its connection, and whether the file system is frozen (fsfreeze -u)")

// hungDisks finds the disks of a node that do not respond.
func (e *examination) hungDisks(n *peer.NodeStatus) {
	for i := range n.Node.Backends {
		if b := &n.Node.Backends[i]; b.Hung {
			e.add(DiskHung, diskOf(n, b), "the disk is out of service: "+problemOf(b, b.NotReady),
				hungRemedy, do("if the disk responds again, it catches up by itself"), do("if the disk is dead, %v", replaceDisk(n, b)))
		}
	}
	if why := n.Node.DirHung; why != "" {
		e.add(NodeDirectory, nodeNamed(n.Name), "the node cannot save layout changes: "+why, do("%v; the node recovers by itself", hungRemedy),
			do("if the disk is dead, keep the node's data disks, and set the node up again with its old name and the current layout"))
	}
}
