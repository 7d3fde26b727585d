package doctor

import (
	"cmp"
	"path"

	"github.com/foci-store/foci/internal/base/mounts"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/remedy"
	"github.com/foci-store/foci/internal/protocol/report"
)

const helpRemove remedy.Lookup = "foci help disk remove"

// problemOf returns a node's reason for refusing requests or writes. The text omits the directory, because the finding
// names it. The text also omits the node's advice, because the finding's steps replace that advice. If the node's
// release does not report these parts separately, problemOf returns the complete text.
func problemOf(b *report.BackendReport, complete string) string {
	return cmp.Or(b.Refusal.Problem, complete)
}

// unservedRemedy returns the remedy for a backend that its node does not serve.
func unservedRemedy(n *peer.NodeStatus, b *report.BackendReport) remedy.Steps {
	refill := do("if its content is lost or damaged, run %v", refillDisk(b.ID))
	elsewhere := do("to use another path instead, %v", replaceDisk(n, b))
	mount, repair := mountRemedies(n, b)
	var advice remedy.Steps // The node knows more about some states than its report says.
	// Include the advice for an outdated disk too. No other step says that a refill can keep that disk's data, which
	// may be the only copy.
	if b.Refusal.Advice != "" && (b.Refusal.Cause == "" || isMergeable(b)) {
		advice = remedy.Only("the node's own advice: %s", b.Refusal.Advice)
		// For a foreign directory, the node may advise emptying the directory or giving up its data. The report does not say which.
		advice[0].LosesData = b.Disk == report.DiskForeign && !isMergeable(b)
	}
	switch {
	case b.Refusal.Cause == report.RefusalUnconfirmed:
		return remedy.Only("start the other nodes, and make sure that this node can reach them")
	case b.Refusal.Cause == report.RefusalIncomplete:
		return remedy.Steps{
			do("wait until the other replicas have refilled the disk"), refill,
			lose("if a bucket has no other replica, run %v, which keeps the readable records", run("%s --accept-loss", refillDisk(b.ID))), elsewhere,
		}
	case b.Dir == "" && b.Disk != "":
		return remedy.Steps{
			do("%s", cmp.Or(b.Refusal.Advice, "restart the node with the disk in its list")),
			do("if the disk is gone for good, add another disk, and remove disk %s: see %v", b.ID.Short(), helpRemove),
		}
	case b.Disk == report.DiskBlank, b.Disk == report.DiskEmptied:
		return remedy.Steps{do("wait until healing fills the disk: see %v", seeHealing), do("or start the refill with %v", refillDisk(b.ID))}
	case b.Disk == report.DiskMissing:
		return append(remedy.Steps{mount, elsewhere}, advice...)
	case b.Disk == report.DiskFailed:
		return append(repair, elsewhere)
	case b.Disk == report.DiskEmpty:
		return remedy.Steps{do("if the disk is unmounted or was swapped, %v", mount), refill, elsewhere}
	case b.Disk == report.DiskForeign:
		return append(remedy.Steps{do("if the disk is unmounted or was swapped, %v", mount), refill, elsewhere}, advice...)
	case b.Disk == report.DiskDamaged:
		return remedy.Steps{do("restore the disk's files and restart the node"), refill, elsewhere}
	}
	// The directory has lost data.
	return append(remedy.Steps{do("if the disk is unmounted, mount it and restart the node"), refill, do("if the disk is dead, %v", replaceDisk(n, b))}, advice...)
}

// mountRemedies returns the step for a disk that is not mounted, and the remedy for a disk that returns errors.
func mountRemedies(n *peer.NodeStatus, b *report.BackendReport) (mount remedy.Step, repair remedy.Steps) {
	const inspect = "check dmesg, the mount's options and the directory's owner"
	if !hasOwnDisk(n, b) {
		return do("put the directory back, or mount its disk"), remedy.Steps{do(inspect), do("if the directory has a disk of its own, you can unmount the disk")}
	}
	// A new file system belongs to root. The node's directory belongs to the node's user.
	point := word(b.MountPoint)
	chown := run("chown --reference=%s %s", word(n.Node.Directory.Path), point)
	mount = do("mount the disk or a newly formatted replacement with %v, then run %v", run("mount DEVICE %s", point), chown)
	if b.Refusal.Cause == report.RefusalPermission {
		return mount, remedy.Steps{do("give the disk to the node's user with %v", chown), do("if that does not help, " + inspect)}
	}
	return mount, remedy.Steps{do("unmount the disk with %v, then %v", run("umount %s", point), mount), do("if the device seems healthy, " + inspect)}
}

// isMergeable reports whether a backend has outdated data that a refill with --merge would keep.
func isMergeable(b *report.BackendReport) bool { return b.Refusal.Cause == report.RefusalSuperseded }

// remedyFor is like [unservedRemedy], but keeps the data of outdated disks if there are several. An acknowledged write survives
// the loss of one disk, so setting aside the files of several disks could leave too few replicas or shards.
func (e *examination) remedyFor(n *peer.NodeStatus, b *report.BackendReport) remedy.Steps {
	if isMergeable(b) && e.outdatedDisks > 1 {
		return remedy.Steps{
			do("several disks are outdated, and the other disks may lack some of their data: mount the disks that have replaced them"),
			do("or keep this disk's data with %v, but a write that was reported as failed may then take effect", run("foci disk refill --merge %s", b.ID.Short())),
		}
	}
	return unservedRemedy(n, b)
}

// countOutdated returns the number of mergeable disks. The nodes must have one report for each disk.
func countOutdated(nodes []peer.NodeStatus) (count int) {
	for _, b := range topology.BackendReports(nodes) {
		if isMergeable(b) {
			count++
		}
	}
	return count
}

// hasOwnDisk reports whether a backend's mount point is meant for the backend. No remedy may advise unmounting or replacing
// the system disk, or a file system such as /home.
func hasOwnDisk(n *peer.NodeStatus, b *report.BackendReport) bool {
	isNear := b.MountPoint == b.Dir || b.MountPoint == path.Dir(b.Dir)
	own := n.Node.Directory.Path
	return isNear && len(b.MountPoint) > len("/") && path.IsAbs(own) && !mounts.Contains(b.MountPoint, own)
}

// failingDisk reports a served backend whose disk keeps causing errors.
func (e *examination) failingDisk(n *peer.NodeStatus, b *report.BackendReport) {
	if b.Failing != "" {
		e.add(DiskFailing, diskOf(n, b), "the disk is failing: "+b.Failing,
			do("replace the disk once healing has moved its data away: see %v", seeHealing), do("or %v", replaceDisk(n, b)))
	}
}
