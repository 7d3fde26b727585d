package ring

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
)

// mark is a point on the ring and its owner. The owner is an index into the group's backends.
type mark struct {
	at    uint64
	owner int
}

// marksOf returns the points of a group in ascending order. It omits a point if the preceding point
// has the same owner.
func marksOf(group []Backend) ([]mark, error) {
	var marks []mark
	for i := range group {
		for _, p := range group[i].Points {
			marks = append(marks, mark{p, i})
		}
	}
	if len(marks) == 0 {
		return nil, foci.Errorf(foci.Invalid, "no backend of the group has a point on the ring")
	}
	return joined(marks), nil
}

// joined sorts marks and drops each mark that has the same owner as the preceding mark. If one
// backend owns the whole ring, the first mark is kept.
func joined(marks []mark) []mark {
	slices.SortFunc(marks, func(a, b mark) int { return cmp.Compare(a.at, b.at) })
	last := marks[len(marks)-1].owner
	first := marks[0]
	marks = slices.DeleteFunc(marks, func(m mark) bool {
		same := m.owner == last
		last = m.owner
		return same
	})
	if len(marks) == 0 {
		return append(marks, first)
	}
	return marks
}

// setPoints assigns each backend of a group its points from marks, in ascending order.
func setPoints(group []Backend, marks []mark) {
	for i := range group {
		group[i].Points = nil
	}
	for _, m := range joined(marks) {
		group[m.owner].Points = append(group[m.owner].Points, m.at)
	}
}

// ownerAt returns the owner of the last mark that is not above a prefix. A prefix below the first
// mark wraps around to the last mark.
func ownerAt(marks []mark, prefix uint64) int {
	i, exact := slices.BinarySearchFunc(marks, prefix, func(m mark, p uint64) int { return cmp.Compare(m.at, p) })
	if exact {
		return marks[i].owner
	}
	return marks[(i+len(marks)-1)%len(marks)].owner
}

// Transfer is a token range whose owner changes.
type Transfer struct {
	Range
	Old, New int // indexes of the old and the new owner among the group's backends
}

// Transfers returns the token ranges whose owner differs between an old and a new placement, in
// ascending order of Range.From. Both arguments must list the same backends of one group.
func Transfers(before, after []Backend) ([]Transfer, error) {
	old, err := marksOf(before)
	if err != nil {
		return nil, err
	}
	now, err := marksOf(after)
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
	marks, err := marksOf(group)
	if err != nil {
		return nil, err
	}
	var out []Range
	for j, m := range marks {
		if m.owner == i {
			out = append(out, Range{m.at, marks[(j+1)%len(marks)].at})
		}
	}
	return out, nil
}

// Take makes one backend of a group the owner of disjoint ranges. All other prefixes keep
// their owners.
func Take(group []Backend, to int, ranges []Range) error {
	marks, err := marksOf(group)
	if err != nil {
		return err
	}
	taken := slices.Clone(ranges)
	slices.SortFunc(taken, func(a, b Range) int { return cmp.Compare(a.From, b.From) })
	within := func(prefix uint64) bool {
		// Only the last range that begins at or before the prefix can hold it.
		i, exact := slices.BinarySearchFunc(taken, prefix, func(r Range, p uint64) int { return cmp.Compare(r.From, p) })
		return exact || len(taken) > 0 && taken[(i+len(taken)-1)%len(taken)].Contains(prefix)
	}
	var next []mark
	for _, m := range marks {
		if !within(m.at) {
			next = append(next, m)
		}
	}
	for _, r := range taken {
		next = append(next, mark{r.From, to})
		if _, kept := slices.BinarySearchFunc(marks, r.To, func(m mark, p uint64) int { return cmp.Compare(m.at, p) }); !kept && !within(r.To) {
			next = append(next, mark{r.To, ownerAt(marks, r.To)})
		}
	}
	setPoints(group, next)
	return nil
}
