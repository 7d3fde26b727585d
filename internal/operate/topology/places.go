package topology

import (
	"fmt"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/spread"
)

// PlacesOf returns the places that the nodes have reported.
func PlacesOf(nodes []peer.NodeStatus) layout.Places {
	places := layout.Places{}
	for i := range nodes {
		if r := nodes[i].Node; r != nil && r.Machine != "" {
			places[nodes[i].ID] = layout.Place{Machine: r.Machine, Zone: r.Zone}
		}
	}
	return places
}

// domainNamer returns a function that names a node's failure domain. The domains are the zones if two conditions hold.
// First, every node with a known machine has a zone. Second, the zones spread the groups as well as the machines do:
// for each count in groupCounts, the fullest zone would get no more groups than the fullest machine. Otherwise the
// domains are the machines.
func domainNamer(places layout.Places, nodes []foci.NodeID, groupCounts ...int) func(foci.NodeID) string {
	machines, zones := map[layout.Domain]bool{}, map[layout.Domain]bool{}
	useZones := true
	for _, n := range nodes {
		machines[places.MachineOf(n)], zones[places.ZoneOf(n)] = true, true
		useZones = useZones && (places[n].Zone != "" || places[n].Machine == "")
	}
	for _, groups := range groupCounts {
		useZones = useZones && len(zones) > 0 && (groups-1)/len(zones) <= (groups-1)/len(machines)
	}
	if useZones {
		return func(n foci.NodeID) string { return fmt.Sprint(places.ZoneOf(n)) }
	}
	return func(n foci.NodeID) string { return fmt.Sprint(places.MachineOf(n)) }
}

// holding is the set of backends that one node has in one group.
type holding struct {
	node     foci.NodeID
	group    foci.Group
	backends []*layout.Backend
}

// holdingsOf returns the holdings after the running changes: it omits leaving nodes, and counts a reservation in its target group.
func holdingsOf(l *layout.Layout) (all []holding) {
	reservations, leaving := l.Reservations(), map[foci.NodeID]bool{}
	for _, n := range l.Nodes {
		leaving[n.ID] = n.Leaving
	}
	for i := range l.Backends {
		b := &l.Backends[i]
		group := layout.PlannedGroup(b, reservations)
		if group == 0 || leaving[b.Node] || isIdle(l, b) {
			continue
		}
		j := slices.IndexFunc(all, func(h holding) bool { return h.node == b.Node && h.group == group })
		if j < 0 {
			j, all = len(all), append(all, holding{node: b.Node, group: group})
		}
		all[j].backends = append(all[j].backends, b)
	}
	return all
}

func nodesOf(holdings []holding) (nodes []foci.NodeID) {
	for _, h := range holdings {
		nodes = append(nodes, h.node)
	}
	return nodes
}

func membersOf(holdings []holding, domainOf func(foci.NodeID) string) []spread.Member {
	members := make([]spread.Member, len(holdings))
	for i, h := range holdings {
		members[i] = spread.Member{Domain: domainOf(h.node), Group: h.group}
		for _, b := range h.backends {
			members[i].Weight += uint64(b.Weight)
		}
	}
	return members
}

// GroupByPlace returns the group for a node that adds itself, given the other nodes that are about to do the same. It returns the
// preferred group unless the places of the nodes call for another group.
func GroupByPlace(l *layout.Layout, want int, places layout.Places, node foci.NodeID, waiting []foci.NodeID, preferred foci.Group) foci.Group {
	groups, holdings := growthGroups(l, want), holdingsOf(l)
	domainOf := domainNamer(places, slices.Concat(nodesOf(holdings), waiting, []foci.NodeID{node}), len(groups))
	var others []string
	for _, n := range waiting {
		others = append(others, domainOf(n))
	}
	return spread.Join(spread.Member{Domain: domainOf(node), Group: preferred}, membersOf(holdings, domainOf), others, groups)
}

// HasEmptyGroup reports whether one of the groups to which the cluster grows has no backend.
func HasEmptyGroup(l *layout.Layout, want int) bool {
	return slices.ContainsFunc(growthGroups(l, want), func(g foci.Group) bool { return isEmptyGroup(l, g) })
}

// PlaceFounders changes the groups of a new cluster's nodes, so that each machine or zone holds as few groups as possible.
// Each node must have all of its backends in one group. The argument places has an entry for each node of the plan.
func PlaceFounders(plan *layout.Plan, places []layout.Place) {
	ids, byID := make([]foci.NodeID, len(plan.Nodes)), layout.Places{}
	for i := range ids {
		ids[i] = foci.NodeID{byte(i >> 8), byte(i)} // The nodes have no IDs yet.
		byID[ids[i]] = places[i]
	}
	domainOf := domainNamer(byID, ids, len(plan.Groups()))
	members := make([]spread.Member, len(ids))
	for i, n := range plan.Nodes {
		members[i] = spread.Member{Domain: domainOf(ids[i]), Group: n.Backends[0].Group, Weight: uint64(len(n.Backends))}
	}
	for i, group := range spread.Found(members) {
		for j := range plan.Nodes[i].Backends {
			plan.Nodes[i].Backends[j].Group = group
		}
	}
}

// UsedPlacement is a placement with the first of the buckets that have it.
type UsedPlacement struct {
	layout.Placement
	Bucket string // Bucket is empty for the default groups.
	// IsAccepted reports that an administrator has accepted the low redundancy of all these buckets.
	IsAccepted bool
}

// UsedPlacements returns the distinct placements of the default groups and of the buckets.
func UsedPlacements(l *layout.Snapshot) []UsedPlacement {
	all := []UsedPlacement{{Placement: l.TargetOf("")}}
	for _, name := range l.ReportedBuckets() {
		b := l.Buckets[name]
		p := UsedPlacement{l.TargetOf(name), name, b.LowRedundancyAccepted}
		switch i := slices.IndexFunc(all, func(u UsedPlacement) bool { return u.Equal(p.Placement) }); {
		case b.Removed:
		case i < 0:
			all = append(all, p)
		case all[i].IsAccepted && !p.IsAccepted:
			all[i] = p
		}
	}
	return all
}

// protectedPlacements returns the placements whose low redundancy is not accepted.
func protectedPlacements(l *layout.Snapshot) []UsedPlacement {
	return slices.DeleteFunc(UsedPlacements(l), func(p UsedPlacement) bool { return p.IsAccepted })
}
