package topology

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/spread"
)

// NodeMove moves the disks that a node has in one group to another group.
type NodeMove struct {
	Node     foci.NodeID      `json:"node"`
	Name     string           `json:"name"`
	Machine  string           `json:"machine"`
	Zone     string           `json:"zone,omitempty"`
	From     foci.Group       `json:"from"`
	To       foci.Group       `json:"to"`
	Backends []foci.BackendID `json:"backends"`
	// Later reports that the move waits for another move, because the group in the From field would otherwise have no
	// backend.
	Later bool `json:"later,omitempty"`
}

// PlanSpread returns the fewest moves that leave each machine or zone with as few groups of each bucket as possible. It
// treats the moves that have begun as finished.
func PlanSpread(l *layout.Snapshot, places layout.Places) []NodeMove {
	var sets [][]foci.Group
	var sizes []int
	for _, p := range protectedPlacements(l) {
		sets, sizes = append(sets, p.Groups), append(sizes, len(p.Groups))
	}
	holdings := slices.DeleteFunc(holdingsOf(l.Layout), func(h holding) bool {
		return !slices.ContainsFunc(sets, func(set []foci.Group) bool { return slices.Contains(set, h.group) })
	})
	groups := spread.Plan(membersOf(holdings, domainNamer(places, nodesOf(holdings), sizes...)), sets)
	moves, stays := []NodeMove{}, map[foci.Group]bool{}
	for i, h := range holdings {
		if groups[i] == h.group {
			stays[h.group] = true
			continue
		}
		m := NodeMove{Node: h.node, Name: l.NodeName(h.node), Machine: places[h.node].Machine, Zone: places[h.node].Zone, From: h.group, To: groups[i]}
		for _, b := range h.backends {
			m.Backends = append(m.Backends, b.ID)
		}
		moves = append(moves, m)
	}
	for i := range moves {
		if m := &moves[i]; !stays[m.From] { // One node stays in the group for now, and takes the data of the nodes that leave.
			m.Later, stays[m.From] = true, true
		}
	}
	return moves
}

// CheckSpreadable fails unless every storage node works and reports its machine.
func CheckSpreadable(l *layout.Snapshot, nodes []peer.NodeStatus) error {
	for i := range nodes {
		n := &nodes[i]
		switch state := NodeState(n); {
		case len(l.BackendsOf(n.ID)) == 0:
		case state != "up":
			return &foci.Error{Kind: foci.PreconditionFailed, Where: "node " + n.Name, Msg: "the state is " + state + ", but every node must be up before nodes change their groups", Fix: "run foci doctor, and repeat the command when foci node ls shows all nodes as up"}
		case n.Node.Machine == "":
			return &foci.Error{Kind: foci.PreconditionFailed, Where: "node " + n.Name, Msg: "the node does not report its machine", Fix: "set machine in the node's configuration, and repeat the command"}
		}
	}
	if l.Regroup != nil {
		return &foci.Error{Kind: foci.PreconditionFailed, Msg: "a change of groups is running", Fix: "repeat the command when foci layout groups shows no change"}
	}
	return nil
}

// CheckOrder fails if some moves can never begin, because their groups wait for each other's nodes.
func CheckOrder(moves []NodeMove) error {
	left := slices.DeleteFunc(slices.Clone(moves), func(m NodeMove) bool { return !m.Later })
	for len(left) > 0 {
		i := slices.IndexFunc(left, func(m NodeMove) bool {
			return slices.ContainsFunc(moves, func(arrival NodeMove) bool {
				return arrival.To == m.From && !slices.ContainsFunc(left, func(w NodeMove) bool { return w.Node == arrival.Node && w.From == arrival.From })
			})
		})
		if i < 0 {
			return &foci.Error{
				Kind: foci.PreconditionFailed, Where: "node " + left[0].Name, Msg: fmt.Sprintf("the node would have to swap groups with another node, but group %d has no other node to hold its data meanwhile", left[0].From),
				Fix: fmt.Sprintf("add a backend to group %d on another machine, or choose groups on separate machines with foci layout groups or foci bucket set --groups", left[0].From),
			}
		}
		left = slices.Delete(left, i, i+1)
	}
	return nil
}

// SpreadRequest returns the layout change that begins the moves that need not wait. The nodes do the rest; see [layout.Reservation].
func SpreadRequest(l *layout.Snapshot, nodes []peer.NodeStatus, moves []NodeMove) (*Request, error) {
	q := &Request{LayoutChange: LayoutChange{IfEpoch: l.Epoch}}
	for _, m := range moves {
		if m.Later {
			continue
		}
		for _, id := range m.Backends {
			old := l.Backend(id)
			r, err := layout.Reserve(old, cmp.Or(old.Dir, configuredDir(nodes, id)), m.To)
			if err != nil {
				return nil, err
			}
			q.Remove = append(q.Remove, id)
			q.AddBackends = append(q.AddBackends, NewBackend{Node: r.Node, Group: r.Group, Dir: r.Dir, Weight: r.Weight})
		}
	}
	return q, nil
}

// configuredDir returns the absolute directory that a node's configuration gives a backend, or "".
func configuredDir(nodes []peer.NodeStatus, id foci.BackendID) string {
	for n := range Responding(nodes) {
		for i := range n.Node.Backends {
			if b := &n.Node.Backends[i]; b.ID == id && filepath.IsAbs(b.Dir) && filepath.Base(b.Dir) != "backend-"+id.Short() {
				return b.Dir
			}
		}
	}
	return ""
}

// StoppedDrains returns the backends that are not being drained, although a reservation is waiting to replace them.
func StoppedDrains(l *layout.Snapshot) (stopped []foci.BackendID) {
	for _, r := range l.Reservations() {
		if old := l.Backend(r.Old); old != nil && !slices.ContainsFunc(l.Moves, func(m layout.Move) bool { return m.Group == old.Group }) {
			stopped = append(stopped, r.Old)
		}
	}
	return stopped
}
