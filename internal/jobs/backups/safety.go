package backups

import (
	"cmp"
	"context"
	"slices"

	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/hardware"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// unsafeReason returns the value of [backupplan.Memo.Unsafe] for a run. A node that is down cannot report its disks, so the
// reason from the previous run stays until every node responds.
func (t *target) unsafeReason(ctx context.Context, previous string) string {
	if !t.item.Local {
		return ""
	}
	volume := hardware.Of(cmp.Or(t.access.FS, vfs.OS()), t.at.Dir)
	nodes, err := peer.Nodes(ctx, t.access.Client)
	if err != nil {
		return previous
	}
	reason := unsafeStorage(&volume.HardwareReport, nodes)
	if slices.ContainsFunc(nodes, func(n peer.NodeStatus) bool { return n.Node == nil }) {
		return cmp.Or(reason, previous)
	}
	return reason
}

// unsafeStorage compares the storage of a repository with the disks of the nodes. It compares device IDs instead of
// paths, because the caller may run in another container than the node. It returns "" if no node knows its disks.
func unsafeStorage(repository *report.HardwareReport, nodes []peer.NodeStatus) string {
	isKnown := false
	for _, n := range nodes {
		if n.Node == nil {
			continue
		}
		for _, b := range n.Node.Backends {
			for _, d := range b.Hardware.Devices {
				isKnown = true
				if slices.Contains(repository.Devices, d) {
					return "the repository shares the device " + d.Name + " with the data of node " + n.Name + ", so one failure would destroy both"
				}
			}
		}
	}
	switch {
	case isKnown && repository.IsInMemory:
		return "the repository is in memory, so a reboot destroys the backups"
	case isKnown && repository.IsOverlay:
		return "the repository is among a container's own files, so the backups are lost with the container"
	}
	return ""
}
