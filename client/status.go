package client

import (
	"context"
	"iter"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// NodeStatus describes a node of the cluster. The command foci node ls --json prints each node's complete report.
type NodeStatus struct {
	ID    foci.NodeID `json:"id"`
	Name  string      `json:"name"`
	Role  foci.Role   `json:"role"`
	Up    bool        `json:"up"`              // Up reports whether the node has responded.
	Error string      `json:"error,omitempty"` // Error says why the node is not up.
	Lost  time.Time   `json:"lost,omitzero"`   // Lost is when the other nodes lost contact. It is zero if the node is up or the time is unknown.
	Addrs []string    `json:"addrs"`
	// Groups lists the groups to which the node's disks belong.
	Groups []foci.Group `json:"groups"`
	// Maintenance reports that healing is suspended for the node.
	Maintenance bool `json:"maintenance,omitempty"`
}

func nodeStatusOf(n *peer.NodeStatus) NodeStatus {
	return NodeStatus{
		ID: n.ID, Name: n.Name, Role: n.Role, Up: n.Up, Error: n.Error, Lost: n.Lost,
		Addrs: n.Addrs, Groups: n.Groups, Maintenance: n.Maintenance,
	}
}

// NodeStates asks every node for its status, and yields each node as its response arrives. A node that does not
// respond is yielded with Error set.
func (c *Client) NodeStates(ctx context.Context) iter.Seq[NodeStatus] {
	return func(yield func(NodeStatus) bool) {
		for n := range peer.NodeStates(ctx, c) {
			if !yield(nodeStatusOf(&n)) {
				return
			}
		}
	}
}

// Nodes returns the status of every node, in layout order. For a node that does not respond, it
// adds when and why the other nodes lost contact.
func (c *Client) Nodes(ctx context.Context) ([]NodeStatus, error) {
	nodes, err := peer.Nodes(ctx, c)
	all := make([]NodeStatus, len(nodes))
	for i := range nodes {
		all[i] = nodeStatusOf(&nodes[i])
	}
	return all, err
}
