package healplan

import (
	"cmp"
	"errors"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/core/placement"
	"github.com/foci-store/foci/internal/protocol/remedy"
)

// evacuation is a plan that takes slots away from some planned backends.
type evacuation struct {
	isInBatch map[foci.BackendID]bool
	base      *layout.Layout // base is the present layout without the moves that the plan preempts.
	model     *layout.Model
	moves     []placement.Move
	// obstacles says, for each backend that cannot give up all of its slots, why it cannot.
	obstacles map[foci.BackendID]*healing.Obstacle
	isMoving  map[foci.BackendID]bool // isMoving holds the old owners in the moves.
	isCut     bool                    // isCut means that safeMoves has rejected some of the planner's moves.
}

// planDiskDrain rebuilds or retires planned backends. It moves as many slots as it can, because each slot adds redundancy.
func (p *planner) planDiskDrain(a *healing.Action) (*layout.Layout, *healing.Obstacle) {
	isRebuilding := func(b *healing.Backend) bool {
		return b.IsPlanned && b.Move != nil && slices.ContainsFunc(b.Move.Owners, (*healing.Backend).IsAbsent) && !p.isStalled(p.now.MoveTo(b.ID))
	}
	if a.Kind == healing.Retire && slices.ContainsFunc(p.cluster.Backends, isRebuilding) || p.subject.Move != nil {
		return nil, movesRun
	}
	id, batch := p.subject.ID, a.Batch
	e := p.rebuild // All rebuilds of a step have the same batch.
	if e == nil || a.Kind != healing.Rebuild {
		e = p.evacuate(a, batch)
	}
	if a.Kind == healing.Rebuild {
		p.rebuild = e
	}
	if !e.advances(id) && e.isCut && len(batch) > 1 {
		batch = []healing.Subject{{ID: id, Failure: a.Failure}}
		e = p.evacuate(a, batch)
	}
	if !e.advances(id) {
		return nil, e.obstacles[id]
	}
	failed := make(map[foci.BackendID]layout.Failure)
	for _, s := range batch {
		if e.advances(s.ID) {
			failed[s.ID] = failureOf(s.Failure)
			a.Include(s.ID)
		}
	}
	if len(e.moves) == 0 && !slices.ContainsFunc(a.Backends, func(id foci.BackendID) bool { return p.backends[id].HasRanges }) {
		e.base = p.now.Layout // The failure of an idle disk preempts nothing.
	}
	return p.verified(e.base.EditHealing().MoveSlots(e.model, e.moves, failed))
}

// advances reports whether the plan makes progress for a backend: it moves one of the backend's slots, or no slot is
// left to move.
func (e *evacuation) advances(id foci.BackendID) bool {
	return e.isMoving[id] || e.obstacles[id] == nil
}

func failureOf(f healing.Failure) layout.Failure {
	return layout.Failure{Cause: layout.Cause(f.Cause), IsRetired: f.IsRetired, IsRelapse: f.IsRelapse}
}

// evacuate plans moves for the slots of a batch that are not moving yet. For Abandon, it plans moves for the slots that
// the batch is refilling. The plan preempts less urgent moves, but only if their old owner still serves. If the old
// owner does not serve, the target of that move may hold the last replica.
func (p *planner) evacuate(a *healing.Action, batch []healing.Subject) *evacuation {
	e := &evacuation{obstacles: make(map[foci.BackendID]*healing.Obstacle), isMoving: make(map[foci.BackendID]bool)}
	e.isInBatch = make(map[foci.BackendID]bool)
	for _, s := range batch {
		e.isInBatch[s.ID] = true
	}
	e.base = p.now.WithoutCopies(func(m *layout.Move, r layout.TokenRange) bool {
		owner := p.backends[r.Owner]
		if owner == nil || !owner.IsPlanned || owner.Disk.State != healing.Serving {
			return a.Kind == healing.Abandon && e.isInBatch[r.Owner]
		}
		return m.Healing && (a.Kind != healing.Retire || owner.Stage != healing.Draining)
	})
	var err error
	if e.model, err = p.model(e.base); err != nil {
		for id := range e.isInBatch {
			e.obstacles[id] = diskObstacle(err)
		}
		return e
	}
	for i, id := range e.model.DiskIDs {
		d := &e.model.Disks[i]
		d.IsFixed = d.IsFixed || d.IsLeaving || d.IsDown || e.isInBatch[id] || p.backends[id].Node.InMaintenance
		d.IsLeaving = false
	}
	p.restrict(e.model, a.Targets)
	left := p.detach(e, a.Kind == healing.Abandon)
	moves, err := e.model.Evacuate()
	var o *healing.Obstacle
	e.moves, o = p.safeMoves(e.base, e.model, moves, a.Kind == healing.Abandon)
	e.isCut = o != nil
	for _, m := range e.moves {
		id := e.model.DiskIDs[m.Old]
		e.isMoving[id] = true
		left[id] -= m.End - m.From
	}
	if o == nil {
		o = diskObstacle(cmp.Or(err, placement.ErrTooFewDisks))
	}
	for id, tokens := range left {
		if tokens != 0 || !e.isMoving[id] { // A count of 0 can also mean the whole ring, because the count overflows.
			e.obstacles[id] = cmp.Or(e.obstacles[id], o)
		}
	}
	return e
}

// restrict keeps new slots off the planned disks that are failing, draining or not among the targets.
func (p *planner) restrict(m *layout.Model, targets []foci.BackendID) {
	isTarget := make([]bool, len(m.Disks))
	for _, id := range targets {
		if p.now.Backend(id) != nil {
			isTarget[m.DiskOf(id)] = true
		}
	}
	for _, b := range p.cluster.Backends {
		if !b.IsPlanned || b.Stage == healing.Vacant {
			continue
		}
		d := &m.Disks[m.DiskOf(b.ID)]
		if !isTarget[m.DiskOf(b.ID)] {
			d.Room = 0
		}
		if b.IsMain() && !d.IsDown && (b.Disk.IsFailing || b.Stage == healing.Draining) {
			d.IsFixed = !d.IsLeaving
		}
	}
}

