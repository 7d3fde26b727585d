package healplan

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/remedy"
)

// checked returns the layout if the layout's new moves in group g satisfy invariants 1, 2 and 6.
func (p *planner) checked(next *layout.Layout, g foci.Group) (*layout.Layout, *healing.Obstacle) {
	s, err := layout.NewSnapshot(next)
	if err != nil {
		return nil, obstacleOf(err, g)
	}
	hasNewMoves := false
	for i := range next.Moves {
		m := &next.Moves[i]
		if m.Began != next.Epoch {
			continue
		}
		hasNewMoves = true
		if sharesDiskWithSource(s, m) {
			return nil, movesRun
		}
		switch o := p.checkSources(s, m); {
		case o == nil, mutant.On(mutant.HealingWithoutSources):
		case mutant.On(mutant.HealingAcceptsLoss):
			m.Accepted = true
		default:
			return nil, o
		}
		switch old := p.now.MoveTo(m.To); {
		case old != nil && old.Switched == 0 && m.Switched == 0:
			// This change adds ranges to a move that is still copying. If a quorum is missing, hold back the move's
			// switch instead of refusing the change. Otherwise a missing quorum in the move's earlier ranges would
			// prevent the copying of the new ranges.
			m.Held = m.Healing && (m.Held || !p.keepsQuorum(s, m))
		case !m.Healing && m.Switched == 0 && !p.HasSpareGroup(g):
			// This change only picks a new target for the ranges of a backend that an operator is removing. Waiting for
			// a quorum would block the old target's rebuild forever.
		case !p.keepsQuorum(s, m):
			return nil, &healing.Obstacle{
				Reason: healing.NoQuorum, Text: "the other groups would have no quorum while the ranges change their owner",
				Fix: remedy.Steps{
					bringGroupsBack,
					remedy.Do("for a bucket on one or two groups, use %v and %v", remedy.Run("foci disk remove ID"), addToGroup(g)),
				},
			}
		}
	}
	// Undoing a switch needs no check. The failed target has never served the ranges, so their data stays where it is.
	if !hasNewMoves {
		return next, nil
	}
	o := p.checkTolerance(p.now.Layout, next, g)
	if undone := p.withSwitchUndone(next); o != nil && undone != nil {
		o = p.checkTolerance(undone, next, g)
	}
	if o != nil {
		return nil, o
	}
	return next, nil
}

// sharesDiskWithSource reports whether a move's target disk is still handing over some of the same tokens in another group.
// [planner.checkTolerance] counts those tokens as gone. Groups share disks after a switch back to manual placement.
func sharesDiskWithSource(s *layout.Snapshot, m *layout.Move) bool {
	startsIn := func(a, b layout.TokenRange) bool { return a.From-b.From <= b.End-b.From-1 } // Ranges can wrap around.
	disk := s.Backend(m.To).DiskID()
	isShared := func(a layout.TokenRange) bool {
		source := s.Backend(a.Owner)
		return source != nil && source.DiskID() == disk &&
			slices.ContainsFunc(m.TokenRanges, func(b layout.TokenRange) bool { return startsIn(a, b) || startsIn(b, a) })
	}
	return m.Switched == 0 && slices.ContainsFunc(s.Moves, func(o layout.Move) bool {
		return o.Switched != 0 && o.Group != m.Group && slices.ContainsFunc(o.TokenRanges, isShared) && len(s.SharedSets(m.Group, o.Group)) > 0
	})
}

// withSwitchUndone returns nil unless next abandons a switched move. It then returns the present layout with additional
// moves that give the ranges back to their old owners. The result is valid only for a forecast.
func (p *planner) withSwitchUndone(next *layout.Layout) *layout.Layout {
	for _, old := range p.now.Moves {
		if old.Switched == 0 || slices.ContainsFunc(next.Moves, func(m layout.Move) bool { return m.To == old.To }) {
			continue
		}
		undone := *p.now.Layout
		undone.Moves = slices.Clone(undone.Moves)
		for _, a := range old.TokenRanges {
			if a.Owner != old.To {
				undone.Moves = append(undone.Moves, layout.Move{Group: old.Group, To: a.Owner, TokenRanges: []layout.TokenRange{a}})
			}
		}
		return &undone
	}
	return nil
}

