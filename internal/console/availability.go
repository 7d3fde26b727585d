package console

import (
	"cmp"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

// groupState describes one group of backends.
type groupState struct {
	Group    foci.Group
	Backends int   // Backends counts the backends that own a part of the ring.
	Writable int   // Writable counts the backends that own a part of the ring and accept writes.
	Missing  int64 // Missing counts the shards that the group's backends have to rebuild.
	Unused   bool  // Unused reports that no bucket uses the group.
	Nodes    []nodeChip
	Used     uint64 // Used is the size of the logs of the backends that responded.
}

// nodeChip is a node in the list of groups.
type nodeChip struct {
	ID                foci.NodeID
	Name, State, Tone string
}

// groupStates returns the state of each group of the layout, in order.
func groupStates(l *layout.Snapshot, nodes []peer.NodeStatus) []groupState {
	byID := map[foci.NodeID]*peer.NodeStatus{}
	for i := range nodes {
		byID[nodes[i].ID] = &nodes[i]
	}
	owners := map[foci.BackendID]bool{}
	for g := range l.Ring.Groups() {
		for o := range l.Ring.Shares(g) {
			owners[o.Backend] = true
		}
	}
	groups, unused := map[foci.Group]groupState{}, l.UnusedGroups()
	for i := range l.Backends {
		b := &l.Backends[i]
		n := cmp.Or(byID[b.Node], &peer.NodeStatus{ID: b.Node, Name: l.NodeName(b.Node)})
		g := groups[b.Group]
		g.Group, g.Unused = b.Group, slices.Contains(unused, b.Group)
		g.add(n, b.ID, owners[b.ID])
		groups[b.Group] = g
	}
	return slices.SortedFunc(maps.Values(groups), func(a, b groupState) int { return cmp.Compare(a.Group, b.Group) })
}

// add adds a backend of the node n to the group.
func (g *groupState) add(n *peer.NodeStatus, id foci.BackendID, owner bool) {
	if !slices.ContainsFunc(g.Nodes, func(c nodeChip) bool { return c.ID == n.ID }) {
		state := topology.NodeState(n)
		g.Nodes = append(g.Nodes, nodeChip{n.ID, n.Name, state, healthState(state).Tone()})
	}
	if owner {
		g.Backends++
	}
	if n.Node == nil {
		return
	}
	for i := range n.Node.Backends {
		b := &n.Node.Backends[i]
		if b.ID != id {
			continue
		}
		g.Used, g.Missing = g.Used+b.LogBytes, g.Missing+b.MissingShards
		merging := slices.ContainsFunc(n.Node.Moves, func(m report.MoveReport) bool { return m.Backend == id && m.Merging })
		if owner && !merging && n.Node.NotVoting == "" && b.NotReady == "" && b.ReadOnly == "" {
			g.Writable++
		}
	}
}
