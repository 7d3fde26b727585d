package layout

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
)

// Moves is the part of a layout that lists the running range transfers.
type Moves []Move

func (ms Moves) clone() Moves {
	c := slices.Clone(ms)
	for i := range c {
		c[i].TokenRanges = slices.Clone(c[i].TokenRanges)
		if p := c[i].Predecessor; p != nil {
			c[i].Predecessor = &Predecessor{Birth: p.Birth, TokenRanges: slices.Clone(p.TokenRanges)}
		}
	}
	return c
}

// hasMoveTo reports whether a backend is the new owner in a move.
func (ms Moves) hasMoveTo(id foci.BackendID) bool {
	return slices.ContainsFunc(ms, func(m Move) bool { return m.To == id })
}

// PredecessorOf returns [Predecessor.Birth] of a backend's refill, and reports whether there is a predecessor.
func (ms Moves) PredecessorOf(id foci.BackendID) (foci.Birth, bool) {
	for i := range ms {
		if m := &ms[i]; m.To == id && m.Predecessor != nil {
			return m.Predecessor.Birth, true
		}
	}
	return foci.Birth{}, false
}

// addMoves adds a move for each backend that gains a token range.
func (ms *Moves) addMoves(began foci.Epoch, g foci.Group, before, after []ring.Backend) error {
	changes, err := ring.Transfers(before, after)
	if err != nil {
		return err
	}
	tokenRanges := make([][]TokenRange, len(after))
	for _, h := range changes {
		tokenRanges[h.New] = append(tokenRanges[h.New], TokenRange{From: Point(h.From), End: Point(h.To), Owner: before[h.Old].ID})
	}
	for i := range after {
		if len(tokenRanges[i]) > 0 {
			*ms = append(*ms, Move{Group: g, To: after[i].ID, Began: began, TokenRanges: tokenRanges[i]})
		}
	}
	return nil
}

// cancelCopies cancels the moves of a group that are still in their copy phase.
func (ms *Moves) cancelCopies(g foci.Group) {
	*ms = slices.DeleteFunc(*ms, func(m Move) bool { return m.Group == g && m.Switched == 0 })
}

// dropCopies removes the ranges for which drop returns true from the copying moves. A move without ranges ends.
func (ms *Moves) dropCopies(drop func(*Move, TokenRange) bool) {
	for i := range *ms {
		if m := &(*ms)[i]; m.Switched == 0 {
			m.TokenRanges = slices.DeleteFunc(m.TokenRanges, func(a TokenRange) bool { return drop(m, a) })
		}
	}
	*ms = slices.DeleteFunc(*ms, func(m Move) bool { return len(m.TokenRanges) == 0 })
}

// IsSwitchedSource reports whether a backend is an old owner in the switched move of another backend.
func (ms Moves) IsSwitchedSource(id foci.BackendID) bool {
	return slices.ContainsFunc(ms, func(m Move) bool {
		return m.Switched != 0 && m.To != id && slices.ContainsFunc(m.TokenRanges, func(a TokenRange) bool { return a.Owner == id })
	})
}

// markCopiesLost marks a backend as unavailable as a source in the switched moves
// of other backends. It reports whether any range was affected.
func (ms Moves) markCopiesLost(id foci.BackendID) (lost bool) {
	for i := range ms {
		m := &ms[i]
		for j := range m.TokenRanges {
			if m.Switched != 0 && m.To != id && m.TokenRanges[j].Owner == id {
				m.TokenRanges[j].Owner, lost = m.To, true
			}
		}
	}
	return lost
}

// Transfer is the part of a move that comes from one old owner.
type Transfer struct {
	From     foci.BackendID `json:"from"` // equals To if the data comes from the other groups
	To       foci.BackendID `json:"to"`
	Group    foci.Group     `json:"group"`
	Fraction float64        `json:"fraction"` // fraction of the ring, in (0, 1]
}

// Transfers lists all transfers in the order of the moves.
func (ms Moves) Transfers() []Transfer {
	var out []Transfer
	for i := range ms {
		m := &ms[i]
		first := len(out)
		for _, a := range m.TokenRanges {
			j := first + slices.IndexFunc(out[first:], func(t Transfer) bool { return t.From == a.Owner })
			if j < first {
				j = len(out)
				out = append(out, Transfer{From: a.Owner, To: m.To, Group: m.Group})
			}
			out[j].Fraction += a.onRing().Fraction()
		}
	}
	return out
}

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
	// AwaitAll limits the accepted loss to owners that have left the layout.
	AwaitAll bool `json:"await_all,omitempty"`
	// Healing marks a move that healing has started. Healing may hold or cancel such a move.
	Healing bool `json:"healing,omitempty"`
	// Held means that healing does not allow the switch for now. The copying continues.
	Held        bool         `json:"held,omitempty"`
	TokenRanges []TokenRange `json:"arcs"`
	// Predecessor is nil unless the move refills a backend whose former directory may return; see [MoveEditor.Reinstate].
	Predecessor *Predecessor `json:"predecessor,omitempty"`
}

// Predecessor describes the directory that served a backend before a refill.
type Predecessor struct {
	Birth foci.Birth `json:"birth,omitzero"` // Birth is zero if the layout has never named the directory.
	// TokenRanges lists those ranges of the move in which the directory was complete.
	TokenRanges []TokenRange `json:"arcs"`
}

func (m *Move) isHealingCopy() bool { return m.Healing && m.Switched == 0 }

// Refills reports whether the move covers the given ID prefix with a range whose old copy is lost.
func (m *Move) Refills(prefix uint64) bool {
	return slices.ContainsFunc(m.TokenRanges, func(a TokenRange) bool { return a.Owner == m.To && a.onRing().Contains(prefix) })
}

// Fraction returns the fraction of the ring that the move covers, in (0, 1].
func (m *Move) Fraction() (sum float64) {
	for _, a := range m.TokenRanges {
		sum += a.onRing().Fraction()
	}
	return sum
}

// MaxTokenRanges is the maximum number of token ranges in one move or switch.
const MaxTokenRanges = 1 << 16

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
func overlap(a, b []ring.TokenRange) bool { return len(intersect(a, b)) > 0 }

// subtractRanges subtracts the second list of ranges from the first. Each element of the second list must
// lie within one element of the first.
func subtractRanges(ranges []ring.Range, tokenRanges []TokenRange) []ring.Range {
	var out []ring.Range
	for _, r := range ranges {
		var in []ring.Range
		for _, a := range tokenRanges {
			if r.Contains(uint64(a.From)) {
				in = append(in, a.onRing())
			}
		}
		if len(in) == 0 {
			out = append(out, r)
			continue
		}
		if r.From == r.To { // the range is the whole ring, so it can start at any of the token ranges
			r = ring.Range{From: in[0].From, To: in[0].From}
		}
		slices.SortFunc(in, func(a, b ring.Range) int { return cmp.Compare(a.From-r.From, b.From-r.From) })
		at := r.From
		for _, a := range in {
			if a.From != at {
				out = append(out, ring.Range{From: at, To: a.From})
			}
			at = a.To
		}
		if at != r.To {
			out = append(out, ring.Range{From: at, To: r.To})
		}
	}
	return out
}