// allPlacements returns the distinct present and future placements of the buckets.
func (p *planner) allPlacements() []layout.Placement {
	if p.placements == nil {
		p.placements = p.now.Placements()
	}
	return p.placements
}

// need is the number of usable owners that a move requires in a list of groups.
type need struct {
	groups   []foci.Group
	owners   int
	isShards bool // isShards marks a need for shards. The old owner in the move's own group then suffices alone, and other owners count only if they lack no shards.
}

// needsOf returns the old owners that a move in group g needs in order to get all data of the group's buckets.
func (p *planner) needsOf(g foci.Group) []need {
	needs, isKnown := p.needs[g]
	if isKnown {
		return needs
	}
	for _, groups := range p.now.SetsWith(g) {
		if len(groups) > 1 || !mutant.On(mutant.HealingIgnoresOneGroup) {
			needs = append(needs, need{groups: groups, owners: rangetransfer.Needed(len(groups))})
		}
	}
	for _, name := range p.now.CodedBuckets() {
		for _, h := range p.now.ContentHolders(name) {
			isKnown := func(n need) bool { return n.isShards && n.owners == h.Sources() && slices.Equal(n.groups, h.Groups) }
			holdsStubs := p.now.SchemeOf(name).HasTwoCodes() && slices.Contains(p.now.GroupsOf(name), g)
			if (slices.Contains(h.Groups, g) || holdsStubs) && !slices.ContainsFunc(needs, isKnown) {
				needs = append(needs, need{groups: h.Groups, owners: h.Sources(), isShards: true})
			}
		}
	}
	p.needs[g] = needs
	return needs
}

// checkSources returns an obstacle unless the serving backends can supply everything that a move needs (invariant 2).
func (p *planner) checkSources(s *layout.Snapshot, m *layout.Move) *healing.Obstacle {
	needs := p.needsOf(m.Group)
	for _, f := range s.Fragments(m) {
		for _, n := range needs {
			owners, hasOwn := 0, false
			for _, o := range f.Owners {
				if !slices.Contains(n.groups, o.Group) || !p.serves(s, o.Backend, f.TokenRanges) {
					continue
				}
				hasOwn = hasOwn || o.Group == m.Group
				if !n.isShards || !p.backends[o.Backend].Disk.LacksShards {
					owners++
				}
			}
			if owners < n.owners && (!n.isShards || !hasOwn) {
				return p.noSources(n.groups, f.Owners)
			}
		}
	}
	return nil
}

// checkMovesFrom returns an obstacle if a switched move needs the lost disk of a backend as a source (invariant 3).
func (p *planner) checkMovesFrom(lost *healing.Backend) *healing.Obstacle {
	for _, b := range p.cluster.Backends {
		if b.Move == nil || !b.Move.IsSwitched || !slices.Contains(b.Move.Owners, lost) {
			continue
		}
		if o := p.checkSources(p.now, p.now.MoveTo(b.ID)); o != nil {
			return o
		}
	}
	return nil
}

// serves reports whether a backend is in the quorums of the given ranges.
func (p *planner) serves(s *layout.Snapshot, id foci.BackendID, ranges []ring.TokenRange) bool {
	b := p.backends[id]
	return b != nil && b.Disk.State == healing.Serving && s.InSync(id, ranges)
}

// CheckSwitch implements [healing.Planner].
func (p *planner) CheckSwitch(target foci.BackendID) *healing.Obstacle {
	o, isKnown := p.refusals.switches[target]
	if !isKnown {
		o = p.checkSwitch(p.backends[target], p.now.MoveTo(target))
		p.refusals.switches[target] = o
	}
	return o
}

func (p *planner) checkSwitch(b *healing.Backend, m *layout.Move) *healing.Obstacle {
	switch hasQuorum := p.keepsQuorum(p.now, m); {
	case b.IsPlanned && hasQuorum:
		return p.checkSlots(p.now.Ring, m, b.Main.ID)
	case b.IsPlanned:
		return noQuorum
	case hasQuorum:
		return nil
	}
	return &healing.Obstacle{
		Reason: healing.NoQuorum, Text: "the other groups have no quorum without the present owner",
		Fix: remedy.Steps{bringGroupsBack},
	}
}

