package node

import (
	"fmt"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/diskhealth"
	"github.com/foci-store/foci/internal/core/disklife"
	"github.com/foci-store/foci/internal/node/diskwatch"
	"github.com/foci-store/foci/internal/node/rollback"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/health"
)

// This file explains the states of package disklife to the operator.

// diskStates holds the value of [report.BackendReport.Disk] for each state of a backend that is not served.
var diskStates = map[disklife.State]string{
	disklife.Unseen: report.DiskMissing, disklife.Absent: report.DiskMissing, disklife.Failed: report.DiskFailed,
	disklife.Foreign: report.DiskForeign, disklife.Outdated: report.DiskForeign, disklife.Damaged: report.DiskDamaged,
	disklife.Empty: report.DiskEmpty, disklife.Blank: report.DiskBlank,
	disklife.Returned: report.DiskReturned, disklife.Kept: report.DiskKept, disklife.Emptied: report.DiskEmptied,
}

// because returns a cause that attaches a code to a refusal without changing the refusal's text.
func because(code string) error { return foci.Cause(health.Cause(code)) }

// explain says why the inspection has left the disk in its present state.
func (o *opening) explain() error {
	id, v, f := o.id, &o.view, o.life.Seen.Finding
	why := &foci.Error{Kind: foci.NotReady, Where: o.dir}
	refill := "foci disk refill " + diskIDOf(o.layout, id).Short()
	const reopens = "; the node then opens the disk by itself"
	switch point := v.Recorded.Point; {
	case f == diskhealth.Unusable:
		o.explainContent(why)
	case f == diskhealth.Unmounted && v.IsNodeDirGone:
		why.Msg, why.Fix = "the node's own directory was unmounted, moved or deleted", "restore that directory, and restart the node"
	case f == diskhealth.Unmounted:
		why.Msg = "no file system is mounted at " + point
		why.Fix, why.Err = "mount the disk there, or a blank disk if that disk is lost", because(report.RefusalUnmounted)
	case f == diskhealth.VolatileMount:
		why.Msg = fmt.Sprintf("a file system of type %s has taken the place of the disk at %s", v.Present.Type, point)
		why.Fix, why.Err = "mount the disk there, or a blank disk if that disk is lost", because(report.RefusalUnmounted)
	case f == diskhealth.Misplaced:
		return foci.Errorf(foci.NotReady, "%w", o.misplaced)
	case f == diskhealth.Unwritable:
		why.Msg, why.Err = "the directory rejects writes", v.Err
		why.Fix = "check the disk, the mount's options, and the directory's owner and permissions"
	case f == diskhealth.Unneeded, v.HasRemains:
		why.Msg, why.Fix = explainHold(o.life.Hold, o.facts.Layout.Delay, refill)
		if o.life.Hold == disklife.Unreadable {
			why.Err = because(report.RefusalLastCopies)
		}
	case f.IsEmpty() && o.main != nil:
		why.Msg, why.Fix = heldAnd(v), "run "+refill+", unless healing refills the disk first"
	case f == diskhealth.Blank:
		why.Msg = "a blank disk has replaced the former disk"
		why.Fix = "wait until healing refills the disk, or run " + refill
	case f == diskhealth.Emptied:
		why.Msg = "the disk has returned after its data was rebuilt on other disks, and has been emptied"
		why.Fix = "wait until healing takes the disk back, or run " + refill
	default:
		why.Msg = heldAnd(v) + " (it is not refilled automatically, because " + doubtOf(v, f) + ")"
		why.Fix = "if the disk is lost, " + refill + " fills the directory from the other replicas; otherwise mount that disk" + reopens
	}
	return why
}

// explainHold says why a returned disk still has its old data, and what comes next.
func explainHold(h disklife.Hold, delay time.Duration, refill string) (msg, fix string) {
	const returned = "the disk has returned after its data was rebuilt on other disks; "
	const keeps = returned + "the node keeps the old data without serving it, because "
	const then = "; the node then erases the disk, and healing fills it again"
	switch h {
	case disklife.Failing:
		return "the disk was retired because it is failing", "replace the disk"
	case disklife.Retired:
		return keeps + "the disk was retired for its errors", "replace the disk, or erase and use it again with " + refill
	case disklife.HealingOff:
		return keeps + "healing is off", "when you do not need the old data, run foci healing on" + then
	case disklife.Maintenance:
		return keeps + "of a maintenance", "when the work is done, run foci maintenance end" + then
	case disklife.Settling:
		return keeps + "the disk has not yet worked for " + delay.String(), "wait for that time" + then
	case disklife.Polling:
		return keeps + "it is checking that all objects are readable", "wait for that check" + then
	case disklife.Unverified:
		return keeps + "too few nodes confirm that the node's layout is the newest", "start or reconnect the other nodes" + then
	case disklife.Unreadable:
		return keeps + "some objects may be unreadable, and the disk may have their last copies",
			"repair the nodes, disks and records that foci doctor reports" + then + "; to give those objects up, run " + refill + " --accept-loss"
	}
	return returned + "the node is erasing the old data", "wait until healing fills the disk again"
}

