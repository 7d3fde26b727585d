package layout

import (
	"cmp"
	"maps"
	"slices"

	"github.com/foci-store/foci"
)

const (
	// maxImpliedReplicas applies to a plan that lists no default groups. If the cluster has at most this many groups,
	// all of them become default groups. A cluster with more groups needs them for an erasure code, and rarely wants a
	// replica in each.
	maxImpliedReplicas = 5
	// usualReplicas is the number of default groups in a cluster with more than maxImpliedReplicas groups.
	usualReplicas = 3
)

// Groups returns all groups of the plan in ascending order.
func (p *Plan) Groups() []foci.Group { return slices.Sorted(maps.Keys(p.nodesByGroup())) }

// nodesByGroup returns the indexes of each group's nodes.
func (p *Plan) nodesByGroup() map[foci.Group][]int {
	nodes := map[foci.Group][]int{}
	for i := range p.Nodes {
		for _, b := range p.Nodes[i].Backends {
			nodes[b.Group] = append(nodes[b.Group], i)
		}
	}
	return nodes
}

// chooseDefaultGroups returns the default groups of a plan that lists none. If the plan has too many groups, it
// prefers the lowest-numbered groups that share no node with each other.
func (p *Plan) chooseDefaultGroups() []foci.Group {
	candidates, nodes := p.Groups(), p.nodesByGroup()
	if len(candidates) <= maxImpliedReplicas {
		return candidates
	}
	var chosen []foci.Group
	replicasOn := make([]int, len(p.Nodes))
	crowding := func(g foci.Group) (most int) {
		for _, n := range nodes[g] {
			most = max(most, replicasOn[n])
		}
		return most
	}
	for range usualReplicas {
		g := slices.MinFunc(without(candidates, chosen), func(a, b foci.Group) int { return cmp.Compare(crowding(a), crowding(b)) })
		chosen = append(chosen, g)
		for _, n := range slices.Compact(slices.Clone(nodes[g])) {
			replicasOn[n]++
		}
	}
	return sortedGroups(chosen)
}
