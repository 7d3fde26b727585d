package startup

import (
	"fmt"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
)

// Loss describes the hardware that foci survive declares lost.
type Loss struct {
	// Machine is the lost machine of a cluster with two machines. If it is zero, the loss concerns the disks of the
	// only machine.
	Machine Node
	Disks   []foci.BackendID
	// MayLoseWrites reports that the lost hardware may have had the only copies of some acknowledged writes.
	MayLoseWrites bool
	// Lowers reports that the cluster drops the lost replicas. Otherwise the remaining disks take over the lost slots.
	Lowers bool
}

var errGivenUp error = &foci.Error{Kind: foci.NotReady, Msg: "foci survive is giving up the disk"}

// giveUp decides which hardware is lost. A blank directory at the path of a lost disk then becomes a new disk.
func (d *decision) giveUp(found map[foci.BackendID]*Dir) error {
	refuse := func(why string) error { return invalid("", why, "start the node as usual, and follow foci doctor") }
	l, loss := d.plan.Layout, new(Loss)
	own := l.dataDisksOf(d.plan.Node)
	lost := filter(own, func(disk Disk) bool {
		dir := found[disk.ID]
		return dir == nil || !dir.IsNamed || !l.isCurrent(dir)
	})
	switch {
	case !l.has(d.plan.Node), len(l.Nodes) > 2, !l.IsAutomatic:
		return refuse("the command applies only to a member of an automatic cluster with one or two machines")
	case len(lost) == len(own):
		return d.withTroubles(foci.Errorf(foci.Invalid, "no named directory holds data of this machine: name the surviving disks"))
	case len(d.disputes) > 0:
		return d.withTroubles(foci.Errorf(foci.Invalid, "a disk has two diverged copies: unmount one"))
	case len(l.Nodes) == 2 && len(lost) > 0:
		return refuse("this machine lacks a disk, which may have the last copy of some data")
	case len(l.Nodes) == 2:
		loss.Machine, _ = l.nodeWhere(func(n Node) bool { return n.ID != d.plan.Node })
		lost = l.dataDisksOf(loss.Machine.ID)
	case 2*len(lost) < len(own):
		return refuse("more than half of the machine's disks are present, so nothing needs to be given up")
	default:
		for _, disk := range lost {
			loss.Disks = append(loss.Disks, disk.ID)
			d.plan.Disks[disk.ID] = Use{Path: d.plan.Disks[disk.ID].Path, Withheld: errGivenUp}
		}
	}
	loss.MayLoseWrites, d.plan.Loss = len(lost) > l.Spare, loss
	return nil
}

// checkSurvival makes sure that foci survive can finish. The check must come before any change, because a refusal after
// the command has taken over the keepers would split the cluster.
func (d *decision) checkSurvival(found map[foci.BackendID]*Dir) error {
	const addDisks = "repeat the command with empty replacement disks added to the list"
	l, loss := d.plan.Layout, d.plan.Loss
	hasPartner := !loss.Machine.ID.IsZero()
	switch {
	case !hasPartner || mutant.On(mutant.SurvivalUnchecked):
	case d.Response == nil:
		return d.ask(l, true)
	case d.Response.Layout != nil:
		return RefuseRunning(loss.Machine)
	}
	working := filter(d.usable(), func(dir *Dir) bool {
		use := d.plan.Disks[dir.Label.Disk]
		return found[dir.Label.Disk] == dir && use.Withheld == nil && l.isCurrent(dir) && !l.disk(dir.Label.Disk).IsVacant || slices.Contains(d.plan.Fresh, dir.Path)
	})
	loss.Lowers = len(working) < l.Width && !loss.MayLoseWrites
	switch {
	case len(working) >= l.Width:
		return nil
	case loss.Lowers && l.HasCompliance, !loss.Lowers && len(working) == 1 && l.HasObjectLock:
		return &foci.Error{Kind: foci.Denied, Msg: "object lock forbids keeping the data on fewer disks", Fix: addDisks}
	case loss.Lowers:
		return nil
	case !hasPartner:
		return invalid("", fmt.Sprintf("the data needs %d disks, and %d work", l.Width, len(working)), addDisks)
	}
	return d.checkRoom(working)
}

// RefuseRunning returns the error for foci survive if the supposedly lost machine still responds.
func RefuseRunning(machine Node) error {
	return &foci.Error{Kind: foci.Denied, Msg: "the machine " + machine.Name + " still responds, so nothing was changed", Fix: "start this node as usual"}
}

// checkRoom fails unless the working disks can hold the lost machine's replicas or shards in addition to their own.
func (d *decision) checkRoom(working []*Dir) error {
	const usable, mib = 0.9, 1 << 20
	var used, free, kept, lost float64
	for _, dir := range working {
		used, free = used+float64(dir.Used), free+float64(dir.Free)
	}
	for _, disk := range d.plan.Layout.Disks {
		if disk.Node == d.plan.Node {
			kept += disk.Share
		} else {
			lost += disk.Share
		}
	}
	if needed := used * lost / kept; needed > usable*free {
		return invalid("", fmt.Sprintf("rebuilding the lost data needs about %.0f MiB, but the disks have room for %.0f MiB", needed/mib, usable*free/mib),
			"repeat the command with another empty disk added to the list; an external disk is enough, and can be removed later")
	}
	return nil
}
