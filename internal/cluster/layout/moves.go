package layout

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
)

// Move describes the token ranges of a group that a backend is taking over. A
// backend has at most one move at a time.
//
// In the copy phase, the old owners still own the ranges. After the move is
// switched, the backend owns the ranges but stays out of quorum until it has copied the data of
// enough old owners (see package rangetransfer). The move is then removed from the layout.
type Move struct {
	Group foci.Group     `json:"group"`
	To    foci.BackendID `json:"to"`
	// Birth is the disk generation of a directory that replaces a lost directory of
	// the same backend. It is zero in all other moves.
	Birth    foci.Birth `json:"birth,omitzero"`
	Began    foci.Epoch `json:"began"`
	Switched foci.Epoch `json:"switched,omitempty"` // epoch of the switch; 0 in the copy phase
	// Accepted reports that an administrator has accepted the loss of data held
	// only by lost old owners, so the move may finish with too few of them.
	Accepted bool `json:"accepted,omitempty"`
	// AwaitAll limits the accepted loss to owners that have left the layout. It needs feature level 3.
	AwaitAll    bool         `json:"await_all,omitempty"`
	TokenRanges []TokenRange `json:"arcs"`
}

// TokenRange is the ring interval [From, End) and its owner before the move. The range
// may wrap around. If From equals End, it is the whole ring.
type TokenRange struct {
	From  Point          `json:"from"`
	End   Point          `json:"end"`
	Owner foci.BackendID `json:"owner,omitzero"` // equals Move.To if the old copy is lost; zero in a Switch
}

func (a TokenRange) onRing() ring.Range { return ring.Range{From: uint64(a.From), To: uint64(a.End)} }

// ringRanges converts token ranges to a sorted list of ranges that do not wrap.
func ringRanges(tokenRanges []TokenRange) []ring.TokenRange {
	var out []ring.TokenRange
	for _, a := range tokenRanges {
		out = append(out, a.onRing().TokenRanges()...)
	}
	slices.SortFunc(out, func(a, b ring.TokenRange) int { return cmp.Compare(a.First, b.First) })
	return out
}

// overlap reports whether two lists of disjoint, ascending token ranges intersect.
func overlap(a, b []ring.TokenRange) bool {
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

// Switch records that some token ranges changed their owner at an epoch. A request for an
// object in these ranges is stale if it carries an older epoch, whichever group it is sent to.
type Switch struct {
	Epoch       foci.Epoch   `json:"epoch"`
	TokenRanges []TokenRange `json:"arcs"`
}

// KeeperIDs returns the nodes that agree on the next layout. If the layout
// names no keepers, they are the first three nodes, or only the first node if
// there are fewer than three. Nodes with backends come first.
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

// candidates returns between 1 and n nodes that can be keepers.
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
