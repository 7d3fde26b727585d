package layout

import (
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
)

// epochs gives an epoch to each prefix. at[i] holds from starts[i] up to the next start.
type epochs struct {
	starts []uint64 // ascending, from 0
	at     []foci.Epoch
}

// epochsOf is the epoch of the last switch that has a prefix, else base.
func epochsOf(base foci.Epoch, switches []Switch) epochs {
	e := epochs{starts: []uint64{0}}
	flat := make([][]ring.Arc, len(switches))
	for i := range switches {
		flat[i] = ringArcs(switches[i].Arcs)
		for _, a := range flat[i] {
			e.starts = append(e.starts, a.First, a.Last+1) // after the last prefix comes 0
		}
	}
	slices.Sort(e.starts)
	e.starts = slices.Compact(e.starts)
	e.at = slices.Repeat([]foci.Epoch{base}, len(e.starts))
	for i, arcs := range flat {
		for _, a := range arcs {
			for j, _ := slices.BinarySearch(e.starts, a.First); j < len(e.starts) && e.starts[j] <= a.Last; j++ {
				e.at[j] = switches[i].Epoch
			}
		}
	}
	return e
}

func (e *epochs) of(prefix uint64) foci.Epoch {
	i, exact := slices.BinarySearch(e.starts, prefix)
	if !exact {
		i--
	}
	return e.at[i]
}

func (s *Snapshot) indexMoves() {
	if len(s.Moves) == 0 {
		return
	}
	s.moves = make(map[foci.BackendID]*Move, len(s.Moves))
	switched := make(map[foci.Group][]Switch)
	for i := range s.Moves {
		m := &s.Moves[i]
		s.moves[m.To] = m
		if m.Switched != 0 {
			switched[m.Group] = append(switched[m.Group], Switch{Epoch: m.Switched, Arcs: m.Arcs})
		}
	}
	if len(switched) > 0 {
		s.merging = make(map[foci.Group]epochs, len(switched))
	}
	for g, all := range switched {
		s.merging[g] = epochsOf(0, all)
	}
}

// OwnedSince is the epoch since which the ids of a prefix have their owners, in all groups.
// 0: always. A request of an older epoch is stale. OwnedSince neither locks nor allocates.
func (s *Snapshot) OwnedSince(prefix uint64) foci.Epoch { return s.since.of(prefix) }

// LastSwitch is the epoch since which no id has changed its owners; 0: always.
func (s *Snapshot) LastSwitch() foci.Epoch {
	if n := len(s.Recent); n > 0 {
		return s.Recent[n-1].Epoch
	}
	return s.Since
}

// Merging reports whether a group's owner of a prefix still takes it over, and so does not
// vote. It neither locks nor allocates.
func (s *Snapshot) Merging(g foci.Group, prefix uint64) bool {
	if s.merging == nil {
		return false
	}
	e, ok := s.merging[g]
	return ok && e.of(prefix) != 0
}

// MoveTo is the move that a backend takes part in as the new owner; nil: none.
func (s *Snapshot) MoveTo(b foci.BackendID) *Move { return s.moves[b] }

// IsWhole reports whether a backend has all that it should in some arcs, which ascend: it
// does not take over any part of them. Only a whole owner is one to be filled from.
func (s *Snapshot) IsWhole(b foci.BackendID, arcs []ring.Arc) bool {
	m := s.moves[b]
	return m == nil || m.Switched == 0 || !overlap(ringArcs(m.Arcs), arcs)
}

// IsMoving reports whether a backend of any group takes over the objects with a prefix.
func (s *Snapshot) IsMoving(prefix uint64) bool {
	for i := range s.Moves {
		if slices.ContainsFunc(s.Moves[i].Arcs, func(a Arc) bool { return a.onRing().Contains(prefix) }) {
			return true
		}
	}
	return false
}

// Needs reports whether a backend owns an object, takes it over, or may be asked for it by
// the one that does.
func (s *Snapshot) Needs(b *Backend, prefix uint64) bool {
	if o, ok := s.Ring.OwnerAt(b.Group, prefix); ok && o.Backend == b.ID {
		return true
	}
	for i := range s.Moves {
		for _, a := range s.Moves[i].Arcs {
			if (s.Moves[i].To == b.ID || a.Owner == b.ID) && a.onRing().Contains(prefix) {
				return true
			}
		}
	}
	return false
}

// Left returns the ids that a backend does not need, in ascending order: it may forget what
// it has of them.
func (s *Snapshot) Left(b *Backend) []ring.Arc {
	needed := s.Ring.Owned(ring.Member{Group: b.Group, Backend: b.ID})
	for i := range s.Moves {
		for _, a := range s.Moves[i].Arcs {
			if s.Moves[i].To == b.ID || a.Owner == b.ID {
				needed = append(needed, a.onRing().Arcs()...)
			}
		}
	}
	return ring.Outside(needed)
}

// SetsWith lists the groups of each kind of bucket that a group has, always in one order.
func (s *Snapshot) SetsWith(g foci.Group) (sets [][]foci.Group) {
	add := func(set []foci.Group) {
		if slices.Contains(set, g) && !slices.ContainsFunc(sets, func(have []foci.Group) bool { return slices.Equal(have, set) }) {
			sets = append(sets, set)
		}
	}
	add(s.DefaultGroups)
	for _, name := range slices.Sorted(maps.Keys(s.Buckets)) {
		add(s.Buckets[name].Groups)
	}
	return sets
}

// Pieces cuts what a move of this layout takes over where owners change in any group. The
// owners of a piece are those before the move: in its group the old one, left out if it
// has lost its content; in the other groups the present ones. If the loss of old owners is
// accepted for this move, it does not wait for those whose own loss is accepted.
func (s *Snapshot) Pieces(m *Move) []ring.Piece {
	held := make([]ring.Held, len(m.Arcs))
	for i, a := range m.Arcs {
		held[i].Range = a.onRing()
		if a.Owner != m.To {
			held[i].By = a.Owner
		}
	}
	pieces := s.Ring.Pieces(m.Group, held)
	for i := range pieces {
		pieces[i].Owners = slices.DeleteFunc(pieces[i].Owners, func(o ring.Member) bool {
			other := s.MoveTo(o.Backend)
			return m.Accepted && other != nil && other.Accepted && !other.Birth.IsZero() && !s.IsWhole(o.Backend, pieces[i].Arcs)
		})
	}
	return pieces
}
