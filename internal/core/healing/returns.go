package healing

import (
	"slices"
	"strconv"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/remedy"
)

// takeBack gives a vacant backend a share of the ranges again. The other returned backends of the group join the same
// change, so that no range moves twice.
func (s *step) takeBack(b *Backend) {
	if b.Stage != Vacant || s.isSubject(b, TakeBack) || b.isOutOfQuorum() {
		return
	}
	problem := b.emptiness()
	switch {
	case b.IsRetired && !s.hasUsableDisk(b):
		s.wait(b, b.String()+" has been retired because of its errors", &Obstacle{
			NoDisk, "its ranges have moved to other disks",
			remedy.Steps{remedy.Do("mount a blank disk in its place"), b.giveUp()},
		}, 0)
	case b.Disk.State == Kept:
		problem = b.String() + " has returned with old data, which its node keeps until healing may erase it"
		if !s.isSuspended(b, problem) {
			s.wait(b, problem, &Obstacle{Reason: Settling, Text: "the disk must first work for a while, and all objects must be readable"}, s.unsettled(b))
		}
	case !s.hasUsableDisk(b):
		problem = b.String() + " has no working disk"
		if b.IsPlanned {
			problem = b.String() + " is out of service"
		}
		s.wait(b, problem, &Obstacle{
			NoDisk, "its ranges have moved to other disks",
			remedy.Steps{remedy.Do("start the node, or mount a blank disk in the place of the disk"), b.giveUp()},
		}, 0)
	case s.isSuspended(b, problem), s.isCanceled(b, problem):
	case !s.isReady(b):
		s.wait(b, problem, &Obstacle{Reason: Settling, Text: "it is taken back if it keeps working"}, s.unsettled(b))
	case !b.IsPlanned && s.hasLiveMoves(b):
		s.wait(b, problem, &Obstacle{Reason: Busy, Text: "the running moves of its group must finish first"}, 0)
	case !b.IsPlanned && slices.ContainsFunc(s.Backends, func(o *Backend) bool { return o.Group == b.Group && s.isInterrupted(o) }):
		s.wait(b, problem, &Obstacle{Reason: Busy, Text: "another backend of its group must return or be rebuilt first"}, 0)
	case !s.takeBackAll(b):
		s.act(b, &Action{Kind: TakeBack}, problem, "taking it back")
	}
}

// takeBackAll tries to take back all ready backends in the group of b, if there are several.
func (s *step) takeBackAll(b *Backend) bool {
	a := &Action{Kind: TakeBack, Node: b.Node.ID, Backends: []foci.BackendID{b.ID}}
	for _, o := range s.Backends {
		if o != b && o.isPeerOf(b) && o.Stage == Vacant && s.isReady(o) && !o.IsCanceled && s.suspension(o.Node) == nil {
			a.Backends = append(a.Backends, o.ID)
		}
	}
	a.Text = subjectOf(b, len(a.Backends)) + " have empty disks: taking them back"
	if b.IsPlanned {
		a.Text = subjectOf(b, len(a.Backends)) + " are empty: taking them back"
	}
	return len(a.Backends) > 1 && s.try(a) == nil
}

// subjectOf describes n backends in a message, as in "FIRST and 2 more".
func subjectOf(first *Backend, n int) string {
	if n == 1 {
		return first.String()
	}
	return first.String() + " and " + strconv.Itoa(n-1) + " more"
}

// isSubject reports whether the step's action has the given kind, and covers a backend.
func (s *step) isSubject(b *Backend, kind Kind) bool {
	a := s.decision.Action
	return a != nil && a.Kind == kind && slices.Contains(a.Backends, b.ID)
}

// hasUsableDisk reports whether a vacant backend has an empty disk that has not been retired.
func (s *step) hasUsableDisk(b *Backend) bool {
	return b.IsEmpty() && (b.Disk.State == Blank || !b.IsRetired && !b.Disk.IsFailing)
}

// isReady reports whether a vacant backend has a blank disk, or a disk that has worked for long enough.
func (s *step) isReady(b *Backend) bool {
	return s.hasUsableDisk(b) && (b.Disk.State == Blank || s.unsettled(b) == 0)
}

// isInterrupted reports whether a backend that has ranges is not serving, but is expected back. A backend that has been
// absent for its full delay does not keep another disk from returning. The returning disk may be the only place for the
// absent backend's ranges.
func (s *step) isInterrupted(b *Backend) bool {
	return b.HasRanges && b.Disk.State != Serving && (!s.isOverdue(b) || b.Node.InMaintenance)
}

// guardSwitches checks healing's moves that are still copying. It holds each move that must not switch now, and
// releases the other moves.
func (s *step) guardSwitches() {
	hold, release := &Action{Kind: Hold, isBalancing: true}, &Action{Kind: Release, isBalancing: true}
	var held, released *Backend
	var why string
	for _, b := range s.Backends {
		if !b.isHealingTarget() {
			continue
		}
		o := s.switchObstacle(b)
		switch {
		case o != nil && s.isHeldTooLong(b, o):
			s.act(b, s.drain(Abandon, b, DiskFailed), "the move to "+b.String()+" cannot switch, because "+o.Text, "ending the move")
		case o != nil && b.Move.IsHeld && o.Reason == NoQuorum && !b.IsPlanned && !s.planner.HasSpareGroup(b.Group):
			s.act(b, s.drain(Abandon, b, DiskFailed), "the move to "+b.String()+" can never switch, because a bucket has no quorum without its group", "ending the move")
		case o != nil && b.Move.IsHeld:
			s.wait(b, "the move to "+b.String()+" is held", o, 0)
		case o != nil:
			if held == nil {
				held, why = b, o.Text
			}
			hold.Backends = append(hold.Backends, b.ID)
			hold.isBalancing = hold.isBalancing && b.isBalancing()
		case b.Move.IsHeld:
			if released == nil {
				released = b
			}
			release.Backends = append(release.Backends, b.ID)
			release.isBalancing = release.isBalancing && b.isBalancing()
		}
	}
	if held != nil {
		hold.Node, hold.Text = held.Node.ID, "holding the move to "+subjectOf(held, len(hold.Backends))+": "+why
		s.try(hold)
	}
	if released != nil {
		release.Node, release.Text = released.Node.ID, "releasing the move to "+subjectOf(released, len(release.Backends))+": it can switch safely again"
		s.try(release)
	}
}

// switchObstacle returns the reason why the move to a backend must not switch, or nil.
func (s *step) switchObstacle(b *Backend) *Obstacle {
	owners := b.Move.Owners
	switch {
	case b.Node.InMaintenance || slices.ContainsFunc(owners, func(o *Backend) bool { return o.Node.InMaintenance }):
		return &Obstacle{InMaintenance, "healing is suspended for maintenance", endMaintenance}
	case slices.ContainsFunc(owners, func(o *Backend) bool { return o.hasRecovered() && !o.IsPastSwitch }):
		return &Obstacle{Reason: Settling, Text: "the failed disk works again"}
	}
	return s.planner.CheckSwitch(b.ID)
}

// giveUp returns the remedy step that tells the operator how to remove a vacant backend's disk from the cluster.
func (b *Backend) giveUp() remedy.Step {
	return remedy.Do("to do without the disk, run %v", remedy.Run("foci disk remove %s", b.DiskID().Short()))
}
