package doctor

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/remedy"
	"github.com/foci-store/foci/internal/protocol/report"
)

const seeHealing remedy.Lookup = "foci healing"

// stepsOf returns the remedy of a wait.
func stepsOf(w *topology.HealingWait) (steps remedy.Steps) {
	for _, s := range w.Steps {
		steps = append(steps, remedy.Step(s))
	}
	if steps == nil {
		return remedy.Only("see %v", seeHealing)
	}
	return steps
}

// Healing returns a finding for each wait that needs an operator. A wait is a problem on which healing does not act at
// the moment. Waits with the same cluster-wide cause share a finding. The waits do not matter while the keepers have no
// leader, which [Reported] reports.
func Healing(s *topology.HealingStatus, nodes []peer.NodeStatus) (found []Finding) {
	if s.Decider == "" {
		return nil
	}
	for _, w := range s.Waits {
		subject := nodeNamed(w.Node)
		switch reason := healing.Reason(w.Reason); {
		case reason == healing.Disabled, reason == healing.Outage:
			subject = cluster
		case reason == healing.NoDisk, reason == healing.OutOfQuorum: // The state of the disk or node has a finding of its own.
			continue
		case reason.EndsByItself() && reason != healing.InMaintenance:
			continue
		case !w.Backend.IsZero():
			subject = diskWithID(nodes, w.Node, w.Backend)
		case w.Node == "":
			subject = Subject{Type: "placement"}
		}
		if !slices.ContainsFunc(found, func(other Finding) bool { return other.Subject == subject }) {
			f := New(HealingBlocked, subject, w.Why, stepsOf(&w)...)
			f.wait = w
			found = append(found, f)
		}
	}
	for i := range nodes {
		found = append(found, vacantBackends(s, &nodes[i])...)
		found = append(found, returnedDisks(s, &nodes[i])...)
	}
	return found
}

// vacantBackends finds the vacant backends of a running node whose disks are missing. Healing cannot put those backends
// back into service.
func vacantBackends(s *topology.HealingStatus, n *peer.NodeStatus) (found []Finding) {
	for i := range n.Vacant {
		b := &n.Vacant[i]
		lacksDisk := func(w topology.HealingWait) bool {
			return w.Backend == b.ID && healing.Reason(w.Reason) == healing.NoDisk
		}
		if n.Node == nil || !slices.ContainsFunc(s.Waits, lacksDisk) {
			continue
		}
		why := "healing has moved the disk's data to other disks, and the disk is out of service"
		if b.NotReady != "" && b.Disk != report.DiskEmptied {
			why += ": " + problemOf(b, b.NotReady)
		}
		steps := remedy.Only("mount a blank disk in its place, which healing fills by itself")
		switch {
		case b.Dir == "": // The node has started without the disk and has no record of its path, so the node watches no path.
			steps = remedy.Only("mount the disk or a blank disk, and restart the node with that disk in its list")
		case b.Disk == report.DiskEmpty: // A blank disk may already be mounted, but the node cannot tell.
			steps = remedy.Steps{do("mount the disk or a blank disk"), do("if a blank disk is mounted, run %v", refillDisk(b.ID))}
		}
		f := New(DiskVacant, diskOf(n, b), why, append(steps, do("to do without the disk, run %v", removeDisk(b.ID)))...)
		f.Detail = b.NotReady
		found = append(found, f)
	}
	return found
}

// isFailure reports whether the finding is about a node or a disk that healing would replace.
func (f *Finding) isFailure() bool {
	return slices.Contains([]Code{NodeDown, DiskOut, DiskHung, DiskReadOnly, DiskFailing, DiskVacant}, f.Code)
}

// mergeWaits looks for findings that only say why healing cannot rebuild a failed disk or node. It removes them, and
// adds their reasons to the finding about the failure itself. A wait that an operator has caused, such as a
// maintenance, is a problem of its own.
func mergeWaits(found []Finding) []Finding {
	var kept, waits []Finding
	for _, f := range found {
		lacksHardware := slices.Contains([]healing.Reason{healing.NoTarget, healing.NoRoom, healing.LessTolerance, healing.NoQuorum, healing.NoSources}, healing.Reason(f.wait.Reason))
		if lacksHardware && slices.ContainsFunc(found, f.isCausedBy) {
			waits = append(waits, f)
		} else {
			kept = append(kept, f)
		}
	}
	for _, wait := range waits {
		cause := &kept[slices.IndexFunc(kept, wait.isCausedBy)]
		if cause.wait.Reason != "" || cause.Code == DiskVacant {
			continue
		}
		cause.wait, cause.Detail = wait.wait, strings.TrimPrefix(cause.Detail+"; "+wait.Why, "; ")
		cause.Why += "; healing cannot rebuild the data, because " + obstacles[healing.Reason(wait.wait.Reason)]
		if cause.Remedy != stepsOf(&wait.wait).String() {
			cause.addSteps(append(remedy.Only("to let healing continue: %v", wait.Steps[0]), wait.Steps[1:]...)...)
		}
	}
	return kept
}

var obstacles = map[healing.Reason]string{
	healing.NoTarget:      "there is no spare disk",
	healing.NoRoom:        "the other disks have too little room",
	healing.LessTolerance: "the cluster would then survive fewer failures",
	healing.NoQuorum:      "too few other disks work",
	healing.NoSources:     "the working disks lack some of the data",
}

