package layout

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
)

// Limits on keepers and moves.
const (
	MaxKeepers     = 5
	MaxTokenRanges = 1 << 16 // maximum number of token ranges in one move or switch
)

// checkKeepers checks that the keepers are distinct nodes of the layout.
func (l *Layout) checkKeepers(nodes map[foci.NodeID]bool) error {
	if len(l.Keepers) > MaxKeepers {
		return foci.Errorf(foci.TooLarge, "%d keepers, want at most %d", len(l.Keepers), MaxKeepers)
	}
	for i, k := range l.Keepers {
		if !nodes[k] || slices.Contains(l.Keepers[:i], k) {
			return foci.Errorf(foci.Invalid, "keeper %v is not a node of the layout, or is listed twice", k)
		}
	}
	return nil
}

// checkRecent checks that the recent switches are valid and sorted by epoch.
func (l *Layout) checkRecent() error {
	if len(l.Recent) > MaxRecent {
		return foci.Errorf(foci.TooLarge, "%d recent switches, want at most %d", len(l.Recent), MaxRecent)
	}
	if l.Since > l.Epoch {
		return foci.Errorf(foci.Invalid, "the field since is %d, which is above the layout's epoch %d", l.Since, l.Epoch)
	}
	last := l.Since
	for i := range l.Recent {
		s := &l.Recent[i]
		if s.Epoch <= last || s.Epoch > l.Epoch {
			return foci.Errorf(foci.Invalid, "a switch has epoch %d, want %d to %d", s.Epoch, last+1, l.Epoch)
		}
		if err := checkTokenRanges(s.TokenRanges); err != nil {
			return foci.Errorf(foci.KindOf(err), "switch of epoch %d: %w", s.Epoch, err)
		}
		last = s.Epoch
	}
	return nil
}

// checkMoves checks these rules:
//
//   - A backend is the target of at most one move.
//   - Ranges being copied within a group do not overlap.
//   - A copying range belongs to its old owner, and a switched range to its new
//     owner.
//   - A backend without points takes part in a move.
func (l *Layout) checkMoves(r *ring.Ring) error {
	if len(l.Moves) > foci.MaxBackends {
		return foci.Errorf(foci.TooLarge, "%d moves, want at most %d", len(l.Moves), foci.MaxBackends)
	}
	groups := make(map[foci.BackendID]foci.Group, len(l.Backends))
	for i := range l.Backends {
		groups[l.Backends[i].ID] = l.Backends[i].Group
	}
	inMove := make(map[foci.BackendID]bool)
	moving := make(map[foci.BackendID]bool)
	copied := make(map[foci.Group][]TokenRange)
	for i := range l.Moves {
		m := &l.Moves[i]
		switch {
		case m.Group == 0 || groups[m.To] != m.Group || moving[m.To]:
			return foci.Errorf(foci.Invalid, "move to backend %v: the backend is not in group %d, or has two moves", m.To, m.Group)
		case m.Began == 0 || m.Began > l.Epoch || m.Switched > l.Epoch || m.Switched != 0 && m.Switched < m.Began:
			return foci.Errorf(foci.Invalid, "move to backend %v: began at epoch %d, switched at %d, but the layout has epoch %d", m.To, m.Began, m.Switched, l.Epoch)
		}
		if err := checkTokenRanges(m.TokenRanges); err != nil {
			return foci.Errorf(foci.KindOf(err), "move to backend %v: %w", m.To, err)
		}
		moving[m.To], inMove[m.To] = true, true
		if m.Switched == 0 {
			copied[m.Group] = append(copied[m.Group], m.TokenRanges...)
		}
		for _, a := range m.TokenRanges {
			if groups[a.Owner] != m.Group || m.Switched == 0 && a.Owner == m.To {
				return foci.Errorf(foci.Invalid, "move to backend %v: backend %v is not a valid previous owner of a moved token range", m.To, a.Owner)
			}
			inMove[a.Owner] = true
		}
	}
	for g, tokenRanges := range copied {
		if err := disjoint(tokenRanges); err != nil {
			return foci.Errorf(foci.Invalid, "moves of group %d: %w", g, err)
		}
	}
	for i := range l.Backends {
		if b := &l.Backends[i]; len(b.Points) == 0 && !inMove[b.ID] {
			return foci.Errorf(foci.Invalid, "backend %v has no ring point and takes part in no move", b.ID)
		}
	}
	return l.checkOwners(r)
}

// checkOwners checks the moves against the ring points. The ranges do not
// overlap, so the work is bounded by the number of points and ranges.
func (l *Layout) checkOwners(r *ring.Ring) error {
	for i := range l.Moves {
		m := &l.Moves[i]
		for _, a := range m.TokenRanges {
			owner := a.Owner
			if m.Switched != 0 {
				owner = m.To
			}
			if !r.Owns(ring.Member{Group: m.Group, Backend: owner}, a.onRing()) {
				return foci.Errorf(foci.Invalid, "move to backend %v: backend %v does not own all of the token range from %016x", m.To, owner, uint64(a.From))
			}
		}
	}
	return nil
}

// checkTokenRanges checks that there are 1 to MaxTokenRanges ranges and that they do not
// overlap.
func checkTokenRanges(tokenRanges []TokenRange) error {
	if len(tokenRanges) == 0 || len(tokenRanges) > MaxTokenRanges {
		return foci.Errorf(foci.Invalid, "%d token ranges, want 1 to %d", len(tokenRanges), MaxTokenRanges)
	}
	return disjoint(tokenRanges)
}

func disjoint(tokenRanges []TokenRange) error {
	flat := ringRanges(tokenRanges)
	for i := 1; i < len(flat); i++ {
		if flat[i].First <= flat[i-1].Last {
			return foci.Errorf(foci.Invalid, "two token ranges overlap at %016x", flat[i].First)
		}
	}
	return nil
}
