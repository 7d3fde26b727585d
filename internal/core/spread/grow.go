package spread

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
)

// Found assigns a group to each member of a new cluster. It uses the same set of groups that the members have at
// present. A member keeps its present group, unless another assignment gives the failure domains fewer groups each.
//
// Shrinking a cluster removes its last members. The first domains therefore get different groups, unless that costs capacity.
func Found(members []Member) []foci.Group {
	var groups []foci.Group
	var domains []string
	weightOf, preferred := map[string]uint64{}, map[string]foci.Group{}
	isMixed := false
	for _, m := range members {
		if !slices.Contains(groups, m.Group) {
			groups = append(groups, m.Group)
		}
		if !slices.Contains(domains, m.Domain) {
			domains, preferred[m.Domain] = append(domains, m.Domain), m.Group
		}
		weightOf[m.Domain] += m.Weight
		isMixed = isMixed || preferred[m.Domain] != m.Group
	}
	if !isMixed || len(domains) < len(groups) {
		return Plan(members, [][]foci.Group{groups})
	}
	// No data exists yet, so only the balance matters, not the number of changes.
	byWeight := func(a, b string) int { return cmp.Compare(weightOf[b], weightOf[a]) }
	assign := func(order []string) (groupOf map[string]foci.Group, smallest uint64) {
		weights, groupOf := map[foci.Group]uint64{}, map[string]foci.Group{}
		for _, d := range order {
			groupOf[d] = lightest(groups, weights, preferred[d])
			weights[groupOf[d]] += weightOf[d]
		}
		return groupOf, weights[lightest(groups, weights, 0)]
	}
	slices.SortStableFunc(domains[len(groups):], byWeight)
	groupOf, smallest := assign(domains) // The first domains open the groups.
	slices.SortStableFunc(domains, byWeight)
	if balanced, larger := assign(domains); larger > smallest {
		groupOf = balanced
	}
	result := make([]foci.Group, len(members))
	for i, m := range members {
		result[i] = groupOf[m.Domain]
	}
	return result
}

// lightest returns the candidate with the lowest weight. The preferred group wins a tie.
func lightest(candidates []foci.Group, weights map[foci.Group]uint64, preferred foci.Group) foci.Group {
	g := slices.MinFunc(candidates, func(a, b foci.Group) int { return cmp.Compare(weights[a], weights[b]) })
	if slices.Contains(candidates, preferred) && weights[preferred] == weights[g] {
		return preferred
	}
	return g
}

// Join returns one of the given groups for a new node. Join prefers the node's present group if all nodes are in one
// domain, or if each node has its own domain. The argument named "waiting" lists the domain of each other node that is
// about to join.
//
// The node takes a group that its domain already holds. If some groups have no members, and too few new domains are
// waiting to fill them all, the node takes one of those empty groups instead.
func Join(node Member, members []Member, waiting []string, groups []foci.Group) foci.Group {
	weights, nodesIn := map[foci.Group]uint64{}, map[string]int{node.Domain: 1}
	var held []foci.Group
	for _, m := range members {
		if !slices.Contains(groups, m.Group) {
			continue
		}
		weights[m.Group] += m.Weight
		nodesIn[m.Domain]++
		if m.Domain == node.Domain {
			held = append(held, m.Group)
		}
	}
	newDomains := 0
	for _, d := range waiting {
		if nodesIn[d] == 0 {
			newDomains++
		}
		nodesIn[d]++
	}
	isShared := false
	for _, n := range nodesIn {
		isShared = isShared || n > 1
	}
	empty := slices.DeleteFunc(slices.Clone(groups), func(g foci.Group) bool { return weights[g] > 0 })
	switch {
	case len(nodesIn) == 1 || !isShared:
		return node.Group
	case len(held) == 0:
		return lightest(groups, weights, node.Group)
	case len(empty) > newDomains && !waitsInBetterDomain(members, waiting, len(distinct(held)), len(empty)-newDomains):
		return lightest(empty, weights, node.Group)
	}
	return lightest(held, weights, node.Group)
}

// waitsInBetterDomain reports whether the waiting nodes can fill the needed number of empty groups, without any of
// their domains holding more groups than the limit argument. It does not count the first group of a new domain.
func waitsInBetterDomain(members []Member, waiting []string, limit, needed int) bool {
	for _, d := range distinct(waiting) {
		var held []foci.Group
		for _, m := range members {
			if m.Domain == d {
				held = append(held, m.Group)
			}
		}
		nodes := len(waiting) - len(slices.DeleteFunc(slices.Clone(waiting), func(other string) bool { return other == d }))
		present := len(distinct(held))
		needed -= max(0, min(limit, present+nodes)-max(1, present))
	}
	return needed <= 0
}

func distinct[T cmp.Ordered](all []T) []T { return slices.Compact(slices.Sorted(slices.Values(all))) }
