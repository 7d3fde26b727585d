package layout

import (
	"cmp"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/placement"
)

// WithoutCopies returns a layout with the same epoch. It removes from the copying moves each range for which drop
// returns true. The result is only a base for a [Model], and for an edit of healing.
func (l *Layout) WithoutCopies(drop func(*Move, TokenRange) bool) *Layout {
	rest := *l
	rest.Moves = l.Moves.clone()
	rest.dropCopies(drop)
	return &rest
}

// MoveSlots starts moves that the planner has chosen for a model, and records a vacancy for each failed backend.
// A disk that is leaving gets no vacancy, because it must not return.
func (ed HealingEditor) MoveSlots(m *Model, moves []placement.Move, failed map[foci.BackendID]Failure) (*Layout, error) {
	return ed.edit(func(next draft) error {
		for i := range next.Backends {
			b := &next.Backends[i]
			if f, ok := failed[b.ID]; ok && !next.IsBeingRemoved(b) {
				next.beginDraining(b, f)
			}
		}
		return next.startMoves(m, moves, Move{Healing: true})
	})
}

// AbandonSlots is like [HealingEditor.Abandon] for the switched move to a planned backend. The planner's moves must
// cover exactly the ranges whose old copy is lost.
func (ed HealingEditor) AbandonSlots(target foci.BackendID, f Failure, m *Model, moves []placement.Move) (*Layout, error) {
	return ed.edit(func(next draft) error {
		running, err := next.moveTo(target)
		if err != nil {
			return err
		}
		old := *running
		next.Moves = slices.DeleteFunc(next.Moves, func(m Move) bool { return m.To == target })
		if b, _ := next.backend(target); len(moves) > 0 && !next.IsBeingRemoved(b) {
			next.beginDraining(b, f)
		}
		if err := next.returnRanges(&old); err != nil {
			return err
		}
		if len(moves) == 0 {
			next.recordSwitch(next.Epoch, old.TokenRanges)
		}
		return next.startMoves(m, moves, Move{Switched: next.Epoch, Healing: true})
	})
}

// startMoves turns moves of the planner into moves of the layout, which get the fields Switched and Healing from the
// kind argument. If a target already has a copying move, the new ranges are added to that move. The ranges of switched
// moves count as lost; see [draft.prepareRefills].
func (next draft) startMoves(m *Model, moves []placement.Move, kind Move) error {
	byGroup := make(map[foci.Group][]placement.Move)
	for _, move := range moves {
		byGroup[m.GroupIDs[move.Group]] = append(byGroup[m.GroupIDs[move.Group]], move)
	}
	for _, kind.Group = range slices.Sorted(maps.Keys(byGroup)) {
		gains := next.gainsOf(m, kind.Group, byGroup[kind.Group])
		if kind.Switched != 0 {
			next.prepareRefills(kind.Group, gains)
		} else if slices.ContainsFunc(next.Moves, func(m Move) bool { return m.Switched != 0 && gains[m.To] != nil }) {
			return ErrTargetsBusy
		}
		if err := next.addGains(gains, kind); err != nil {
			return err
		}
	}
	if kind.Switched != 0 && len(moves) > 0 {
		next.switchWholeRing()
	}
	return nil
}