// HasSpareGroup implements [healing.Planner].
func (p *planner) HasSpareGroup(g foci.Group) bool {
	return !slices.ContainsFunc(p.allPlacements(), func(pl layout.Placement) bool {
		return slices.Contains(pl.Groups, g) && len(pl.Groups) <= pl.Needed()
	})
}

// keepsQuorum reports whether the other groups can serve the ranges that a move takes from a serving owner (invariant
// 6). A node in maintenance does not count, because it may stop at any time. If a bucket has no spare group, a planned
// disk may still give up a range, provided that all other owners serve. The bucket then pauses until the new owner has
// caught up.
func (p *planner) keepsQuorum(s *layout.Snapshot, m *layout.Move) bool {
	if mutant.On(mutant.HealingBreaksQuorum) {
		return true
	}
	isPlanned := p.now.IsAutomatic() && p.now.IsPlanned(s.Backend(m.TokenRanges[0].Owner))
	for _, f := range s.Fragments(m) {
		isServed := slices.ContainsFunc(f.Owners, func(o ring.Member) bool {
			owner, _ := p.now.Ring.OwnerAt(m.Group, f.TokenRanges[0].First)
			return o.Group == m.Group && o.Backend == owner.Backend && p.serves(p.now, o.Backend, f.TokenRanges)
		})
		if !isServed {
			continue
		}
		for _, pl := range p.allPlacements() {
			others := 0
			for _, o := range f.Owners {
				if o.Group != m.Group && slices.Contains(pl.Groups, o.Group) && p.serves(s, o.Backend, f.TokenRanges) && !p.backends[o.Backend].Node.InMaintenance {
					others++
				}
			}
			if slices.Contains(pl.Groups, m.Group) && others < pl.Needed() && (!isPlanned || others < len(pl.Groups)-1) {
				return false
			}
		}
	}
	return true
}

// checkTolerance returns an obstacle if a bucket would survive fewer failures after the moves of group g than it does
// in the base layout (invariant 1). The comparison assumes that all disks work. It is made with and without the copying
// moves of the other groups, which may finish first or never.
func (p *planner) checkTolerance(base, next *layout.Layout, g foci.Group) *healing.Obstacle {
	if mutant.On(mutant.HealingLowersTolerance) {
		return nil
	}
	h := p.liveHealth()
	h.Failed = nil
	pairs := [][2]*layout.Layout{{base, next}}
	isOther := func(m layout.Move) bool { return m.Group != g && m.Switched == 0 }
	if slices.ContainsFunc(next.Moves, isOther) {
		before, after := *base, *next
		before.Moves, after.Moves = slices.DeleteFunc(slices.Clone(before.Moves), isOther), slices.DeleteFunc(slices.Clone(after.Moves), isOther)
		pairs = append(pairs, [2]*layout.Layout{&before, &after})
	}
	for _, pair := range pairs {
		before, err := pair[0].Forecast().Ring()
		if err != nil {
			return obstacleOf(err, g)
		}
		after, err := pair[1].Forecast().Ring()
		if err != nil {
			return obstacleOf(err, g)
		}
		for _, pl := range p.allPlacements() {
			if !slices.Contains(pl.Groups, g) {
				continue
			}
			if old, t := pl.ToleranceOn(before, h), pl.ToleranceOn(after, h); t.Below(old) || t.BelowInPlaces(old) {
				return &healing.Obstacle{
					Reason: healing.LessTolerance,
					Text:   "the move would put several replicas of the buckets on groups " + layout.GroupList(pl.Groups) + " on one disk, machine or zone",
					Fix:    remedy.Only("add a disk to group %d on a machine that has no other group, with %v", g, addToGroup(g)),
				}
			}
		}
	}
	return nil
}

var bringGroupsBack = remedy.Do("bring the other groups' backends back, and end their maintenance")