var closeReasons = map[disklife.Cause]string{
	disklife.HungAndGone:   "the hung disk was unmounted",
	disklife.FilesGone:     "the disk's files are gone from their path",
	disklife.DiskDied:      "the disk has failed",
	disklife.DiskRecovered: "the disk has recovered from an error that stopped all writes",
	disklife.LogDamaged:    "the disk's log is damaged",
	disklife.Replaced:      "the directory holds outdated data, which another disk has replaced",
	disklife.Diverged:      rollback.DivergedCopy,
	disklife.MainClosed:    "the disk is out of service",
	disklife.Vacated:       "the disk's data was rebuilt on other disks",
}

// closedRefusal returns the refusal that a closed backend has until the node has inspected its directory.
func closedRefusal(life disklife.Machine, dir string, c disklife.Cause, err error) refusedBackend {
	why := &foci.Error{Kind: foci.NotReady, Where: dir, Msg: closeReasons[c], Err: err, Fix: "wait until the node has examined the disk"}
	return refusedBackend{why: why, dir: dir, life: life.Closed(c)}
}

// explainContent completes the error for a directory whose content is unusable.
func (o *opening) explainContent(why *foci.Error) {
	id, v, content := o.id, &o.view, o.life.Seen.Content
	refill := "foci disk refill " + diskIDOf(o.layout, id).Short()
	switch content {
	case diskhealth.Unreadable:
		why.Msg, why.Fix = heldAnd(v), "repair and mount the disk, or mount a blank disk in its place"
		why.Err = foci.Cause(v.Err)
		if !v.IsKnown {
			why.Kind, why.Msg, why.Err = foci.ReadOnly, "the directory cannot be created or read", v.Err
			why.Fix = "check the disk, the path, and the directory's owner and permissions"
		}
	case diskhealth.Garbled:
		why.Kind, why.Msg, why.Err = foci.Corrupt, "the disk's identity file is damaged", v.Err
		why.Fix = "restore the file, or run " + refill
	case diskhealth.Obsolete, diskhealth.Superseded:
		why.Kind, why.Msg = foci.Corrupt, "the directory holds outdated data, which another disk has replaced"
		why.Fix = "mount the newer disk; if that disk is lost, " + refill + " sets the outdated files aside"
		switch {
		case o.life.Seen.IsDiverged: // Without a cause, foci doctor recommends no merge.
			why.Msg = rollback.DivergedCopy
			why.Fix = "mount the right disk; if that disk is lost, " + refill + " sets the copy's files aside; " +
				"with --merge, the copy's writes and deletes take effect in this cluster"
		case content == diskhealth.Superseded:
			why.Fix += "; add --merge only if this disk has the only copy of some data"
			why.Err = because(report.RefusalSuperseded)
		}
	case diskhealth.OtherBackend:
		why.Kind, why.Msg = foci.Denied, o.describeHolder()
		why.Fix = "mount each disk at its own directory again: nothing was changed on this disk"
	case diskhealth.OwnData:
		why.Msg = "the layout lists the disk as vacant, but the directory may be newer than that layout"
		why.Fix = "start a node that has the newest layout; if the keepers were recovered and no data is missing, empty the directory and run " + refill
	default:
		why.Msg, why.Fix = heldAnd(v), "mount the directory's disk; if the disk is lost, empty the directory and run "+refill
	}
}

// describeHolder describes a directory that holds another backend.
func (o *opening) describeHolder() string {
	l, v := o.layout, &o.view
	if other := l.Backend(v.Holder); other != nil {
		return fmt.Sprintf("the directory holds disk %s of node %s, not %s", v.Holder.Short(), l.NodeName(other.Node), o.id.Short())
	}
	if v.Cluster != "" && v.Cluster != l.Cluster {
		return fmt.Sprintf("the directory belongs to cluster %q, but this node belongs to %q", v.Cluster, l.Cluster)
	}
	return fmt.Sprintf("the directory holds disk %s, not %s", v.Holder.Short(), o.id.Short())
}

// heldAnd describes a directory that has no readable identity file.
func heldAnd(v *diskwatch.View) string {
	what := "is empty now"
	switch {
	case v.Content == diskhealth.Unreadable:
		what = "cannot be read now: " + v.Err.Error()
	case v.IsMissing:
		what = "does not exist now"
	case v.Files > 0:
		what = fmt.Sprintf("has no identity (the file %s) now, though it holds %d other files or directories", datadir.IdentityFile, v.Files)
	}
	return "the directory held data of the cluster, and " + what
}

// doubtOf explains why the node is not sure that an empty directory is on a new disk.
func doubtOf(v *diskwatch.View, f diskhealth.Finding) string {
	switch f {
	case diskhealth.OtherMount:
		return fmt.Sprintf("the directory is on the file system at %s instead of %s", v.Present.Point, v.Recorded.Point)
	case diskhealth.PartialDisk:
		return "only a part of a file system is mounted at " + v.Present.Point + ", which may be the mount point of an absent disk"
	case diskhealth.UsedDisk:
		return "the file system at " + v.Present.Point + " holds other files"
	}
	return "no mount point is recorded for the disk"
}
