package healplan

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/remedy"
)

// planner implements [healing.Planner] for one step.
type planner struct {
	now      *layout.Snapshot
	seen     *Observation
	cluster  *healing.Cluster
	backends map[foci.BackendID]*healing.Backend
	places   layout.Places
	unused   []foci.Group
	refusals *refusals
	subject  *healing.Backend // subject is the first backend of the action that is being planned, or nil.
	next     *layout.Layout   // next is the result of the last successful plan.

	placements []layout.Placement       // placements caches the result of [planner.allPlacements].
	needs      map[foci.Group][]need    // needs caches the results of [planner.needsOf].
	sizes      map[foci.Group]float64   // sizes caches the results of [planner.sizeOf].
	health     layout.Health            // health caches the result of [planner.liveHealth].
	tolerances map[int]layout.Tolerance // tolerances caches the present tolerance of each placement.

	// The remaining fields serve automatic placement.
	backlog *backlog
	facts   []layout.Fact                     // facts holds the content of each update in the cluster.
	placed  *layout.Layout                    // placed is the layout that carries out the next task, if this step has planned that task.
	rebuild *evacuation                       // rebuild is the plan for this step's batch of rebuilds, or nil.
	added   map[foci.BackendID]foci.BackendID // added holds the disks of the new backends in the layout that is being verified.
}

// Plan implements [healing.Planner].
func (p *planner) Plan(a *healing.Action) (o *healing.Obstacle) {
	switch a.Kind {
	case healing.Rebuild, healing.Retire, healing.Abandon:
		p.next, o = p.unlessRefused(a, p.planDrain)
	case healing.Refill, healing.TakeBack:
		p.next, o = p.unlessRefused(a, p.planFill)
	case healing.Balance, healing.Regroup, healing.Baseline:
		p.next, o = p.planPlacement(a)
	default:
		next, err := p.edit(a)
		if err != nil {
			return obstacleOf(err, 0)
		}
		p.next = next
	}
	return o
}

// edit makes a change that starts no move.
func (p *planner) edit(a *healing.Action) (*layout.Layout, error) {
	ed := p.now.EditHealing()
	switch a.Kind {
	case healing.Keep:
		for _, s := range a.Batch {
			a.Include(s.ID)
		}
		return ed.Keep(a.Backends...)
	case healing.DropGroups:
		return p.now.EditGroups().DropUnused()
	case healing.Record:
		var facts []layout.Fact
		for _, i := range a.Updates {
			facts = append(facts, p.facts[i])
		}
		return ed.RecordFacts(facts)
	case healing.Hold, healing.Release:
		return ed.Hold(a.Backends, a.Kind == healing.Hold)
	case healing.ReplaceKeeper:
		return ed.ReplaceKeeper(a.Node, p.bestKeeper(a.Node))
	case healing.EndMaintenance, healing.ShortenMaintenance:
		return ed.ShortenMaintenance(a.Node, a.Left)
	}
	return nil, foci.Errorf(foci.Internal, "unknown action %q", a.Kind)
}

// bestKeeper returns the available node that shares the fewest machines, and then zones, with the remaining keepers.
// Nodes that store data are preferred.
func (p *planner) bestKeeper(old foci.NodeID) (best foci.NodeID) {
	rest := slices.DeleteFunc(slices.Clone(p.now.KeeperIDs()), func(id foci.NodeID) bool { return id == old })
	var lowest []int
	for _, n := range p.cluster.Nodes {
		if !n.CanBecomeKeeper() {
			continue
		}
		machines, zones := p.places.Crowding(append(rest, n.ID))
		rank := []int{machines, zones, -min(len(p.now.BackendsOf(n.ID)), 1)}
		if lowest == nil || slices.Compare(rank, lowest) < 0 {
			best, lowest = n.ID, rank
		}
	}
	return best
}

// planDrain moves ranges away from a backend. A rebuild first tries to preempt the group's less urgent moves. If that
// fails, the rebuild may still fit on a disk that is returning.
func (p *planner) planDrain(a *healing.Action) (*layout.Layout, *healing.Obstacle) {
	id, ed := a.Backends[0], p.now.EditHealing()
	p.subject = p.backends[id]
	switch {
	case p.subject.IsPlanned && a.Kind == healing.Abandon:
		return p.planDiskAbandon(a)
	case p.subject.IsPlanned:
		return p.planDiskDrain(a)
	}
	g, f := p.subject.Group, failureOf(a.Failure)
	room := p.room(g, a.Targets)
	if a.Kind == healing.Abandon {
		if o := p.checkAbandon(id); o != nil {
			return nil, o
		}
		return p.chooseTargets(g, room, func(r layout.Room) (*layout.Layout, error) { return ed.Abandon(id, f, r) })
	}
	next, o := p.chooseTargets(g, room, func(r layout.Room) (*layout.Layout, error) { return ed.Drain(id, f, r, a.Kind == healing.Rebuild) })
	isReturning := func(t foci.BackendID) bool { return p.backends[t].Stage == healing.Returning }
	if o == nil || a.Kind != healing.Rebuild {
		return next, o
	}
	if slices.ContainsFunc(a.Targets, isReturning) {
		next, o = p.chooseTargets(g, room, func(r layout.Room) (*layout.Layout, error) { return ed.Drain(id, f, r, false) })
	}
	if o != nil && o.Reason == healing.NoRoom {
		o.Fix = slices.Concat(o.Fix, remedy.Steps{p.deletionAdvice(g, room)})
	}
	return next, o
}

