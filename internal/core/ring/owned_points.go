package ring

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
)

// ownedPoint is a point on the ring and its owner. The owner is an index into the group's backends.
type ownedPoint struct {
	at    uint64
	owner int
}

// ownedPointsOf returns the points of a group in ascending order. It omits a point if the preceding point
// has the same owner.
func ownedPointsOf(group []Backend) ([]ownedPoint, error) {
	var ownedPoints []ownedPoint
	for i := range group {
		for _, p := range group[i].Points {
			ownedPoints = append(ownedPoints, ownedPoint{p, i})
		}
	}
	if len(ownedPoints) == 0 {
		return nil, foci.Errorf(foci.Invalid, "no backend of the group has a point on the ring")
	}
	return joined(ownedPoints), nil
}

// joined sorts the points and drops each point that has the same owner as the preceding point. If one
// backend owns the whole ring, the first point is kept.
func joined(ownedPoints []ownedPoint) []ownedPoint {
	slices.SortFunc(ownedPoints, func(a, b ownedPoint) int { return cmp.Compare(a.at, b.at) })
	last := ownedPoints[len(ownedPoints)-1].owner
	first := ownedPoints[0]
	ownedPoints = slices.DeleteFunc(ownedPoints, func(m ownedPoint) bool {
		same := m.owner == last
		last = m.owner
		return same
	})
	if len(ownedPoints) == 0 {
		return append(ownedPoints, first)
	}
	return ownedPoints
}

// setPoints assigns each backend of a group its own points, in ascending order.
func setPoints(group []Backend, ownedPoints []ownedPoint) {
	for i := range group {
		group[i].Points = nil
	}
	for _, m := range joined(ownedPoints) {
		group[m.owner].Points = append(group[m.owner].Points, m.at)
	}
}

// ownerAt returns the owner of the last point that is not above a prefix. A prefix below the first
// point wraps around to the last point.
func ownerAt(ownedPoints []ownedPoint, prefix uint64) int {
	i, exact := slices.BinarySearchFunc(ownedPoints, prefix, func(m ownedPoint, p uint64) int { return cmp.Compare(m.at, p) })
	if exact {
		return ownedPoints[i].owner
	}
	return ownedPoints[(i+len(ownedPoints)-1)%len(ownedPoints)].owner
}

// Transfer is a token range whose owner changes.
type Transfer struct {
	Range
	Old, New int // indexes of the old and the new owner among the group's backends
}

// Transfers returns the token ranges whose owner differs between an old and a new placement, in
// ascending order of Range.From. Both arguments must list the same backends of one group.
func Transfers(before, after []Backend) ([]Transfer, error) {
	old, err := ownedPointsOf(before)
	if err != nil {
		return nil, err
	}
	now, err := ownedPointsOf(after)
	if err != nil {
		return nil, err
	}
	var borders []uint64
	for _, m := range slices.Concat(old, now) {
		borders = append(borders, m.at)
	}
	slices.Sort(borders)
	borders = slices.Compact(borders)
	var out []Transfer
	for i, from := range borders {
		h := Transfer{Range{from, borders[(i+1)%len(borders)]}, ownerAt(old, from), ownerAt(now, from)}
		if n := len(out); n > 0 && out[n-1].To == from && out[n-1].Old == h.Old && out[n-1].New == h.New {
			out[n-1].To = h.To
		} else {
			out = append(out, h)
		}
	}
	return slices.DeleteFunc(out, func(h Transfer) bool { return h.Old == h.New }), nil
}

// Owned returns the token ranges of backend i of a group, in ascending order of From.
func Owned(group []Backend, i int) ([]Range, error) {
	ownedPoints, err := ownedPointsOf(group)
	if err != nil {
		return nil, err
	}
	var out []Range
	for j, m := range ownedPoints {
		if m.owner == i {
			out = append(out, Range{m.at, ownedPoints[(j+1)%len(ownedPoints)].at})
		}
	}
	return out, nil
}

// Take makes one backend of a group the owner of disjoint ranges. All other prefixes keep
// their owners.
func Take(group []Backend, to int, ranges []Range) error {
	transfers := make([]Transfer, len(ranges))
	for i, r := range ranges {
		transfers[i] = Transfer{Range: r, New: to}
	}
	return Apply(group, transfers)
}

// Apply gives the range of each transfer to its new owner. If ranges overlap, the later transfer wins. A call sorts all
// points of the group, so one call for many backends is much faster than a call of [Take] for each backend.
func Apply(group []Backend, transfers []Transfer) error {
	ownedPoints, err := ownedPointsOf(group)
	if err != nil {
		return err
	}
	cut := slices.Clone(ownedPoints)
	for _, t := range transfers {
		cut = append(cut, ownedPoint{t.From, ownerAt(ownedPoints, t.From)}, ownedPoint{t.To, ownerAt(ownedPoints, t.To)})
	}
	slices.SortFunc(cut, func(a, b ownedPoint) int { return cmp.Compare(a.at, b.at) })
	cut = slices.Compact(cut)
	isInside := make([]bool, len(cut))
	for _, t := range transfers {
		i, _ := slices.BinarySearchFunc(cut, t.From, func(m ownedPoint, p uint64) int { return cmp.Compare(m.at, p) })
		cut[i].owner, isInside[i] = t.New, false
		for i = (i + 1) % len(cut); cut[i].at != t.To; i = (i + 1) % len(cut) {
			cut[i].owner, isInside[i] = t.New, true
		}
	}
	// A backend that owns the whole ring keeps one point, and that point must not lie inside a range.
	next := ownedPoints[:0]
	for i, m := range cut {
		if !isInside[i] || m.owner != cut[(i+len(cut)-1)%len(cut)].owner {
			next = append(next, m)
		}
	}
	setPoints(group, next)
	return nil
}
