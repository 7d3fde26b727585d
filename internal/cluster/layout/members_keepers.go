package layout

import (
	"slices"

	"github.com/foci-store/foci"
)

// MaxKeepers is the maximum number of keepers.
const MaxKeepers = 5

// KeeperIDs returns the nodes that agree on the next layout. If the layout
// names no keepers, they are the first three nodes, or only the first node if
// there are fewer than three. Nodes with backends come first.
func (ms *Members) KeeperIDs() []foci.NodeID {
	if len(ms.Keepers) > 0 {
		return ms.Keepers
	}
	all := ms.candidates(3)
	if len(all) < 3 {
		return all[:1]
	}
	return all
}

// candidates returns between 1 and n nodes that can be keepers.
func (ms *Members) candidates(n int) (all []foci.NodeID) {
	leaving := make(map[foci.NodeID]bool)
	for i := range ms.Nodes {
		leaving[ms.Nodes[i].ID] = ms.Nodes[i].Leaving
	}
	add := func(id foci.NodeID) {
		if len(all) < n && !leaving[id] && !slices.Contains(all, id) {
			all = append(all, id)
		}
	}
	for i := range ms.Backends {
		add(ms.Backends[i].Node)
	}
	for i := range ms.Nodes {
		add(ms.Nodes[i].ID)
	}
	if len(all) == 0 {
		return []foci.NodeID{ms.Nodes[0].ID}
	}
	return all
}

// liveKeepers returns three keeper candidates that are up, or at most one if fewer
// than three are up.
func (ms *Members) liveKeepers(isUp func(foci.NodeID) bool) []foci.NodeID {
	all := slices.DeleteFunc(ms.candidates(len(ms.Nodes)), func(n foci.NodeID) bool { return !isUp(n) })
	if len(all) < 3 {
		return all[:min(len(all), 1)]
	}
	return all[:3]
}

// AvoidDeadKeepers chooses other keepers if the removal of a node has made a node that is down a keeper, or has left
// such a node as the only keeper. The former keepers could not transfer control to such a node. The layout must not be
// in use yet.
func (ms *Members) AvoidDeadKeepers(former []foci.NodeID, isUp func(foci.NodeID) bool) {
	keepers := ms.KeeperIDs()
	blocks := func(id foci.NodeID) bool {
		return !isUp(id) && (len(keepers) < len(former) || !slices.Contains(former, id))
	}
	if live := ms.liveKeepers(isUp); len(live) > 0 && slices.ContainsFunc(keepers, blocks) {
		ms.Keepers = live
	}
}

// markLeaving marks a node as leaving. If the node is a keeper, another node replaces
// it. If there is no replacement, the keeper list shrinks to an odd length.
func (ms *Members) markLeaving(n *Node) {
	n.Leaving = true
	i := slices.Index(ms.Keepers, n.ID)
	if i < 0 {
		return
	}
	for _, id := range ms.candidates(len(ms.Nodes)) {
		if !slices.Contains(ms.Keepers, id) {
			ms.Keepers[i] = id
			return
		}
	}
	ms.Keepers = slices.Delete(ms.Keepers, i, i+1)
	if n := len(ms.Keepers); n > 0 && n%2 == 0 {
		ms.Keepers = ms.Keepers[:n-1]
	}
}