// checkAbandon returns an obstacle if an absent target may have copied records that no working backend has (invariant 3).
func (p *planner) checkAbandon(target foci.BackendID) *healing.Obstacle {
	if p.backends[target].Disk.State == healing.Serving || mutant.On(mutant.HealingWithoutSources) {
		return nil
	}
	return p.checkSources(p.now, p.now.MoveTo(target))
}

// chooseTargets makes an edit with all targets. If that edit would lower a bucket's tolerance, chooseTargets repeats it
// with only the safe targets. A target is safe if it could take all the ranges alone without lowering a tolerance.
func (p *planner) chooseTargets(g foci.Group, room layout.Room, edit func(layout.Room) (*layout.Layout, error)) (*layout.Layout, *healing.Obstacle) {
	attempt := func(r layout.Room) (*layout.Layout, *healing.Obstacle) {
		next, err := edit(r)
		if err != nil {
			return nil, obstacleOf(err, g)
		}
		return p.checked(next, g)
	}
	next, o := attempt(room)
	if o == nil || o.Reason != healing.LessTolerance {
		return next, o
	}
	maps.DeleteFunc(room, func(id foci.BackendID, _ float64) bool {
		_, o := attempt(layout.Room{id: unlimited})
		return o != nil
	})
	if len(room) == 0 {
		return nil, o
	}
	return attempt(room)
}

// planFill gives ranges to empty disks.
func (p *planner) planFill(a *healing.Action) (*layout.Layout, *healing.Obstacle) {
	first := p.backends[a.Backends[0]]
	p.subject = first
	var next *layout.Layout
	var err error
	if a.Kind == healing.Refill {
		if o := cmp.Or(p.checkMovesFrom(first), p.checkBlankDisk(first)); o != nil {
			return nil, o
		}
		next, err = p.now.EditMoves().Claim(first.ID, first.Disk.NextBirth, false)
		if foci.KindOf(err) == foci.Invalid { // The backend's group is the only group of a bucket.
			return nil, p.noSources([]foci.Group{first.Group}, nil)
		}
	} else {
		var disks []layout.Return
		for _, id := range a.Backends {
			d := &p.backends[id].Disk
			disks = append(disks, layout.Return{ID: id, Birth: d.NextBirth, IsBlank: d.State == healing.Blank})
		}
		next, err = p.now.EditHealing().TakeBack(disks)
	}
	if err != nil {
		return nil, obstacleOf(err, first.Group)
	}
	if first.IsPlanned { // No slot changes its disk.
		return next, nil
	}
	room := p.room(first.Group, a.Backends)
	for i := range next.Moves {
		if limit, ok := room[next.Moves[i].To]; ok && next.Moves[i].Fraction() > limit {
			fix := remedy.Steps{remedy.Do("mount a larger disk, or lower the margin with %v", remedy.Run("foci healing set --margin PERCENT")), refillAnyway(first)}
			if a.Kind == healing.TakeBack {
				fix = remedy.Only("mount a larger disk, or lower the backend's weight with %v", remedy.Run("foci disk weight %s WEIGHT", next.Moves[i].To.Short()))
			}
			return nil, &healing.Obstacle{Reason: healing.NoRoom, Text: "the disk is too small for the backend's share", Fix: fix}
		}
	}
	return p.checked(next, first.Group)
}

func addToGroup(g foci.Group) remedy.Command {
	return remedy.Run("foci disk add NODE --group %d --dir DIR", g)
}

func refillAnyway(b *healing.Backend) remedy.Step {
	return remedy.Do("to fill the disk regardless of the margin, run %v", remedy.Run("foci disk refill %s", b.DiskID().Short()))
}

// obstacleOf explains why an edit in group g has failed.
func obstacleOf(err error, g foci.Group) *healing.Obstacle {
	add := remedy.Only("mount a blank disk in the backend's place, or add a disk to group %d with %v", g, addToGroup(g))
	o := &healing.Obstacle{Reason: healing.Refused, Text: err.Error()}
	var e *foci.Error
	switch {
	case errors.Is(err, layout.ErrNoTarget):
		o.Reason, o.Fix = healing.NoTarget, add
	case errors.Is(err, layout.ErrNoRoom):
		o.Reason, o.Fix = healing.NoRoom, add
	case errors.Is(err, layout.ErrTargetsBusy):
		o.Reason = healing.Busy
	case errors.Is(err, layout.ErrPoints):
		o.Fix = remedy.Only("add a disk to group %d with %v", g, addToGroup(g))
	case errors.As(err, &e):
		o.Text = e.Msg
		if e.Fix != "" {
			o.Fix = remedy.Steps{{Text: e.Fix}}
		}
	}
	return o
}
