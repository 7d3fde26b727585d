package healing

import (
	"slices"
	"time"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/remedy"
)

// problemOf describes why a backend is absent.
func problemOf(b *Backend) string {
	switch {
	case b.isDown() && b.Node.Trouble.IsStuck():
		return b.String() + " is on a stuck node"
	case b.isDown():
		return b.String() + " is down"
	case b.Disk.Progress != "":
		return b.String() + " makes no progress in its recovery"
	case b.IsEmpty(), b.disk().IsEmpty():
		return b.emptiness()
	case b.IsPlanned && !b.Main.IsAbsent():
		return b.String() + " has lost a part of its data"
	}
	return b.String() + " has failed"
}

// emptiness describes a backend whose disk is empty.
func (b *Backend) emptiness() string {
	if b.IsPlanned {
		return b.String() + " is empty"
	}
	return b.String() + " has an empty disk"
}

// delay returns the cause of a backend's absence, and how much longer the absence must last before healing acts.
func (s *step) delay(b *Backend) (Cause, time.Duration) {
	cause, delay, failed := DiskFailed, s.Policy.DiskDelay, s.disks[b.ID].failed
	if b.isDown() {
		cause, delay, failed = NodeDown, s.Policy.NodeDelay, s.nodes[b.Node.ID].failed
	}
	switch {
	case b.Stage == Draining && b.Cause != DiskFailing: // If a rebuild is already running, the delay has already passed.
		return cause, 0
	case b.isLeaving(), b.isExtra() && b.Main.IsAbsent() && b.Main.Stage == Draining && b.Main.Cause != DiskFailing:
		return cause, 0
	case b.isHealingTarget(): // If the absent backend is the target of a rebuild, the rebuild must not wait a full node delay for it.
		delay = min(delay, s.Policy.DiskDelay)
	}
	return cause, max(delay-failed, 0)
}

func (s *step) isOverdue(b *Backend) bool {
	_, left := s.delay(b)
	return b.IsAbsent() && left == 0
}

// repair restores the redundancy that was lost with an absent backend.
func (s *step) repair(b *Backend) {
	if b.Stage == Vacant || !b.IsAbsent() || s.isSubject(b, Rebuild) {
		return
	}
	problem := problemOf(b)
	// A retirement that turns into a rebuild still needs an action, which marks the drain as urgent.
	isMovingAway := b.IsGivingUpAll && (b.Stage != Draining || b.Cause != DiskFailing || !b.HasRanges || b.isLeaving())
	if isMovingAway && !s.mayRefill(b) || s.isSuspended(b, problem) || s.refill(b, problem) || isMovingAway {
		return
	}
	cause, left := s.delay(b)
	switch {
	case left > 0:
		s.wait(b, problem, &Obstacle{Reason: Delay, Text: "healing starts if the failure lasts"}, left)
	case b.Move != nil:
		s.abandon(b, cause, problem)
	case !s.isCanceled(b, problem):
		isDue := func(o *Backend) bool { return o.Move == nil && s.isOverdue(o) }
		s.act(b, s.joined(s.drain(Rebuild, b, cause), b, isDue), problem, "rebuilding its ranges on "+b.peers())
	}
}

// mayRefill reports whether an empty disk can take over the ranges of its predecessor. A refill treats the
// predecessor's data as lost. The moves from the predecessor that have already switched must therefore finish first
// (invariant 3). The empty disk then gets its full share of the ranges. The refill does not wait for moves that are
// stalled, because they may need the empty disk as their target.
func (s *step) mayRefill(b *Backend) bool {
	if !b.IsEmpty() || b.IsBeingRemoved || b.Disk.State != Blank && b.IsRetired {
		return false
	}
	isTooLate := s.isDiskSource(b) || b.IsPastSwitch && b.IsGivingUpAll
	return !isTooLate || !s.hasLiveMoves(b)
}

// refill fills an empty disk without a delay, and reports whether that is the step's action. If a refill is impossible,
// the disk counts as failed.
func (s *step) refill(b *Backend, problem string) bool {
	if !s.mayRefill(b) {
		return false
	}
	a := &Action{Kind: Refill}
	s.act(b, a, problem, "filling the disk from the other replicas")
	return s.decision.Action == a
}

// abandon ends or redirects a move whose target is absent, unless doing so would needlessly override an operator's
// decision.
func (s *step) abandon(b *Backend, cause Cause, problem string) {
	m := b.Move
	switch {
	case m.IsAccepted:
		s.wait(b, problem, &Obstacle{
			Refused, "healing does not change a move for which an operator has accepted a loss",
			remedy.Only("bring the disk back, or replace it and run %v", remedy.Run("foci disk refill %s", b.DiskID().Short())),
		}, 0)
	case !b.IsPlanned && !m.IsHealing && !m.IsSwitched && !b.HasRanges && !slices.ContainsFunc(m.Owners, s.isOverdue):
		s.wait(b, problem, &Obstacle{
			NoDisk, "an operator has added a backend that has no data yet",
			remedy.Only("bring the backend up, or end its move with %v", remedy.Run("foci disk cancel %s", b.ID.Short())),
		}, 0)
	case m.IsSwitched:
		s.redirect(b, cause, problem)
	default:
		s.endCopying(b, cause, problem)
	}
}

// endCopying ends a move that is still copying data to an absent target. If the move belongs to an operator's removal,
// other backends must take its ranges. Draining backends that have recovered get those ranges only as a last resort,
// because their drain may depend on the same move.
func (s *step) endCopying(b *Backend, cause Cause, problem string) {
	const remedy = "ending the move to it"
	a := s.joined(s.drain(Abandon, b, cause), b, func(o *Backend) bool { return o.isHealingTarget() && s.isOverdue(o) })
	a.describe(b, problem, remedy)
	o := s.try(a)
	if o == nil {
		return
	}
	if o.Reason != Busy && !b.IsPlanned {
		a.Targets = append(a.Targets, s.targets(b, (*Backend).hasRecovered)...)
	}
	s.act(b, a, problem, remedy)
}

