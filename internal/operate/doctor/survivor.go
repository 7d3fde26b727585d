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
	case f.Kind == Disk && len(disks) == 1 && disks[0].Node != nil && lacksHalf(disks[0].Node.Backends, l):
		return f.Remedy + "; if half of the disks are gone for good, see foci help survive"
	}
	return f.Remedy
}

func lacksHalf(disks []client.BackendReport, l *layout.Snapshot) bool {
	all, out := 0, 0
	for i := range disks {
		if l.IsVacant(disks[i].ID) {
			continue
		}
		all++
		if disks[i].Disk != "" {
			out++
		}
	}
	return out < all && 2*out >= all
}
