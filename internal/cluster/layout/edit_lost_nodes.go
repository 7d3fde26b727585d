package layout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/feature"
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
// RemoveLostNodes fails if a group that is in use would have no backend left.
func (ed MemberEditor) RemoveLostNodes(nodes []foci.NodeID) (*Layout, error) {
	if !ed.base.Allows(feature.Recovery) {
		err := feature.Recovery.Refuse("removing lost nodes")
		err.Fix = "upgrade the remaining nodes, then run foci upgrade finalize with --skip for each lost node"
		return nil, err
	}
	next := newMemberChange(ed.base)
	for i := range next.Nodes { // Mark all nodes first, so that no lost node replaces another as a keeper.
		if n := &next.Nodes[i]; slices.Contains(nodes, n.ID) {
			n.Leaving = true
		}
	}
	if err := next.remove(nil, nodes); err != nil {
		return nil, err
	}
	if err := next.removeFromUnusedGroups(); err != nil {
		return nil, err
	}
	for _, g := range slices.Sorted(maps.Keys(next.touched)) {
		if err := next.reassignLost(g); err != nil {
			return nil, err
		}
	}
	for id := range next.leaving {
		next.markCopiesLost(id)
	}
	for i := range next.Moves {
		if m := &next.Moves[i]; m.Switched != 0 {
			m.Began, m.Switched = next.Epoch, next.Epoch
		}
	}
	next.switchWholeRing()
	next.dropUnusedBackends()
	next.advanceHealing()
	if err := next.acceptBlockedMoves(); err != nil {
		return nil, err
	}
	return next.validated()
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

// reassignLost gives the token ranges of a group's lost backends to its other backends. A range that
// was moving goes to the surviving end of that move, which may already hold the only copy.
func (mc *memberChange) reassignLost(g foci.Group) error {
	lost := mc.leaving
	if !slices.ContainsFunc(mc.Backends, func(b Backend) bool { return b.Group == g && !lost[b.ID] }) {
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
	if err := mc.takeLostRanges(g, gains); err != nil {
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