// redirect takes the ranges of a switched move away from its absent target. A range without an old owner goes to a
// draining or returning backend only as a last resort.
func (s *step) redirect(b *Backend, cause Cause, problem string) {
	const remedy = "giving the ranges that it was taking over to other disks"
	a := s.drain(Abandon, b, cause)
	a.Targets = s.targets(b, func(t *Backend) bool { return t.Stage != Draining && t.Stage != Returning && !t.Disk.IsFailing })
	a.describe(b, problem, remedy)
	if s.try(a) != nil {
		a.Targets = s.targets(b, func(*Backend) bool { return true })
		s.act(b, a, problem, remedy)
	}
}

// stopFilling ends a move that healing has started, if the move is still copying and has filled its target up to the
// margin (invariant 4).
func (s *step) stopFilling(b *Backend) {
	if b.isFull(s.Policy.Margin) && !mutant.On(mutant.HealingFillsDisk) {
		s.act(b, s.drain(Abandon, b, DiskFailed), b.String()+" is nearly full", "ending the move to it")
	}
}

// relieve retires a serving backend whose disk is failing, and resolves the drain of a backend that has recovered.
func (s *step) relieve(b *Backend) {
	switch {
	case b.Disk.State != Serving || b.Stage == Vacant || !b.HasRanges && !b.IsMain() && (b.Main == nil || b.Move == nil) || b.IsBeingRemoved:
	case b.hasRecovered():
		s.resolveRecovery(b)
	case b.Stage == Draining && b.IsGivingUpAll && (b.IsRetired || b.followsMain()):
	case b.Disk.IsFailing || b.Stage == Draining || b.followsMain():
		s.retire(b)
	}
}

func (s *step) retire(b *Backend) {
	problem := b.String() + " keeps producing errors"
	if b.followsMain() && !b.Disk.IsFailing {
		problem = b.String() + " is being emptied after a failure"
	}
	left := s.Policy.DiskDelay - s.disks[b.disk().ID].failing.failed
	switch {
	case s.isSuspended(b, problem), s.isCanceled(b, problem):
	case left > 0 && b.Stage != Draining && !b.followsMain():
		s.wait(b, problem, &Obstacle{Reason: Delay, Text: "healing starts if the errors continue"}, left)
	case b.isHealingTarget():
		s.act(b, s.drain(Abandon, b, DiskFailing), problem, "ending the move to it")
	case !b.IsPlanned && !b.IsGivingUpAll && s.hasMoves(b):
		s.wait(b, problem, &Obstacle{Reason: Busy, Text: "the running moves of its group must finish first"}, 0)
	default:
		isDue := func(o *Backend) bool {
			return o.Main == b.Main && o.Move == nil && o.Disk.State == Serving && (o.Disk.IsFailing || o.followsMain())
		}
		s.act(b, s.joined(s.drain(Retire, b, DiskFailing), b, isDue), problem, "moving its ranges to "+b.peers())
	}
}

// resolveRecovery ends the rebuild of a backend that has worked for long enough. If some ranges have already switched
// to new owners, the drain continues if possible. The backend can then return empty and get its full share.
func (s *step) resolveRecovery(b *Backend) {
	problem := b.String() + " works again"
	if b.IsPastSwitch && !b.IsCanceled && s.Policy.Enabled {
		if b.IsGivingUpAll || s.isSuspended(b, problem) {
			return
		}
		if s.mustAwaitMoves(b) {
			s.wait(b, problem, &Obstacle{Reason: Busy, Text: "the running moves of its group must finish first"}, 0)
			return
		}
		a := s.drain(Retire, b, b.Cause)
		a.describe(b, problem+", but has already lost ranges", "moving its remaining data away, so that it can rejoin as an empty disk")
		if s.try(a) == nil {
			return
		}
	}
	if left := s.unsettled(b); left > 0 {
		s.wait(b, problem, &Obstacle{Reason: Settling, Text: "its rebuild ends if it keeps working"}, left)
		return
	}
	isDue := func(o *Backend) bool { return o.hasRecovered() && s.unsettled(o) == 0 }
	s.act(b, s.joined(&Action{Kind: Keep}, b, isDue), problem, "ending its rebuild")
}

// hasMoves reports whether any backend in the group of b is the target of a move.
func (s *step) hasMoves(b *Backend) bool {
	return slices.ContainsFunc(s.Backends, func(o *Backend) bool { return o.Group == b.Group && o.Move != nil })
}

// mustAwaitMoves is like [step.hasMoves], but ignores a move that is still copying to an overdue target, which is a
// target that has been absent for its full delay. Such a move may need b as its new target, and a draining backend
// cannot be a target.
func (s *step) mustAwaitMoves(b *Backend) bool {
	return slices.ContainsFunc(s.Backends, func(o *Backend) bool {
		return o.Group == b.Group && o.Move != nil && (o.Move.IsSwitched || !s.isOverdue(o))
	})
}

// hasLiveMoves is like [step.hasMoves], but ignores stalled moves. A move is stalled if it has switched and its target
// is overdue.
func (s *step) hasLiveMoves(b *Backend) bool {
	return slices.ContainsFunc(s.Backends, func(o *Backend) bool {
		return o.isPeerOf(b) && o.Move != nil && (!o.Move.IsSwitched || !s.isOverdue(o))
	})
}
