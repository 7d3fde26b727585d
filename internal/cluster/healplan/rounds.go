package healplan

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/core/placement"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/remedy"
)

// cachedTask is a result of [planner.NextTask]. It keeps the steps of an idle cluster cheap.
type cachedTask struct {
	healing.Task
	lost, targets []foci.BackendID
	until         time.Duration
	// updates lists the unrecorded facts that the task assumes. Such a fact can stop being true while the layout stays
	// the same. An example is a size that a node reported before the disk got a new limit.
	updates []healing.Update
}

// backlog estimates the bytes that placement has yet to move, apart from the running moves.
type backlog struct{ nextRound, laterRounds float64 }

// NextTask implements [healing.Planner].
func (p *planner) NextTask(lost, targets []foci.BackendID) healing.Task {
	if slices.ContainsFunc(p.unused, p.now.IsPlannedGroup) {
		return healing.Task{Action: &healing.Action{Kind: healing.DropGroups, Text: "dropping the groups that no bucket uses"}}
	}
	if p.hasLiveMoves() {
		p.backlog.nextRound = 0
		return healing.Task{}
	}
	c := &p.refusals.task
	if p.refusals.now >= c.until || !slices.Equal(lost, c.lost) || !slices.Equal(targets, c.targets) || !slices.Equal(p.cluster.Updates, c.updates) {
		c.lost, c.targets, c.updates = lost, targets, p.cluster.Updates
		p.renewTask()
	}
	return c.Task
}

func (p *planner) renewTask() {
	c, delay := &p.refusals.task, p.cluster.Policy.DiskDelay
	p.subject, *p.backlog = nil, backlog{}
	c.Task, p.placed = p.planTask(c.lost, c.targets)
	c.until = p.refusals.now + min(delay, longestRefusal)
	if c.Obstacle != nil {
		c.until = p.refusals.now + lifetimeOf(c.Obstacle, delay)
	}
}

// planPlacement returns the layout for the action of [planner.NextTask]. If the action comes from the cache,
// planPlacement plans it again, because the free space has changed since.
func (p *planner) planPlacement(a *healing.Action) (*layout.Layout, *healing.Obstacle) {
	if p.placed == nil {
		p.renewTask()
	}
	if p.placed == nil {
		return nil, cmp.Or(p.refusals.task.Obstacle, &healing.Obstacle{Reason: healing.Busy, Text: "the disks have just changed"})
	}
	*a = *p.refusals.task.Action
	return p.placed, nil
}

// planTask changes the number of replicas, or else starts a round of moves. It assumes that the disks that are not lost will
// serve again, so that a short outage does not look like work. Healing's state machine waits for those disks.
func (p *planner) planTask(lost, targets []foci.BackendID) (healing.Task, *layout.Layout) {
	// Moves would delay a change of groups, because they make backends repeat their work for that change. Moves are
	// still allowed if a disk is full, because the change may be waiting for room. A change of the erasure code can
	// take days, so the removal of a disk does not wait for such a change.
	if p.isRegrouping() && !p.hasFullDisk() && (p.now.Regroup != nil || !p.isRemovingDisk()) {
		return healing.Task{Obstacle: changeRuns}, nil
	}
	modelOf := func(more ...layout.Placement) (*layout.Model, error) {
		m, err := p.model(p.now.Layout, more...)
		if err != nil {
			return nil, err
		}
		for i, id := range m.DiskIDs {
			if d := &m.Disks[i]; d.IsDown && !d.IsFixed && !slices.Contains(lost, id) {
				d.IsDown, d.Room = false, math.Inf(1)
			}
		}
		p.restrict(m, targets)
		return m, nil
	}
	resize, next := p.planReplicas(modelOf)
	if next != nil {
		return resize, next
	}
	m, err := modelOf()
	if err != nil {
		return healing.Task{Obstacle: diskObstacle(err)}, nil
	}
	moves, err := m.Next()
	if len(moves) == 0 && err == nil && awaitsRoom(m) {
		err = placement.ErrNoRoom
	}
	safe, o := p.safeMoves(p.now.Layout, m, moves, false)
	if len(moves) == 0 && err == nil && resize.Obstacle == nil && len(lost) == 0 && !p.isRegrouping() {
		return p.planBaselines(m)
	}
	if len(safe) > 0 {
		next, o = p.verified(p.now.EditHealing().MoveSlots(m, safe, nil))
	} else if err != nil {
		o = diskObstacle(err)
	} else if p.isRegrouping() {
		o = cmp.Or(o, changeRuns)
	}
	if len(moves) > 0 {
		_, all, _ := m.Settle() // A later round reports the error.
		*p.backlog = backlog{bytesOf(m, safe), max(bytesOf(m, all)-bytesOf(m, safe), 0)}
	}
	if next == nil {
		return healing.Task{Obstacle: cmp.Or(resize.Obstacle, o)}, nil
	}
	return healing.Task{Action: &healing.Action{Kind: healing.Balance, Text: describeRound(safe)}}, next
}

