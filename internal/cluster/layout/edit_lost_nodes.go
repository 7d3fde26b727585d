package layout

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/placement"
	"github.com/foci-store/foci/internal/core/ring"
)

// RemoveLostNodes removes nodes that will never return, and accepts the loss of data that only they held.
// Unlike [MemberEditor.Change], it works while groups have moves, because those moves may be waiting for the lost nodes.
//
//  1. The other backends of each affected group own the lost token ranges immediately, in switched moves.
//     As with [MoveEditor.Claim], the moves of different groups may overlap.
//  2. The copying moves of those groups end. Ranges of surviving backends keep their owners.
//  3. If a switched move has too few old owners left, its loss is accepted, so the move finishes with the
//     remaining owners.
//
// RemoveLostNodes fails if a group that is in use would have no backend left. The planner chooses the new owners
// in planned groups, and avoids the disks of the backends that are down.
func (ed MemberEditor) RemoveLostNodes(nodes []foci.NodeID, down ...foci.BackendID) (*Layout, error) {
	return newMemberChange(ed.base).removeLostNodes(nodes, down)
}

// RemoveLostPartner is like [MemberEditor.RemoveLostNodes] for one of two nodes. If too few disks remain, one disk may
// hold several slots of a range. Healing then lowers the number of replicas, or separates the slots once there are more
// disks.
func (ed MemberEditor) RemoveLostPartner(node foci.NodeID, down ...foci.BackendID) (*Layout, error) {
	next := newMemberChange(ed.base)
	next.mayShare = true
	return next.removeLostNodes([]foci.NodeID{node}, down)
}

func (mc *memberChange) removeLostNodes(nodes []foci.NodeID, down []foci.BackendID) (*Layout, error) {
	for i := range mc.Nodes { // Mark all nodes first, so that no lost node replaces another as a keeper.
		if n := &mc.Nodes[i]; slices.Contains(nodes, n.ID) {
			n.Leaving = true
		}
	}
	disks, err := mc.removeNodes(nodes)
	if err != nil {
		return nil, err
	}
	return mc.acceptLossOf(disks, down)
}

// RemoveLostDisks is like [MemberEditor.RemoveLostNodes] for planned disks whose node stays.
func (ed MemberEditor) RemoveLostDisks(disks []foci.BackendID, down ...foci.BackendID) (*Layout, error) {
	return newMemberChange(ed.base).acceptLossOf(disks, down)
}

func (mc *memberChange) acceptLossOf(disks, down []foci.BackendID) (*Layout, error) {
	mc.forgetSpace()
	if err := mc.removeLostDisks(disks, down); err != nil {
		return nil, err
	}
	if err := mc.acceptBlockedMoves(); err != nil {
		return nil, err
	}
	return mc.validated()
}

// GiveUp is like [MoveEditor.GiveUp], but gives up all backends of a planned disk. That includes the token ranges that
// are not moving, because healing starts no move that lacks sources. The disks of the backends that are down get no ranges.
func (ed MemberEditor) GiveUp(id foci.BackendID, down ...foci.BackendID) (*Layout, error) {
	b, err := ed.base.backend(id)
	isDraining := func(b *Backend) bool { return ed.base.isIn(b.ID, Draining) }
	switch {
	case err != nil || !ed.base.IsPlanned(b):
		return ed.base.EditMoves().GiveUp(id)
	case b.IsExtra():
		return nil, ed.base.refuseExtra(id, b.Disk)
	case !b.Leaving && !slices.ContainsFunc(ed.base.BackendsOn(id), isDraining):
		return nil, refuse(foci.Invalid, ed.base.name(id), "the disk is not being removed or rebuilt", "first remove the disk", "foci backend remove")
	}
	next := newMemberChange(ed.base)
	if err := next.removeLostDisks([]foci.BackendID{id}, down); err != nil {
		return nil, err
	}
	return next.validated()
}

