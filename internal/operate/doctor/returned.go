package doctor

import (
	"slices"

	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

// returnedDisks finds a node's returned disks that still have their old data. If healing is suspended, or would not take
// the disk back, that wait has its own finding.
func returnedDisks(s *topology.HealingStatus, n *peer.NodeStatus) (found []Finding) {
	for i := range n.Vacant {
		b := &n.Vacant[i]
		isAwaited := slices.ContainsFunc(s.Waits, func(w topology.HealingWait) bool {
			return w.Backend == b.ID && healing.Reason(w.Reason) == healing.Settling
		})
		if !isAwaited || b.Disk != report.DiskReturned && b.Disk != report.DiskKept {
			continue
		}
		f := New(DiskReturned, diskOf(n, b), problemOf(b, b.NotReady),
			do("leave the disk as it is, and follow the remedies of the other findings; the node then erases the disk, and healing fills it again"))
		f.Detail = b.NotReady
		switch {
		case b.Disk == report.DiskReturned:
			f.Severity = Note
			f.SetSteps(do("no action is needed"), do("to keep the old data, run %v", run("foci healing off")))
		case b.Refusal.Cause == report.RefusalLastCopies:
			f.addSteps(lose("to give up the unreadable objects, run %v", run("%s --accept-loss", refillDisk(b.ID))))
		}
		found = append(found, f)
	}
	return found
}
