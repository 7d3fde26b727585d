package layout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/feature"
)

// RemoveLostNodes removes nodes that will never return, and accepts the loss of data that only they held.
// Unlike [Layout.Change], it works while groups have moves, because those moves may be waiting for the lost nodes.
//
//  1. The other backends of each affected group own the lost token ranges immediately, in switched moves.
//     As with [Layout.Claim], the moves of different groups may overlap.
//  2. The copying moves of those groups end. Ranges of surviving backends keep their owners.
//  3. If a switched move has too few old owners left, its loss is accepted, so the move finishes with the
//     remaining owners.
//
// RemoveLostNodes fails if a group that is in use would have no backend left.
func (l *Layout) RemoveLostNodes(nodes []foci.NodeID) (*Layout, error) {
	if !l.Allows(feature.Recovery) {
		err := feature.Recovery.Refuse("removing lost nodes")
		err.Fix = "upgrade the remaining nodes, then run foci upgrade finalize with --skip for each lost node"
		return nil, err
	}
	next := l.next()
	for i := range next.Nodes { // Mark all nodes first, so that no lost node replaces another as a keeper.
		if n := &next.Nodes[i]; slices.Contains(nodes, n.ID) {
			n.Leaving = true
		}
	}
	groups := make(map[foci.Group]bool)
	lost, err := next.leaving(&Change{RemoveNodes: nodes}, groups)
	if err != nil {
		return nil, err
	}
	if err := next.removeFromUnusedGroups(lost, groups); err != nil {
		return nil, err
	}
	for _, g := range slices.Sorted(maps.Keys(groups)) {
		if err := next.reassignLost(g, lost); err != nil {
			return nil, err
		}
	}
	for id := range lost {
		next.markCopiesLost(id)
	}
	for i := range next.Moves {
		if m := &next.Moves[i]; m.Switched != 0 {
			m.Began, m.Switched = next.Epoch, next.Epoch
		}
	}
	next.switchWholeRing()
	next.dropUnusedBackends()
	if err := next.acceptBlockedMoves(groups); err != nil {
		return nil, err
	}
	return next.validated()
}

// acceptBlockedMoves accepts the blocked moves whose groups share a bucket with an affected group. Those
// moves still wait for every surviving owner.
func (l *Layout) acceptBlockedMoves(affected map[foci.Group]bool) error {
	s, err := NewSnapshot(l)
	if err != nil {
		return err
	}
	for _, m := range s.blockedMoves() {
		if !m.Accepted && slices.ContainsFunc(slices.Concat(s.SetsWith(m.Group)...), func(g foci.Group) bool { return affected[g] }) {
			m.Accepted, m.AwaitAll = true, true
		}
	}
	return nil
}

// blockedMoves returns the switched moves that cannot reach enough old owners, even if every backend
// responds. A move that only has to wait for an unblocked move is not blocked.
func (s *Snapshot) blockedMoves() map[foci.BackendID]*Move {
	blocked := maps.Clone(s.moves)
	usable := func(id foci.BackendID, ranges []ring.TokenRange) bool {
		return blocked[id] == nil || s.InSync(id, ranges)
	}
	for {
		before := len(blocked)
		maps.DeleteFunc(blocked, func(_ foci.BackendID, m *Move) bool { return m.Switched == 0 || s.HasEnoughSources(m, usable) })
		if len(blocked) == before {
			return blocked
		}
	}
}

// HasEnoughSources reports whether a move can merge its buckets without a loss. It counts only the old owners for which
// usable returns true. Without the old owner in its own group, the move also needs enough shards to decode.
func (s *Snapshot) HasEnoughSources(m *Move, usable func(foci.BackendID, []ring.TokenRange) bool) bool {
	var sets []Placement
	for _, groups := range s.SetsWith(m.Group) {
		sets = append(sets, Placement{Groups: groups})
	}
	for _, name := range s.CodedBuckets() {
		if p := (Placement{s.CodeOf(name), s.GroupsOf(name)}); p.IsCoded() && slices.Contains(p.Groups, m.Group) && !slices.ContainsFunc(sets, p.Equal) {
			sets = append(sets, p)
		}
	}
	for _, f := range s.Fragments(m) {
		for _, set := range sets {
			sources, toDecode := 0, int(set.Code.Data)
			for _, o := range f.Owners {
				if !slices.Contains(set.Groups, o.Group) || !usable(o.Backend, f.TokenRanges) {
					continue
				}
				if sources++; o.Group == m.Group {
					toDecode = 0
				}
			}
			if n := len(set.Groups); n > 1 && sources < max(toDecode, rangetransfer.Needed(n)) {
				return false
			}
		}
	}
	return true
}

// reassignLost gives the token ranges of a group's lost backends to its other backends. A range that
// was moving goes to the surviving end of that move, which may already hold the only copy.
func (l *Layout) reassignLost(g foci.Group, lost map[foci.BackendID]bool) error {
	if !slices.ContainsFunc(l.Backends, func(b Backend) bool { return b.Group == g && !lost[b.ID] }) {
		return l.refuseLastBackend(g, fmt.Sprintf("first add a replacement with foci node add --group %d, without --wait", g))
	}
	gains := make(map[foci.BackendID][]ring.Range)
	for _, m := range l.Moves {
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
	l.cancelCopies(g)
	l.Moves = slices.DeleteFunc(l.Moves, func(m Move) bool { return m.Group == g && lost[m.To] })
	if err := l.takeLostRanges(g, gains); err != nil {
		return err
	}
	gains, err := l.divideLostRanges(g, lost)
	if err != nil {
		return err
	}
	return l.takeLostRanges(g, gains)
}

// divideLostRanges distributes the ranges of lost backends to the group's other backends, by weight.
func (l *Layout) divideLostRanges(g foci.Group, lost map[foci.BackendID]bool) (map[foci.BackendID][]ring.Range, error) {
	before, _ := l.members(g)
	after := slices.Clone(before)
	for i := range after {
		if lost[after[i].ID] {
			after[i].Weight = 0
		}
	}
	if err := ring.Place(after, len(l.Backends)); err != nil {
		return nil, err
	}
	transfers, err := ring.Transfers(before, after)
	gains := make(map[foci.BackendID][]ring.Range)
	for _, t := range transfers {
		if to := after[t.New].ID; lost[before[t.Old].ID] {
			gains[to] = append(gains[to], t.Range)
		}
	}
	return gains, err
}

// takeLostRanges makes backends the owners of the given ranges, which they must fill from the other
// groups. The group must have no copying move.
func (l *Layout) takeLostRanges(g foci.Group, gains map[foci.BackendID][]ring.Range) error {
	group, index := l.members(g)
	for i := range group {
		id := group[i].ID
		if len(gains[id]) == 0 {
			continue
		}
		if err := ring.Take(group, i, gains[id]); err != nil {
			return err
		}
		m, err := l.moveTo(id)
		if err != nil {
			l.Moves = append(l.Moves, Move{Group: g, To: id, Began: l.Epoch, Switched: l.Epoch})
			m = &l.Moves[len(l.Moves)-1]
		}
		for _, r := range gains[id] {
			m.TokenRanges = append(m.TokenRanges, TokenRange{From: Point(r.From), End: Point(r.To), Owner: id})
		}
		slices.SortFunc(m.TokenRanges, func(a, b TokenRange) int { return cmp.Compare(a.From, b.From) })
	}
	l.setPoints(group, index)
	return nil
}
