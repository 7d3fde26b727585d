package topology

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
)

// The functions in this file place the nodes that add themselves to a manual cluster, such as the pods of the Helm
// chart. In each function, the want argument is the number of default groups to which the cluster grows.

// growthGroups returns the default groups in ascending order. If there are fewer than the want argument asks for, it
// adds the lowest group numbers that are not in the list.
func growthGroups(l *layout.Layout, want int) []foci.Group {
	groups := slices.Clone(l.DefaultGroups)
	for g := foci.Group(1); len(groups) < want; g++ {
		if !slices.Contains(groups, g) {
			groups = append(groups, g)
		}
	}
	slices.Sort(groups)
	return groups
}

// GroupByOrdinal assigns numbered nodes to the groups in turn. The nodes with the lowest numbers thus cover all groups,
// and the other nodes can leave without a loss of redundancy.
func GroupByOrdinal(l *layout.Layout, want, ordinal int) foci.Group {
	groups := growthGroups(l, want)
	return groups[ordinal%len(groups)]
}

// LightestGroup returns the group whose backends have the lowest total weight. That is a new group while the cluster
// has fewer groups than the want argument.
func LightestGroup(l *layout.Layout, want int) foci.Group {
	weights := map[foci.Group]uint64{}
	for i := range l.Backends {
		if b := &l.Backends[i]; !isIdle(l, b) {
			weights[b.Group] += uint64(b.Weight)
		}
	}
	return slices.MinFunc(growthGroups(l, want), func(a, b foci.Group) int { return cmp.Compare(weights[a], weights[b]) })
}

// isIdle reports whether a backend only represents its disk. After a switch to manual placement, such a backend stays
// in the layout while the disk has other backends, but its group and its weight mean nothing.
func isIdle(l *layout.Layout, b *layout.Backend) bool {
	return b.IsMain() && len(b.Points) == 0 && !slices.ContainsFunc(l.Moves, func(m layout.Move) bool { return m.To == b.ID })
}

func isEmptyGroup(l *layout.Layout, g foci.Group) bool {
	return !slices.ContainsFunc(l.Backends, func(b layout.Backend) bool { return b.Group == g && !isIdle(l, &b) })
}

// GroupOfNewDisk returns the group for a further disk of a node with the given backends, or 0 for automatic placement.
func GroupOfNewDisk(l *layout.Layout, own []layout.Backend) foci.Group {
	if slices.ContainsFunc(own, func(b layout.Backend) bool { return l.IsPlanned(&b) }) {
		return 0
	}
	return own[max(0, slices.IndexFunc(own, func(b layout.Backend) bool { return !isIdle(l, &b) }))].Group
}

// AddsReplica reports whether a backend in group g would create a new group that should become a default group.
func AddsReplica(l *layout.Layout, want int, g foci.Group) bool {
	return len(l.DefaultGroups) < want && isEmptyGroup(l, g)
}

// SpareGroups returns the unused groups that can store replicas, which excludes the groups of reservations.
func SpareGroups(l *layout.Layout) []foci.Group {
	reservations := l.Reservations()
	return slices.DeleteFunc(l.UnusedGroups(), func(g foci.Group) bool {
		return slices.ContainsFunc(reservations, func(r layout.Reservation) bool { return r.Group == g })
	})
}

// WiderGroups returns the default groups together with the unused groups, up to the number in the want argument. It
// returns nil if that adds no group.
//
// The result includes the groups that other nodes have created. Of two nodes that join at once, the later node
// therefore requests a superset of the earlier request, and the cluster refuses the earlier request if it arrives last.
func WiderGroups(l *layout.Layout, want int) []foci.Group {
	unused := SpareGroups(l)
	more := min(len(unused), want-len(l.DefaultGroups))
	if more <= 0 {
		return nil
	}
	return slices.Sorted(slices.Values(slices.Concat(l.DefaultGroups, unused[:more])))
}