// planBaselines records the space and the tolerances of a final placement, if they are the best so far.
func (p *planner) planBaselines(m *layout.Model) (healing.Task, *layout.Layout) {
	next, err := p.now.EditHealing().RecordBaselines(m)
	if next == nil || err != nil { // The placement must become final even if the layout is too large to hold the baselines.
		return healing.Task{}, nil
	}
	return healing.Task{Action: &healing.Action{Kind: healing.Baseline, Text: "recording the usable space"}}, next
}

// awaitsRoom reports whether only a lack of room keeps the planner from finding moves. Compaction may free that room.
func awaitsRoom(m *layout.Model) bool {
	for i := range m.Disks {
		m.Disks[i].Room = math.Inf(1)
	}
	moves, _ := m.Next()
	return len(moves) > 0
}

// planReplicas begins to give the default groups the size that the policy and the disks call for. If the working disks
// cannot hold all new replicas, it adds fewer.
func (p *planner) planReplicas(modelOf func(...layout.Placement) (*layout.Model, error)) (task healing.Task, next *layout.Layout) {
	have := len(p.now.DefaultGroups)
	for target := p.now.NextDefaultGroups(); len(target) > 0 && len(target) != have; {
		// The operator accepted fewer replicas while the remaining disks worked. If one of them has failed since, the
		// reduction could cost the quorum.
		if len(target) < have && slices.ContainsFunc(p.cluster.Backends, func(b *healing.Backend) bool {
			isReplaceable := b.IsBeingRemoved && len(target) > 1 // Healing cannot rebuild a part of the only group.
			return b.HasRanges && slices.Contains(target, b.Group) && !isReplaceable && b.Disk.State != healing.Serving
		}) {
			return healing.Task{Obstacle: noQuorum}, nil
		}
		m, err := modelOf(layout.Placement{Groups: target})
		if err == nil && len(target) > have {
			err = p.checkGrowth(m, target)
		}
		if err == nil {
			next, err = p.now.EditGroups().AdjustDefaults(m, target)
		}
		if err == nil && len(target) > have && p.isWeaker(next, target) {
			err = placement.ErrTolerance
		}
		text := fmt.Sprintf("changing the number of replicas from %d to %d", have, len(target))
		if err == nil {
			if o := p.checkNewGroups(target); o != nil {
				return healing.Task{Obstacle: o}, nil
			}
			return healing.Task{Action: &healing.Action{Kind: healing.Regroup, Text: text}}, next
		}
		if !errors.Is(err, placement.ErrTolerance) && !errors.Is(err, layout.ErrCostsSpace) { // These errors mean that the present number of replicas suits the hardware.
			o := diskObstacle(err)
			if o.Reason == healing.Refused && len(p.refusals.task.lost) > 0 { // The original error names groups, which the operator does not see.
				o = noQuorum
			}
			task.Obstacle = &healing.Obstacle{Reason: o.Reason, Text: text + " is not possible: " + o.Text, Fix: o.Fix}
		}
		if len(target) < have {
			break
		}
		target, _ = p.now.DefaultGroupsFor(len(target) - 1) // An error ends the loop.
	}
	return task, nil
}

