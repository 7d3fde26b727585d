package layout

import (
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/core/ring"
)

// epochMap maps each ID prefix, which is a position on the ring, to an epoch. at[i] applies from
// starts[i] up to the next start.
type epochMap struct {
	starts []uint64 // ascending, from 0
	at     []foci.Epoch
}

// epochsOf maps each prefix to the epoch of the last switch that covers it, or
// to base if none does.
func epochsOf(base foci.Epoch, switches []Switch) epochMap {
	e := epochMap{starts: []uint64{0}}
	flat := make([][]ring.TokenRange, len(switches))
	for i := range switches {
		flat[i] = ringRanges(switches[i].TokenRanges)
		for _, a := range flat[i] {
			e.starts = append(e.starts, a.First, a.Last+1) // wraps to 0 after the last prefix
		}
	}
	slices.Sort(e.starts)
	e.starts = slices.Compact(e.starts)
	e.at = slices.Repeat([]foci.Epoch{base}, len(e.starts))
	for i, tokenRanges := range flat {
		for _, a := range tokenRanges {
			for j, _ := slices.BinarySearch(e.starts, a.First); j < len(e.starts) && e.starts[j] <= a.Last; j++ {
				e.at[j] = switches[i].Epoch
			}
		}
	}
	return e
}

func (e *epochMap) of(prefix uint64) foci.Epoch {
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
			switched[m.Group] = append(switched[m.Group], Switch{Epoch: m.Switched, TokenRanges: m.TokenRanges})
		}
	}
	if len(switched) > 0 {
		s.merging = make(map[foci.Group]epochMap, len(switched))
	}
	for g, all := range switched {
		s.merging[g] = epochsOf(0, all)
	}
}

// OwnedSince returns the epoch of the last ownership change of a prefix in any
// group, or [Switches.Since] if no recent switch covers the prefix. A request with an older epoch is stale.
// OwnedSince neither locks nor allocates.
func (s *Snapshot) OwnedSince(prefix uint64) foci.Epoch { return s.switchEpochs.of(prefix) }

// Merging reports whether the owner of a prefix in a group is still catching up
// after a switch, and is therefore out of quorum. It neither locks nor
// allocates.
func (s *Snapshot) Merging(g foci.Group, prefix uint64) bool {
	if s.merging == nil {
		return false
	}
	e, ok := s.merging[g]
	return ok && e.of(prefix) != 0
}

// MoveTo returns the move in which a backend is the new owner, or nil.
func (s *Snapshot) MoveTo(b foci.BackendID) *Move { return s.moves[b] }

// InSync reports whether a backend is in sync for the given token ranges,
// which must be sorted. A backend is in sync unless it is the target of a switched move that
// overlaps those ranges. Only an in-sync owner may be the source of a refill.
func (s *Snapshot) InSync(b foci.BackendID, tokenRanges []ring.TokenRange) bool {
	m := s.moves[b]
	return m == nil || m.Switched == 0 || !overlap(ringRanges(m.TokenRanges), tokenRanges)
}

// Quorum returns the quorum rule for a read that scans whole backends, such as a listing. The read needs responses from
// the given number of groups in every token range.
func (s *Snapshot) Quorum(groups []foci.Group, need int) *ring.Quorum {
	q := &ring.Quorum{Ring: s.Ring, Groups: groups, Need: need, Merging: map[foci.BackendID][]ring.TokenRange{}}
	for id, m := range s.moves {
		if m.Switched != 0 {
			q.Merging[id] = ringRanges(m.TokenRanges)
		}
	}
	return q
}

// IsMoving reports whether a backend of any group is taking over the objects that have the given ID
// prefix.
func (s *Snapshot) IsMoving(prefix uint64) bool {
	holds := func(a TokenRange) bool { return a.onRing().Contains(prefix) }
	return slices.ContainsFunc(s.Moves, func(m Move) bool { return slices.ContainsFunc(m.TokenRanges, holds) })
}

// Needs reports whether a backend must keep an object: the backend owns the object, or is the
// target or source of a move that covers the object.
func (s *Snapshot) Needs(b *Backend, prefix uint64) bool {
	if o, ok := s.Ring.OwnerAt(b.Group, prefix); ok && o.Backend == b.ID {
		return true
	}
	for i := range s.Moves {
		for _, a := range s.Moves[i].TokenRanges {
			if (s.Moves[i].To == b.ID || a.Owner == b.ID) && a.onRing().Contains(prefix) {
				return true
			}
		}
	}
	return false
}

// Left returns, in ascending order, the token ranges that a backend does not
// need. The backend may delete its data in those ranges.
func (s *Snapshot) Left(b *Backend) []ring.TokenRange {
	needed := s.Ring.Owned(ring.Member{Group: b.Group, Backend: b.ID})
	for i := range s.Moves {
		for _, a := range s.Moves[i].TokenRanges {
			if s.Moves[i].To == b.ID || a.Owner == b.ID {
				needed = append(needed, a.onRing().TokenRanges()...)
			}
		}
	}
	return ring.Outside(needed)
}

