package layout

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
)

// Move is a part of a group's ring that a backend takes over. A backend has one move at
// a time. First it copies; the old owners still own the arcs. Then the move is switched:
// the backend owns them, but does not vote before it has what enough of the old owners
// have (package handover). When it has, the move is gone from the layout.
type Move struct {
	Group foci.Group     `json:"group"`
	To    foci.BackendID `json:"to"`
	// Birth is that of the directory that takes over a lost one of the same backend;
	// zero in all other moves.
	Birth    foci.Birth `json:"birth,omitzero"`
	Began    foci.Epoch `json:"began"`
	Switched foci.Epoch `json:"switched,omitempty"` // 0: it copies
	// Accepted: an administrator gives up what only old owners have that are lost. Too few of
	// them may be left.
	Accepted bool  `json:"accepted,omitempty"`
	Arcs     []Arc `json:"arcs"`
}

// Arc is the prefixes from From up to, not including, End, and who owned them before
// the move. It may wrap; if From equals End it is the whole ring.
type Arc struct {
	From  Point          `json:"from"`
	End   Point          `json:"end"`
	Owner foci.BackendID `json:"owner,omitzero"` // To itself: its content is lost; none in a Switch
}

func (a Arc) onRing() ring.Range { return ring.Range{From: uint64(a.From), To: uint64(a.End)} }

// ringArcs returns ranges as arcs that do not wrap, in ascending order.
func ringArcs(arcs []Arc) []ring.Arc {
	var out []ring.Arc
	for _, a := range arcs {
		out = append(out, a.onRing().Arcs()...)
	}
	slices.SortFunc(out, func(a, b ring.Arc) int { return cmp.Compare(a.First, b.First) })
	return out
}

// overlap reports whether two lists of disjoint, ascending arcs have a prefix in common.
func overlap(a, b []ring.Arc) bool {
	for len(a) > 0 && len(b) > 0 {
		if _, ok := a[0].Within(b[0]); ok {
			return true
		}
		if a[0].Last < b[0].Last {
			a = a[1:]
		} else {
			b = b[1:]
		}
	}
	return false
}

// Switch is a past change of owners. A request of an older epoch is stale in these arcs
// alone, in all groups.
type Switch struct {
	Epoch foci.Epoch `json:"epoch"`
	Arcs  []Arc      `json:"arcs"`
}

// KeeperIDs are the nodes that decide on the next layout: those that the layout names,
// else the first three, or the first one if there are fewer. Nodes that store come first.
func (l *Layout) KeeperIDs() []foci.NodeID {
	if len(l.Keepers) > 0 {
		return l.Keepers
	}
	all := l.candidates(3)
	if len(all) < 3 {
		return all[:1]
	}
	return all
}

// candidates are at most n nodes that can be keepers, at least one.
func (l *Layout) candidates(n int) (all []foci.NodeID) {
	leaving := make(map[foci.NodeID]bool)
	for i := range l.Nodes {
		leaving[l.Nodes[i].ID] = l.Nodes[i].Leaving
	}
	add := func(id foci.NodeID) {
		if len(all) < n && !leaving[id] && !slices.Contains(all, id) {
			all = append(all, id)
		}
	}
	for i := range l.Backends {
		add(l.Backends[i].Node)
	}
	for i := range l.Nodes {
		add(l.Nodes[i].ID)
	}
	if len(all) == 0 {
		return []foci.NodeID{l.Nodes[0].ID}
	}
	return all
}