// gainsOf returns the ranges that each backend of a group gains, cut at the group's points. It creates the missing backends.
func (next draft) gainsOf(m *Model, g foci.Group, moves []placement.Move) map[foci.BackendID][]TokenRange {
	var points []TokenRange
	for i := range next.Backends {
		if b := &next.Backends[i]; b.Group == g {
			for _, p := range b.Points {
				points = append(points, TokenRange{From: p, Owner: b.ID})
			}
		}
	}
	points = sortedRanges(points)
	slices.SortFunc(moves, func(a, b placement.Move) int { return cmp.Compare(a.From, b.From) })
	gains, targets := make(map[foci.BackendID][]TokenRange), make(map[int]foci.BackendID)
	for _, move := range moves {
		if targets[move.New].IsZero() {
			i := next.backendFor(m.DiskIDs[move.New], g)
			targets[move.New] = next.Backends[i].ID
		}
		to, a := targets[move.New], TokenRange{From: Point(move.From), End: Point(move.End)}
		i, isAtPoint := slices.BinarySearchFunc(points, a.From, func(p TokenRange, at Point) int { return cmp.Compare(p.From, at) })
		if isAtPoint {
			i++
		} else if last := len(gains[to]) - 1; last >= 0 && gains[to][last].End == a.From {
			a.From, gains[to] = gains[to][last].From, gains[to][:last]
		}
		a.Owner = points[(i+len(points)-1)%len(points)].Owner
		for ; i < len(points) && points[i].From <= a.End-1; i++ {
			gains[to] = append(gains[to], TokenRange{From: a.From, End: points[i].From, Owner: a.Owner})
			a.From, a.Owner = points[i].From, points[i].Owner
		}
		gains[to] = append(gains[to], a)
	}
	return gains
}

// prepareRefills marks the old copies of the gained ranges in group g as lost. A backend has only one move, so a
// target's copying move ends, and its switched move starts again. The copying from the old owners ends too.
func (next draft) prepareRefills(g foci.Group, gains map[foci.BackendID][]TokenRange) {
	isLost := make(map[foci.BackendID]bool)
	for to, tokenRanges := range gains {
		for i := range tokenRanges {
			isLost[tokenRanges[i].Owner], tokenRanges[i].Owner = true, to
		}
	}
	next.dropCopies(func(m *Move, a TokenRange) bool { return m.Group == g && (gains[m.To] != nil || isLost[a.Owner]) })
	for i := range next.Moves {
		if m := &next.Moves[i]; gains[m.To] != nil {
			m.Switched = next.Epoch
		}
	}
}

// takeBackDisks adds vacant disks to the layout again. Each disk is spare, and gets its ranges from the next round of moves.
func (next draft) takeBackDisks(disks []Return) error {
	for _, d := range disks {
		v := next.VacancyOf(d.ID)
		if !next.IsVacant(d.ID) || d.Birth.IsZero() || v.Disk != v.ID {
			return refuse(foci.Invalid, next.name(d.ID), "the disk is not vacant, or lacks a disk generation", "")
		}
		v.State, v.Group, v.Retired = Filled, SpareGroup, false
		if d.IsBlank {
			v.Failures, v.Size = 0, 0
		}
		next.Backends = append(next.Backends, Backend{
			ID: v.ID, Node: v.Node, Group: SpareGroup, Weight: DefaultWeight, Dir: v.Dir, Birth: d.Birth, DiskFields: v.DiskFields,
		})
	}
	return nil
}

// Fact is either the size of a disk or the place of a node.
type Fact struct {
	Disk  foci.BackendID
	Size  int64
	Node  foci.NodeID
	Place Place
}

// RecordFacts records sizes and places.
func (ed HealingEditor) RecordFacts(facts []Fact) (*Layout, error) {
	return ed.edit(func(next draft) error {
		for _, f := range facts {
			if b, err := next.backend(f.Disk); err == nil {
				b.Size = f.Size
			}
			if i := slices.IndexFunc(next.Nodes, func(n Node) bool { return n.ID == f.Node }); i >= 0 {
				next.Nodes[i].Place = f.Place
			}
		}
		return nil
	})
}

// spareDisk ends the vacancy of a backend whose data must not be erased. If healing is emptying the backend's disk, the
// disk leaves the cluster. Otherwise it would later become vacant, and be erased.
func (next draft) spareDisk(id foci.BackendID) {
	b, _ := next.backend(id)
	if main, err := next.backend(b.Disk); err == nil && next.isIn(main.ID, Draining) {
		main.Leaving = next.IsAutomatic()
		next.dropVacancy(main.ID)
	}
	next.dropVacancy(id)
}
