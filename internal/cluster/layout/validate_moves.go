package layout

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
)

// Limits on what a layout holds of its changes.
const (
	MaxKeepers = 5
	MaxArcs    = 1 << 16 // of one move or switch
)

// checkKeepers wants different nodes of the layout.
func (l *Layout) checkKeepers(nodes map[foci.NodeID]bool) error {
	if len(l.Keepers) > MaxKeepers {
		return foci.Errorf(foci.TooLarge, "%d keepers, want at most %d", len(l.Keepers), MaxKeepers)
	}
	for i, k := range l.Keepers {
		if !nodes[k] || slices.Contains(l.Keepers[:i], k) {
			return foci.Errorf(foci.Invalid, "keeper %v is not a node of the layout, or is there twice", k)
		}
	}
	return nil
}

// checkRecent wants switches in the order of their epochs.
func (l *Layout) checkRecent() error {
	if len(l.Recent) > MaxRecent {
		return foci.Errorf(foci.TooLarge, "%d recent switches, want at most %d", len(l.Recent), MaxRecent)
	}
	if l.Since > l.Epoch {
		return foci.Errorf(foci.Invalid, "since epoch %d, but the layout has epoch %d", l.Since, l.Epoch)
	}
	last := l.Since
	for i := range l.Recent {
		s := &l.Recent[i]
		if s.Epoch <= last || s.Epoch > l.Epoch {
			return foci.Errorf(foci.Invalid, "a switch of epoch %d, want %d to %d", s.Epoch, last+1, l.Epoch)
		}
		if err := checkArcs(s.Arcs); err != nil {
			return foci.Errorf(foci.KindOf(err), "switch of epoch %d: %w", s.Epoch, err)
		}
		last = s.Epoch
	}
	return nil
}

// checkMoves wants at most one move to a backend. In each group, what is copied does not
// overlap, and has the owner that the move names; what is switched has the new one. A
// backend without points has a part in a move.
func (l *Layout) checkMoves(r *ring.Ring) error {
	if len(l.Moves) > foci.MaxBackends {
		return foci.Errorf(foci.TooLarge, "%d moves, want at most %d", len(l.Moves), foci.MaxBackends)
	}
	groups := make(map[foci.BackendID]foci.Group, len(l.Backends))
	for i := range l.Backends {
		groups[l.Backends[i].ID] = l.Backends[i].Group
	}
	part := make(map[foci.BackendID]bool)
	moving := make(map[foci.BackendID]bool)
	copied := make(map[foci.Group][]Arc)
	for i := range l.Moves {
		m := &l.Moves[i]
		switch {
		case m.Group == 0 || groups[m.To] != m.Group || moving[m.To]:
			return foci.Errorf(foci.Invalid, "move to backend %v: it is not in group %d, or has two moves", m.To, m.Group)
		case m.Began == 0 || m.Began > l.Epoch || m.Switched > l.Epoch || m.Switched != 0 && m.Switched < m.Began:
			return foci.Errorf(foci.Invalid, "move to backend %v: began at epoch %d, switched at %d, but the layout has epoch %d", m.To, m.Began, m.Switched, l.Epoch)
		}
		if err := checkArcs(m.Arcs); err != nil {
			return foci.Errorf(foci.KindOf(err), "move to backend %v: %w", m.To, err)
		}
		moving[m.To], part[m.To] = true, true
		if m.Switched == 0 {
			copied[m.Group] = append(copied[m.Group], m.Arcs...)
		}
		for _, a := range m.Arcs {
			if groups[a.Owner] != m.Group || m.Switched == 0 && a.Owner == m.To {
				return foci.Errorf(foci.Invalid, "move to backend %v: backend %v cannot have owned a part of it", m.To, a.Owner)
			}
			part[a.Owner] = true
		}
	}
	for g, arcs := range copied {
		if err := disjoint(arcs); err != nil {
			return foci.Errorf(foci.Invalid, "moves of group %d: %w", g, err)
		}
	}
	for i := range l.Backends {
		if b := &l.Backends[i]; len(b.Points) == 0 && !part[b.ID] {
			return foci.Errorf(foci.Invalid, "backend %v: it has no point and no part in a move", b.ID)
		}
	}
	return l.checkOwners(r)
}

// checkOwners compares the moves with the points. What it compares does not overlap, so
// that the work is bounded by the number of points and arcs.
func (l *Layout) checkOwners(r *ring.Ring) error {
	for i := range l.Moves {
		m := &l.Moves[i]
		for _, a := range m.Arcs {
			owner := a.Owner
			if m.Switched != 0 {
				owner = m.To
			}
			if !r.Owns(ring.Member{Group: m.Group, Backend: owner}, a.onRing()) {
				return foci.Errorf(foci.Invalid, "move to backend %v: backend %v does not own all from %016x", m.To, owner, uint64(a.From))
			}
		}
	}
	return nil
}

// checkArcs wants 1 to MaxArcs arcs that do not overlap.
func checkArcs(arcs []Arc) error {
	if len(arcs) == 0 || len(arcs) > MaxArcs {
		return foci.Errorf(foci.Invalid, "%d arcs, want 1 to %d", len(arcs), MaxArcs)
	}
	return disjoint(arcs)
}

func disjoint(arcs []Arc) error {
	flat := ringArcs(arcs)
	for i := 1; i < len(flat); i++ {
		if flat[i].First <= flat[i-1].Last {
			return foci.Errorf(foci.Invalid, "two arcs overlap at %016x", flat[i].First)
		}
	}
	return nil
}
