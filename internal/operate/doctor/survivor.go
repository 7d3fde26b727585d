package doctor

import (
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
)

// RemedyOnSurvivor adds the last resort to the remedy of a failure that leaves an automatic cluster no majority: one of two
// machines is silent, or the only machine lacks half of its disks. The argument disks has one report for each disk.
func RemedyOnSurvivor(f Finding, l *layout.Snapshot, disks []client.NodeStatus) string {
	switch {
	case !l.IsAutomatic():
	case f.Kind == Silent && len(l.Nodes) == 2:
		return f.Remedy + "; if the machine is gone for good, see foci help survive"
	case f.Kind == Disk && len(disks) == 1 && disks[0].Node != nil:
		return remedyWithoutMajority(f, l, &disks[0])
	}
	return f.Remedy
}

// remedyWithoutMajority replaces the remedies that need a change of the layout, which such a node cannot make.
func remedyWithoutMajority(f Finding, l *layout.Snapshot, n *client.NodeStatus) string {
	all, out, isOut, disks := 0, 0, false, n.Node.Backends
	for i := range disks {
		if l.IsVacant(disks[i].ID) {
			continue
		}
		all++
		if disks[i].Disk != "" {
			out++
			isOut = isOut || f.Thing == n.Name+" "+disks[i].Dir
		}
	}
	switch {
	case !isOut || 2*out < all:
		return f.Remedy
	case out < all:
		return "mount the original disk, because a refill needs more than half of the disks; if the lost disks are gone for good, see foci help survive"
	}
	return f.Remedy + "; if all disks are gone for good, start a new cluster with another --dir, and restore a backup"
}