// checkGrowth adds the data of the default groups to the model's joining groups. It fails if that data does not fit, or
// if the usable space would shrink too much.
func (p *planner) checkGrowth(m *layout.Model, target []foci.Group) error {
	if err := m.AdmitDefaults(p.now.Layout, layout.Placement{Groups: target}); err != nil {
		return err
	}
	bytes, gains := math.Inf(1), make([]float64, len(m.Groups))
	for _, id := range p.now.DefaultGroups {
		bytes = min(bytes, m.Groups[slices.Index(m.GroupIDs, id)].Bytes)
	}
	for g, id := range m.GroupIDs {
		if slices.Contains(target, id) && !slices.Contains(p.now.DefaultGroups, id) {
			gains[g] = max(bytes-m.Groups[g].Bytes, 0) // The joining group may already hold as many bytes of shards as a default group.
			m.Groups[g].Bytes += gains[g]
		}
	}
	filled, err := m.Fill()
	if err != nil {
		return err
	}
	needs := make([]float64, len(m.Disks))
	for i, r := range filled.Ranges {
		fraction := ring.Range{From: r.From, To: filled.Ranges[(i+1)%len(filled.Ranges)].From}.Fraction()
		for g, d := range r.Owners {
			needs[d] += fraction * gains[g]
			if needs[d] > m.Disks[d].Room*(1+1e-9) { // The planner may use all the room, and the sum has rounding errors.
				return placement.ErrNoRoom
			}
		}
	}
	return nil
}

// isWeaker reports whether adding default groups would lower the failure tolerance, as with four replicas on three
// machines. It also returns true if the present default groups have lost their quorum.
func (p *planner) isWeaker(next *layout.Layout, target []foci.Group) bool {
	r, err := next.Forecast().Ring()
	if err != nil {
		return true
	}
	h := p.liveHealth()
	old := p.now.Tolerance(p.now.DefaultGroups, h)
	return old.Disks < 0 || isLower(layout.Placement{Groups: target}.ToleranceOn(r, h), old)
}

// checkNewGroups returns an obstacle if the target has new groups and a node is down. The backends of a new group serve
// only after all nodes have responded, so the change would stall, and would block all rounds of moves.
func (p *planner) checkNewGroups(target []foci.Group) *healing.Obstacle {
	i := slices.IndexFunc(p.now.Backends, func(b layout.Backend) bool { return !p.seen.Up[b.Node] })
	if i < 0 || p.now.HasGroups(target) {
		return nil
	}
	return &healing.Obstacle{
		Reason: healing.Refused, Text: "more replicas need all nodes, but node " + p.now.NodeName(p.now.Backends[i].Node) + " is down",
		Fix: remedy.Only("start or remove the node, or wait until healing has rebuilt its data"),
	}
}

// isRegrouping reports whether a bucket on planned groups is changing its groups or its code.
func (p *planner) isRegrouping() bool {
	if slices.ContainsFunc(p.now.RecodingBuckets(), func(name string) bool { return !p.now.IsPinned(name) }) {
		return true
	}
	return p.now.Regroup != nil && slices.ContainsFunc(p.now.Regroup.Involved, p.now.IsPlannedGroup)
}

// hasFullDisk reports whether a disk has less free space than healing's margin, or is so full that a change of the
// erasure code pauses.
func (p *planner) hasFullDisk() bool {
	isRecoding := len(p.now.RecodingBuckets()) > 0
	return slices.ContainsFunc(p.cluster.Backends, func(b *healing.Backend) bool {
		pauses := isRecoding && b.Disk.Total > 0 && uint64(b.Disk.Free) < erasure.Headroom(uint64(b.Disk.Total))
		return b.IsPlanned && b.Disk.State == healing.Serving && (b.Disk.Spare(p.cluster.Policy.Margin) < 0 || pauses)
	})
}

func (p *planner) isRemovingDisk() bool {
	return slices.ContainsFunc(p.now.Backends, func(b layout.Backend) bool { return p.now.IsPlanned(&b) && p.now.IsBeingRemoved(&b) })
}

func describeRound(moves []placement.Move) string {
	sources, targets := make(map[int]bool), make(map[int]bool)
	for _, m := range moves {
		sources[m.Old], targets[m.New] = true, true
	}
	return fmt.Sprintf("moving data from %d to %d of the disks", len(sources), len(targets))
}

func bytesOf(m *layout.Model, moves []placement.Move) (sum float64) {
	for _, move := range moves {
		sum += ring.Range{From: move.From, To: move.End}.Fraction() * m.Groups[move.Group].Bytes
	}
	return sum
}

// bytesLeft estimates the size of the running and the future moves of planned disks.
func (p *planner) bytesLeft() int64 {
	sum := p.backlog.nextRound + p.backlog.laterRounds
	for _, b := range p.cluster.Backends {
		if b.IsPlanned && b.Move != nil {
			sum += p.now.MoveTo(b.ID).Fraction() * p.sizeOf(b.Group)
		}
	}
	return int64(sum)
}