// detach adds a twin disk to the model for each backend of the batch, and assigns the backend's movable slots to the
// twin. The twin is a copy of the backend's disk that has the backend's ID and is marked as leaving. Because the twin
// is leaving, the planner moves exactly these slots. It may also rebuild a damaged extra backend on its own disk. The
// result holds the number of each backend's detached tokens.
func (p *planner) detach(e *evacuation, isRefill bool) map[foci.BackendID]uint64 {
	m, twins, tokens := e.model, make(map[foci.BackendID]int), make(map[foci.BackendID]uint64)
	defer func(subject *healing.Backend) { p.subject = subject }(p.subject)
	for id := range e.isInBatch {
		if b := p.backends[id]; b.HasRanges && !slices.Contains(m.GroupIDs, b.Group) { // The group has left its buckets.
			e.obstacles[id] = changeRuns
		}
	}
	for i := range m.Ranges {
		r, end := &m.Ranges[i], m.Ranges[(i+1)%len(m.Ranges)].From
		for g, group := range m.GroupIDs {
			owner, _ := p.now.Ring.OwnerAt(group, r.From)
			id, isOwn := owner.Backend, func(s placement.Slot) bool { return s.Group == g }
			if !e.isInBatch[id] || isRefill && !p.now.MoveTo(id).Refills(r.From) || !isRefill && slices.ContainsFunc(r.Moving, isOwn) {
				continue
			}
			p.subject = p.backends[id]
			if o := p.checkRelease(p.now, p.candidate(group, r.From, end)); o != nil {
				e.obstacles[id] = o
				continue
			}
			if twins[id] == 0 {
				twin := m.Disks[m.DiskOf(id)]
				twin.IsFixed, twin.IsLeaving, twin.IsDown = false, true, p.subject.Disk.State != healing.Serving
				twins[id], m.Disks, m.DiskIDs = len(m.Disks), append(m.Disks, twin), append(m.DiskIDs, id)
			}
			r.Owners[g], r.Moving = twins[id], slices.DeleteFunc(r.Moving, isOwn)
			tokens[id] += end - r.From
		}
	}
	return tokens
}

// planDiskAbandon ends the move to a planned backend, together with the copying moves to the rest of the batch.
func (p *planner) planDiskAbandon(a *healing.Action) (*layout.Layout, *healing.Obstacle) {
	id := p.subject.ID
	if o := p.checkAbandon(id); o != nil {
		return nil, o
	}
	move := p.now.MoveTo(id)
	if move.Switched == 0 {
		for _, s := range a.Batch {
			if p.checkAbandon(s.ID) == nil {
				a.Include(s.ID)
			}
		}
		rest := p.now.WithoutCopies(func(m *layout.Move, _ layout.TokenRange) bool { return slices.Contains(a.Backends, m.To) })
		return p.verified(rest.EditHealing().MoveSlots(nil, nil, nil))
	}
	e := &evacuation{base: p.now.Layout}
	if slices.ContainsFunc(move.TokenRanges, func(r layout.TokenRange) bool { return r.Owner == id }) {
		e = p.evacuate(a, []healing.Subject{{ID: id}})
	}
	if o := e.obstacles[id]; o != nil {
		return nil, o
	}
	return p.verified(e.base.EditHealing().AbandonSlots(id, failureOf(a.Failure), e.model, e.moves))
}

// checkBlankDisk returns an obstacle unless a blank disk can take over from a backend. For a main backend, the blank
// disk must also be able to take over from the extra backends.
func (p *planner) checkBlankDisk(blank *healing.Backend) *healing.Obstacle {
	bytes := 0.0
	for _, b := range p.cluster.Backends {
		if b.Main != blank && (b != blank || !b.IsPlanned) {
			continue
		}
		refill := &layout.Move{Group: b.Group, To: b.ID, TokenRanges: p.now.RangesOf(p.now.Backend(b.ID))}
		if o := cmp.Or(p.checkMovesFrom(b), p.checkSources(p.now, refill)); o != nil {
			return o
		}
		bytes += p.finalSize(b)
	}
	if bytes > 0 && bytes*headroom+p.incomingBeside(blank) > blank.Disk.Spare(p.cluster.Policy.Margin) {
		return &healing.Obstacle{
			Reason: healing.NoRoom, Text: "the disk is too small for the data of its predecessor, so other disks must take that data first",
			Fix: remedy.Steps{
				remedy.Do("if the other disks cannot take the data, mount a larger disk, or add a disk with %v", addDiskCommand),
				refillAnyway(blank),
			},
		}
	}
	return nil
}

// diskObstacle explains why a plan or an edit for planned disks has failed.
func diskObstacle(err error) *healing.Obstacle {
	switch {
	case errors.Is(err, placement.ErrTooFewDisks):
		return tooFewDisks
	case errors.Is(err, placement.ErrNoRoom):
		return noRoom
	case errors.Is(err, placement.ErrTolerance):
		return lessTolerance
	case errors.Is(err, layout.ErrTargetsBusy), errors.Is(err, placement.ErrMoving):
		return movesRun
	case errors.Is(err, layout.ErrPoints), errors.Is(err, placement.ErrFragmented):
		return &healing.Obstacle{Reason: healing.Refused, Text: err.Error(), Fix: remedy.Steps{addDisk}}
	}
	return obstacleOf(err, 0)
}
