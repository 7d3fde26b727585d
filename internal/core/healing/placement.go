package healing

import (
	"cmp"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
)

// Update is a fact that the layout of an automatic cluster has yet to record, such as the size of a disk.
type Update struct {
	Key   string        // Key identifies the fact, and changes with the fact's value.
	After time.Duration // After is how long the fact must stay unchanged before the layout records it.
	// Pause says why no round of moves may start until the fact is recorded. It is empty if the fact cannot affect the
	// moves.
	Pause string
}

// Task is the next step of automatic placement. Either the action or the obstacle is nil.
type Task struct {
	Action   *Action
	Obstacle *Obstacle
}

// place carries out automatic placement, which is less urgent than any repair.
func (s *step) place() {
	if !s.IsAutomatic {
		return
	}
	pause := s.record()
	if s.decision.Action != nil {
		return
	}
	var lost []foci.BackendID
	isComplete := true
	for _, b := range s.Backends {
		if b.IsPlanned && b.Stage != Vacant && s.isOverdue(b) {
			lost = append(lost, b.ID)
		}
		isComplete = isComplete && (!b.IsPlanned || b.Move == nil && !b.IsBeingRemoved || b.Stage == Vacant)
	}
	task := s.planner.NextTask(lost, s.targetDisks())
	if task == (Task{}) {
		s.decision.IsPlaced = isComplete && len(lost) == 0 && pause == nil
		if pause != nil {
			s.waitToPlace(pause)
		}
		return
	}
	o := cmp.Or(pause, task.Obstacle)
	if task.Action == nil || task.Action.Kind != Baseline { // Recording a baseline moves nothing.
		o = cmp.Or(s.placementSuspension(), o)
	}
	if o == nil {
		o = s.try(task.Action)
	}
	if o != nil {
		s.waitToPlace(o)
	}
}

func (s *step) waitToPlace(o *Obstacle) {
	s.addWait(Wait{Reason: o.Reason, Text: "the placement of the data is not final: " + o.Text, Fix: o.Fix})
}

// record writes each pending update to the layout once [Update.After] has passed. Recording moves no data, so it is
// never suspended. The result is the reason why healing must pause, or nil.
func (s *step) record() (pause *Obstacle) {
	a := &Action{Kind: Record, Text: "recording the sizes of disks and the places of nodes"}
	former := s.updates
	s.updates = make(map[string]time.Duration, len(s.Updates))
	for i, u := range s.Updates {
		since, isKnown := former[u.Key]
		if !isKnown {
			since = s.now
		}
		s.updates[u.Key] = since
		if s.now-since >= u.After {
			a.Updates = append(a.Updates, i)
		} else if u.Pause != "" {
			pause = &Obstacle{Reason: Settling, Text: u.Pause}
		}
	}
	if len(a.Updates) == 0 {
		return pause
	}
	return s.try(a)
}

// placementSuspension returns the reason why no data may move for the sake of placement, or nil. An absent disk stops
// blocking placement once its delay has passed, because the disk may never return.
func (s *step) placementSuspension() *Obstacle {
	if mutant.On(mutant.PlacementIgnoresWaits) {
		return nil
	}
	for _, n := range s.Nodes {
		if o := s.suspension(n); o != nil {
			return o
		}
	}
	for _, b := range s.Backends {
		if b.IsPlanned && b.Stage != Vacant && b.Disk.State != Serving && !s.isOverdue(b) {
			return &Obstacle{Reason: Busy, Text: b.String() + " must first serve, or be rebuilt"}
		}
	}
	return nil
}

// targetDisks returns the planned disks that may gain ranges. It omits a disk if a recent move has filled the disk or
// if a recent move to the disk has failed.
func (s *step) targetDisks() (ids []foci.BackendID) {
	for _, b := range s.Backends {
		if b.IsPlanned && b.IsMain() && s.now >= s.disks[b.ID].fullUntil {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// joined extends the action for one planned backend to all planned backends that are due for the same action. The
// failure or the return of a whole machine then takes only a few layout changes.
func (s *step) joined(a *Action, b *Backend, isDue func(*Backend) bool) *Action {
	if !b.IsPlanned || s.decision.Action != nil {
		return a
	}
	for _, o := range s.Backends {
		if o != b && (!o.IsPlanned || o.Stage == Vacant || o.IsCanceled || s.suspension(o.Node) != nil || !isDue(o)) {
			continue
		}
		cause := a.Cause
		if a.Kind == Rebuild {
			cause, _ = s.delay(o)
		}
		a.Batch = append(a.Batch, Subject{o.ID, s.failure(o, cause)})
	}
	return a
}

// isHeldTooLong reports whether a held move of a planned disk should end, because it delays the next round of moves.
// The copying may have taken days, so healing waits for the move as long as it waits for a node that is down.
func (s *step) isHeldTooLong(b *Backend, o *Obstacle) bool {
	return b.IsPlanned && !o.Reason.EndsByItself() && s.disks[b.ID].held >= s.Policy.NodeDelay
}

// isDiskSource reports whether a backend on the disk of b is an old owner in a switched move.
func (s *step) isDiskSource(b *Backend) bool {
	return b.IsSource || slices.ContainsFunc(s.Backends, func(o *Backend) bool { return o.Main == b && o.IsSource })
}

// IsMain reports whether b is the main backend of a disk.
func (b *Backend) IsMain() bool { return b.Main == b }

func (b *Backend) isExtra() bool { return b.Main != nil && b.Main != b }

// disk returns the backend that stands for the disk of b.
func (b *Backend) disk() *Backend { return cmp.Or(b.Main, b) }

// followsMain reports whether an extra backend must give up its ranges because healing is moving all data off its disk.
func (b *Backend) followsMain() bool {
	return b.isExtra() && b.Main.Stage == Draining && (b.Main.IsAbsent() || b.Main.IsRetired)
}

// isLeaving reports whether an operator is removing a planned disk, which is therefore not expected back after a failure.
func (b *Backend) isLeaving() bool { return b.IsPlanned && b.IsBeingRemoved }

// isBalancing reports whether the move to a backend is only for automatic placement, and not for a repair.
func (b *Backend) isBalancing() bool {
	return b.IsPlanned && !slices.ContainsFunc(b.Move.Owners, func(o *Backend) bool { return o.Stage == Draining })
}

// isPeerOf reports whether ranges can move between the disks of two backends.
func (b *Backend) isPeerOf(o *Backend) bool {
	return b.IsPlanned == o.IsPlanned && (b.IsPlanned || b.Group == o.Group)
}

// peers names the disks that can take the ranges of b.
func (b *Backend) peers() string {
	if b.IsPlanned {
		return "the working disks"
	}
	return "the other disks of its group"
}