// IsUnused reports whether a backend neither owns a token range nor takes part in a move.
func (s *Snapshot) IsUnused(b *Backend) bool {
	return len(b.Points) == 0 && len(ring.Outside(s.Left(b))) == 0
}

// SetsWith returns the distinct bucket group sets that contain g, in a stable
// order. During a change of groups, it includes [regroup.Change.MoveSets].
func (s *Snapshot) SetsWith(g foci.Group) (sets [][]foci.Group) {
	add := func(bucket string) {
		if set := s.GroupsOf(bucket); s.RegroupOf(bucket) == nil && slices.Contains(set, g) && !slices.ContainsFunc(sets, func(have []foci.Group) bool { return slices.Equal(have, set) }) {
			sets = append(sets, set)
		}
	}
	add("")
	for _, name := range slices.Sorted(maps.Keys(s.Buckets)) {
		add(name)
	}
	if s.Regroup != nil {
		sets = append(sets, s.Regroup.MoveSets(g)...)
	}
	return sets
}

// Fenced reports whether writes under older layouts are fenced off, so that none can reach a majority of the groups.
// That is the case if, in every token range, at most half of the owners have not adopted the new layout. The adopted
// function reports whether a node has adopted the new layout.
func (s *Snapshot) Fenced(groups []foci.Group, adopted func(foci.NodeID) bool) bool {
	fencedAt := func(prefix uint64) bool {
		behind := 0
		for _, g := range groups {
			if o, ok := s.Ring.OwnerAt(g, prefix); ok && !adopted(o.Node) {
				behind++
			}
		}
		return 2*behind <= len(groups)
	}
	for i := range s.Backends { // owners change only at ring points
		for _, p := range s.Backends[i].Points {
			if !fencedAt(uint64(p)) {
				return false
			}
		}
	}
	return true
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
		for _, p := range s.PlacementsOf(name) {
			if p.IsCoded() && slices.Contains(s.GroupsOf(name), m.Group) && !slices.ContainsFunc(sets, p.Equal) {
				sets = append(sets, p)
			}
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

// Fragments splits the token ranges of a move wherever the owner changes in any group, so that
// each fragment has one fixed set of sources to copy from. The sources are the old owner in
// the move's group, unless its copy is lost, and the current owners in the other groups.
//
// One exception applies if an administrator has accepted data loss for the move (Move.Accepted). A backend that is
// itself refilling ranges with an accepted loss is then not a source for those ranges.
func (s *Snapshot) Fragments(m *Move) []ring.Fragment {
	held := make([]ring.Held, len(m.TokenRanges))
	for i, a := range m.TokenRanges {
		held[i].Range = a.onRing()
		if a.Owner != m.To {
			held[i].By = a.Owner
		}
	}
	fragments := s.Ring.Fragments(m.Group, held)
	for i := range s.Moves {
		if other := &s.Moves[i]; m.Accepted && other.Accepted && other.Switched != 0 {
			fragments = withoutSource(fragments, other.To, other.lostRanges())
		}
	}
	return fragments
}

// lostRanges returns, in ascending order, the ranges that a move refills after a loss.
func (m *Move) lostRanges() []ring.TokenRange {
	return ringRanges(slices.DeleteFunc(slices.Clone(m.TokenRanges), func(a TokenRange) bool { return m.Birth.IsZero() && a.Owner != m.To }))
}

// withoutSource removes a backend from the owners of the given ranges. It splits a fragment that extends
// beyond those ranges, because the backend may hold the only copy of a write in the rest of the fragment.
func withoutSource(fragments []ring.Fragment, id foci.BackendID, ranges []ring.TokenRange) (out []ring.Fragment) {
	outside := ring.Outside(ranges)
	for _, f := range fragments {
		others := slices.DeleteFunc(slices.Clone(f.Owners), func(o ring.Member) bool { return o.Backend == id })
		if len(others) == len(f.Owners) {
			out = append(out, f)
			continue
		}
		if part := intersect(f.TokenRanges, ranges); len(part) > 0 {
			out = append(out, ring.Fragment{TokenRanges: part, Owners: others})
		}
		if part := intersect(f.TokenRanges, outside); len(part) > 0 {
			out = append(out, ring.Fragment{TokenRanges: part, Owners: f.Owners})
		}
	}
	return out
}

// intersect returns the intersection of two lists of disjoint, ascending token ranges.
func intersect(a, b []ring.TokenRange) (out []ring.TokenRange) {
	for len(a) > 0 && len(b) > 0 {
		if both, ok := a[0].Within(b[0]); ok {
			out = append(out, both)
		}
		if a[0].Last < b[0].Last {
			a = a[1:]
		} else {
			b = b[1:]
		}
	}
	return out
}