// isCausedBy reports whether a wait of healing is the result of a failure. A wait of automatic placement names no disk,
// so any failure counts as its cause.
func (f *Finding) isCausedBy(failure Finding) bool {
	w, s := &f.wait, failure.Subject
	return failure.isFailure() && (w.Node == "" || w.Node == s.Node && (s.Type == OfNode || s.Disk == w.Backend))
}

// addHealing adds healing's past or planned actions to a finding about a disk, or about an unresponsive or stuck node.
// It also explains a stalled placement.
func (c *Context) addHealing(f *Finding) {
	s, l := c.Healing, c.Layout
	switch {
	case s == nil:
	case l.IsAutomatic() && healing.Reason(f.wait.Reason) == healing.NoTarget && f.wait.Group == 0:
		f.setFirstStep(do("%s%v", neededDisks(l), f.Steps[0]))
	case f.awaitsMoves && isStalled(s, l):
		f.SetSteps(do("no data can move at present: first follow the remedies of the other findings"))
	case f.Code == NodeDown:
		c.addNodeHealing(f, "start")
	case f.Code == NodeDirectory && f.Subject.Type == OfNode:
		c.addNodeHealing(f, "repair")
	case f.Kind == FailedDisk && f.Subject.Type == OfDisk:
		c.addDiskHealing(f)
	}
}

// isStalled reports whether an automatic cluster moves no data because it lacks hardware.
func isStalled(s *topology.HealingStatus, l *layout.Snapshot) bool {
	return l.IsAutomatic() && len(l.Moves) == 0 && slices.ContainsFunc(s.Waits, func(w topology.HealingWait) bool {
		reason := healing.Reason(w.Reason)
		return reason == healing.NoTarget || reason == healing.NoRoom || reason == healing.LessTolerance
	})
}

// widestPlacement returns the automatic placement with the most replicas or shards.
func widestPlacement(l *layout.Snapshot) (widest topology.UsedPlacement) {
	for _, p := range topology.UsedPlacements(l) {
		if len(p.Groups) > len(widest.Groups) && isPlanned(l, p.Groups) {
			widest = p
		}
	}
	return widest
}

// neededDisks returns the start of a remedy. The text names the bucket that needs the most disks.
func neededDisks(l *layout.Snapshot) string {
	p := widestPlacement(l)
	if len(p.Groups) <= 1 {
		return ""
	}
	return fmt.Sprintf("%d working disks are needed for %s (%s); ", len(p.Groups), topology.Subject(true, p.Bucket), topology.RedundancyText(p.Placement))
}

func (c *Context) addDiskHealing(f *Finding) {
	id := f.Subject.Disk
	for _, w := range c.Healing.Waits {
		if w.Backend != id || healing.Reason(w.Reason) != healing.NoSources {
			continue
		}
		// Without sources, neither healing nor an ordinary refill or removal could finish.
		if b := topology.ReportsByID(c.Disks)[id]; b != nil && b.Disk != "" && b.Disk != report.DiskDamaged {
			f.SetSteps(stepsOf(&w)...)
			return
		}
	}
	f.addSteps(outlook(c.Healing, c.Layout, f.Subject.Node, id, func(b *layout.Backend) bool { return b.ID == id || b.Disk == id })...)
}

// addNodeHealing completes the remedy for a node that is down or stuck. The verb argument says what brings the node
// back.
func (c *Context) addNodeHealing(f *Finding, verb string) {
	i := slices.IndexFunc(c.Disks, func(n peer.NodeStatus) bool { return n.Name == f.Subject.Node })
	if i < 0 {
		return
	}
	n := &c.Disks[i]
	if c.Layout.IsVacated(n.ID) {
		f.SetSteps(do("healing has rebuilt the node's data on other nodes, and takes the node back if you %s it", verb),
			do("if the node is gone for good, run %v", run("foci node remove %s", n.Name)))
		return
	}
	f.addSteps(outlook(c.Healing, c.Layout, n.Name, foci.BackendID{}, func(b *layout.Backend) bool { return b.Node == n.ID })...)
}

// outlook returns the step that says when healing rebuilds the affected backends, or nil if no rebuild is expected. The
// backend's ID is zero if the whole node is affected.
func outlook(s *topology.HealingStatus, l *layout.Snapshot, node string, backend foci.BackendID, isAffected func(*layout.Backend) bool) remedy.Steps {
	var groups []foci.Group
	for i := range l.Backends {
		b := &l.Backends[i]
		if !isAffected(b) {
			continue
		}
		if v := l.VacancyOf(b.ID); v != nil && v.State == layout.Draining && l.IsGivingUpAll(b) {
			if isStalled(s, l) {
				return nil
			}
			return remedy.Only("meanwhile, healing is rebuilding the data on other disks, and needs no command for that (see %v)", seeHealing)
		}
		groups = append(groups, b.Group)
	}
	hasTarget := slices.ContainsFunc(l.Backends, func(b layout.Backend) bool { return !isAffected(&b) && slices.Contains(groups, b.Group) })
	if slices.ContainsFunc(groups, l.IsPlannedGroup) {
		others := slices.DeleteFunc(slices.Clone(l.Backends), func(b layout.Backend) bool { return !b.IsMain() || isAffected(&b) })
		hasTarget = len(others) >= len(widestPlacement(l).Groups)
	}
	for _, w := range s.Waits {
		if hasTarget && healing.Reason(w.Reason) == healing.Delay && w.Node == node && w.Backend == backend {
			return remedy.Only("if the failure lasts for another %v, healing rebuilds the data on other disks that have room", w.Remaining.Round(time.Second))
		}
	}
	return nil
}