// removeLostDisks removes all backends of the given disks at once.
func (mc *memberChange) removeLostDisks(disks, down []foci.BackendID) error {
	var lost []foci.BackendID
	for _, disk := range disks {
		for _, b := range mc.BackendsOn(disk) {
			lost, b.Leaving = append(lost, b.ID), b.IsMain()
			mc.dropVacancy(b.ID)
			mc.spareExtra(b.ID)
		}
	}
	mc.remove(lost)
	if err := mc.removeFromUnusedGroups(); err != nil {
		return err
	}
	for _, g := range slices.Sorted(maps.Keys(mc.touched)) {
		if err := mc.reassignLost(g); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(mc.Backends, func(b Backend) bool { return mc.leaving[b.ID] && len(b.Points) > 0 }) {
		if err := mc.fillLostSlots(down); err != nil {
			return err
		}
	}
	for _, id := range lost {
		mc.markCopiesLost(id)
	}
	for i := range mc.Moves {
		if m := &mc.Moves[i]; m.Switched != 0 {
			m.Began, m.Switched = mc.Epoch, mc.Epoch
		}
	}
	mc.switchWholeRing()
	mc.dropUnusedBackends()
	mc.advanceHealing()
	return nil
}

// fillLostSlots gives the remaining slots of lost disks to the disks that the planner chooses.
func (mc *memberChange) fillLostSlots(down []foci.BackendID) error {
	// A copying move reserves both of its disks, and the planner can repeat the move later.
	mc.Moves = slices.DeleteFunc(mc.Moves, func(m Move) bool { return m.Switched == 0 && mc.IsPlannedGroup(m.Group) })
	m, err := mc.Model()
	if err != nil {
		return err
	}
	for _, b := range mc.Backends {
		if mc.leaving[b.ID] || mc.isIn(b.ID, Draining) || slices.Contains(down, b.ID) {
			m.Disks[m.DiskOf(b.ID)].IsDown = true
		}
	}
	for _, r := range m.Ranges {
		for g, d := range r.Owners {
			if mc.leaving[m.DiskIDs[d]] {
				r.Owners[g] = placement.NoDisk
			}
		}
	}
	filled, err := m.Fill()
	if mc.mayShare && errors.Is(err, placement.ErrTooFewDisks) {
		filled, err = m.FillSharing()
	}
	if err != nil {
		return refuse(foci.Invalid, "layout", "no working disk can take over the lost data: "+err.Error(),
			"first add replacements with foci node add or foci backend add, without --wait")
	}
	return mc.takeFilledSlots(m, filled)
}

// takeFilledSlots assigns each slot that has no disk in a model to the disk that the planner has chosen for it.
func (mc *memberChange) takeFilledSlots(m *Model, filled *placement.Cluster) error {
	// The planner both splits and joins ranges, so cut at every boundary. Each part then has one old and one new owner.
	var cuts []uint64
	for _, r := range slices.Concat(m.Ranges, filled.Ranges) {
		cuts = append(cuts, r.From)
	}
	slices.Sort(cuts)
	cuts = slices.Compact(cuts)
	ownersAt := func(ranges []placement.Range, token uint64) []int {
		return ranges[sort.Search(len(ranges), func(i int) bool { return ranges[i].From > token })-1].Owners
	}
	for g, group := range m.GroupIDs {
		gains := make(map[foci.BackendID][]ring.Range)
		for i, from := range cuts {
			if ownersAt(m.Ranges, from)[g] == placement.NoDisk {
				index := mc.backendFor(m.DiskIDs[ownersAt(filled.Ranges, from)[g]], group)
				to := mc.Backends[index].ID
				gains[to] = append(gains[to], ring.Range{From: from, To: cuts[(i+1)%len(cuts)]})
			}
		}
		if err := mc.takeLostRanges(group, gains); err != nil {
			return err
		}
	}
	return nil
}

// acceptBlockedMoves accepts the loss of data for each blocked move whose group shares a bucket with a group in
// mc.touched. Those moves still wait for every surviving owner.
func (mc *memberChange) acceptBlockedMoves() error {
	s, err := NewSnapshot(mc.Layout)
	if err != nil {
		return err
	}
	for _, m := range s.blockedMoves() {
		if !m.Accepted && slices.ContainsFunc(slices.Concat(s.SetsWith(m.Group)...), func(g foci.Group) bool { return mc.touched[g] }) {
			m.Accepted, m.AwaitAll = true, true
		}
	}
	return nil
}

// reassignLost gives the token ranges of a group's lost backends to its other backends. A range that was moving goes to
// the surviving backend of that move (its source or its target), which may already hold the only copy. In a planned
// group, the other lost ranges are left to [memberChange.fillLostSlots].
func (mc *memberChange) reassignLost(g foci.Group) error {
	lost := mc.leaving
	if !mc.IsPlannedGroup(g) && !slices.ContainsFunc(mc.Backends, func(b Backend) bool { return b.Group == g && !lost[b.ID] }) {
		return mc.refuseLastBackend(g, fmt.Sprintf("first add a replacement with foci node add --group %d, without --wait", g))
	}
	gains := make(map[foci.BackendID][]ring.Range)
	for _, m := range mc.Moves {
		for _, a := range m.TokenRanges {
			owner, other := a.Owner, m.To
			if m.Switched != 0 {
				owner, other = other, owner
			}
			if m.Group == g && lost[owner] && !lost[other] {
				gains[other] = append(gains[other], a.onRing())
			}
		}
	}
	mc.cancelCopies(g)
	mc.Moves = slices.DeleteFunc(mc.Moves, func(m Move) bool { return m.Group == g && lost[m.To] })
	if err := mc.takeLostRanges(g, gains); err != nil || mc.IsPlannedGroup(g) {
		return err
	}
	gains, err := mc.divideLostRanges(g, lost, func(id foci.BackendID) bool { return mc.isIn(id, Draining) })
	if err != nil {
		return err
	}
	return mc.takeLostRanges(g, gains)
}

// takeLostRanges makes backends the owners of the given ranges, which they must fill from the other
// groups. The group must have no copying move.
func (mc *memberChange) takeLostRanges(g foci.Group, gains map[foci.BackendID][]ring.Range) error {
	group, index := mc.ringGroup(g)
	for i := range group {
		id := group[i].ID
		if len(gains[id]) == 0 {
			continue
		}
		if err := ring.Take(group, i, gains[id]); err != nil {
			return err
		}
		m, err := mc.moveTo(id)
		if err != nil {
			mc.Moves = append(mc.Moves, Move{Group: g, To: id, Began: mc.Epoch, Switched: mc.Epoch})
			m = &mc.Moves[len(mc.Moves)-1]
		}
		for _, r := range gains[id] {
			m.TokenRanges = append(m.TokenRanges, TokenRange{From: Point(r.From), End: Point(r.To), Owner: id})
		}
		slices.SortFunc(m.TokenRanges, func(a, b TokenRange) int { return cmp.Compare(a.From, b.From) })
	}
	mc.setPoints(group, index)
	return nil
}
