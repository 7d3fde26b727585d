package container

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/topology"
)

// A new cluster is manual if its description names groups. The first container cannot know whether the next containers
// have FOCI_GROUP, so those containers make the cluster manual while it is still forming.

// needsManual reports whether joining in group g needs manual placement. That is the case if the automatic cluster
// places g itself, or would need g for its next replica. Any other group sets a disk aside for the buckets that name
// that group.
func needsManual(l *layout.Layout, g foci.Group) bool {
	return g != 0 && l.IsAutomatic() && (l.IsPlannedGroup(g) || topology.AddsReplica(l, l.Automatic.Replicas, g))
}

// formingDisks returns the number of disks of an automatic cluster that has yet to get its third disk. It returns 0 for
// a larger cluster, and for a cluster that uses a limit, another number of replicas, or several groups on a disk.
func formingDisks(l *layout.Layout) int {
	disks, owners := 0, 0
	for i := range l.Backends {
		b := &l.Backends[i]
		if b.Limit != 0 {
			return 0
		}
		if !b.IsExtra() {
			disks++
		}
		if len(b.Points) > 0 {
			owners++
		}
	}
	if l.Automatic.Replicas != usualReplicas || disks >= usualReplicas || owners > disks {
		return 0
	}
	return disks
}

// checkGroup refuses a group for which an administrator must switch the placement.
func checkGroup(l *layout.Layout, g foci.Group) error {
	if !needsManual(l, g) || formingDisks(l) > 0 {
		return nil
	}
	return &foci.Error{
		Kind: foci.Invalid, Msg: envGroup + " is set, but the cluster places its replicas automatically",
		Fix: "unset the variable, or first run foci layout placement manual on another node",
	}
}

// allowGroup returns nil if the node can join layout l in group g. Otherwise it makes a forming cluster manual.
func (n *Node) allowGroup(ctx context.Context, l *layout.Layout, g foci.Group) error {
	if err := checkGroup(l, g); err != nil || !needsManual(l, g) {
		return err
	}
	// Wait, because the switch would drop a disk that stores nothing yet. IfEpoch protects a disk that joins after this
	// check.
	if len(l.DefaultGroups) < formingDisks(l) || l.Regroup != nil || len(l.Moves) > 0 {
		return waiting("another node is still receiving its replica; foci layout placement reports the progress")
	}
	why := "node " + n.config.Name + " joins with " + envGroup
	if err := n.changeAsAdmin(ctx, l, &topology.LayoutChange{Placement: topology.PlacementManual, IfEpoch: l.Epoch, Why: why}); err != nil {
		return err
	}
	n.log.Warn("the cluster has switched to manual placement, because " + envGroup + " is set; to switch back, run foci layout placement automatic")
	return foci.Errorf(foci.NotReady, "the node has not received the new layout")
}
