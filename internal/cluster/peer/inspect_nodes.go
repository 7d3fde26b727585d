package peer

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/report"
)

// NodeStatus is a node of the layout and its report.
type NodeStatus struct {
	ID    foci.NodeID `json:"id"`
	Name  string      `json:"name"`
	Role  foci.Role   `json:"role"` // as reported by the node or by its peers
	Up    bool        `json:"up"`
	Error string      `json:"error,omitempty"` // why there is no report
	Lost  time.Time   `json:"lost,omitzero"`   // when the other nodes lost contact; zero if up or unknown
	Addrs []string    `json:"addrs"`
	// Groups lists the groups to which the layout assigns the node's backends.
	Groups []foci.Group       `json:"groups"`
	Node   *report.NodeReport `json:"node,omitempty"` // nil: the node did not answer

	// Maintenance reports that healing is suspended for the node.
	Maintenance bool `json:"maintenance,omitempty"`
	// Vacant lists the backends whose data healing has moved to other disks. They are not in Groups or in Node.Backends.
	// If the node is down, the entries have only the fields from the layout.
	Vacant []report.BackendReport `json:"vacant,omitempty"`

	// ClockRefused reports that the process has not responded because its clock differs too much from the caller's clock.
	ClockRefused bool `json:"-"`
}

// CurrentAddrs returns the addresses that the node reports. They differ from Addrs if the node's configuration overrides
// the layout. For a node that does not respond, CurrentAddrs returns Addrs.
func (s NodeStatus) CurrentAddrs() []string {
	if s.Node != nil && len(s.Node.Addrs) > 0 {
		return s.Node.Addrs
	}
	return s.Addrs
}

// NodeStates requests a report from every node in the layout, and yields each node as its response
// arrives. A node that does not answer is yielded with Error set.
func NodeStates(ctx context.Context, c Owner) iter.Seq[NodeStatus] {
	return func(yield func(NodeStatus) bool) {
		snap := Of(c).Layout()
		for i, p := range AskAll[report.NodeReport](ctx, c, snap, status.AskNode) {
			if !yield(nodeStatus(snap, &snap.Nodes[i], &p)) {
				return
			}
		}
	}
}

// Nodes returns the status of every node, in layout order. For a node that does not respond, it
// adds when and why the other nodes lost contact.
func Nodes(ctx context.Context, c Owner) ([]NodeStatus, error) {
	snap := Of(c).Layout()
	all := make([]NodeStatus, len(snap.Nodes))
	for i, p := range AskAll[report.NodeReport](ctx, c, snap, status.AskNode) {
		all[i] = nodeStatus(snap, &snap.Nodes[i], &p)
	}
	addLossReasons(ctx, c, all)
	return all, ctx.Err()
}

// Guests returns the members of the mesh that are not in the layout: node clients, such as
// gateways, and nodes that are waiting to be added.
func Guests(ctx context.Context, c Owner) ([]NodeStatus, error) {
	snap := Of(c).Layout()
	nodes, all := guests(c, snap)
	for i, p := range Ask[report.NodeReport](ctx, c, snap, nodes, status.AskNode) {
		s := nodeStatus(snap, &nodes[i], &p)
		s.Role, s.Addrs = all[i].Role, all[i].Addrs
		if s.Up && s.Node.Name != "" {
			s.Name = s.Node.Name
		}
		all[i] = s
	}
	return all, ctx.Err()
}

func nodeStatus(snap *layout.Snapshot, n *layout.Node, p *ProcessStatus[report.NodeReport]) NodeStatus {
	s := NodeStatus{ID: p.ID, Name: p.Name, Role: foci.RoleData, Up: p.Is != nil, Error: p.Error, ClockRefused: p.ClockRefused, Node: p.Is}
	if s.Up {
		s.Role = p.Is.Role
	}
	for _, a := range n.Addrs {
		s.Addrs = append(s.Addrs, a.String())
	}
	for _, b := range snap.BackendsOf(n.ID) {
		s.Groups = append(s.Groups, b.Group)
	}
	s.Maintenance = snap.Node(n.ID) != nil && snap.InMaintenance(n.ID)
	s.separateVacant(snap)
	return s
}

// separateVacant lists a node's vacant backends in s.Vacant, and removes them from the node's report.
func (s *NodeStatus) separateVacant(l *layout.Snapshot) {
	for _, v := range l.VacantBackends() {
		if v.Node != s.ID {
			continue
		}
		r := report.BackendReport{ID: v.ID, Group: v.Group, Dir: v.Dir}
		if s.Node != nil {
			if i := slices.IndexFunc(s.Node.Backends, func(b report.BackendReport) bool { return b.ID == v.ID }); i >= 0 {
				r = s.Node.Backends[i]
				s.Node.Backends = slices.Delete(s.Node.Backends, i, i+1)
			}
		}
		s.Vacant = append(s.Vacant, r)
	}
}
