package ring

import (
	"iter"
	"math"
)

// Range is a token range: the ID prefixes from From up to, but not including, To. It may wrap
// around. If From equals To, it is the whole ring.
type Range struct{ From, To uint64 }

// Contains reports whether a prefix lies in the range.
func (r Range) Contains(prefix uint64) bool {
	return r.From == r.To || prefix-r.From < r.To-r.From
}

// Fraction returns the fraction of the ring that the range covers, in (0, 1].
func (r Range) Fraction() float64 { return rangeLength(r.From, r.To) / ringSize }

// TokenRanges returns one token range, or two in ascending order if the range wraps around.
func (r Range) TokenRanges() []TokenRange {
	switch {
	case r.To == 0:
		return []TokenRange{{First: r.From, Last: math.MaxUint64}}
	case r.From < r.To:
		return []TokenRange{{First: r.From, Last: r.To - 1}}
	}
	return []TokenRange{{First: 0, Last: r.To - 1}, {First: r.From, Last: math.MaxUint64}}
}

// Ranges yields the ranges between neighbouring points of the union of all groups' rings, in
// ascending order. All IDs in a range have the same owners, so replicas move and compare whole
// ranges. Ranges cover the ring without overlap; the last one wraps.
func (r *Ring) Ranges() iter.Seq[Range] {
	return func(yield func(Range) bool) {
		var first, last uint64
		n := 0
		for p := range r.points() {
			if n == 0 {
				first = p
			} else if !yield(Range{last, p}) {
				return
			}
			last = p
			n++
		}
		if n > 0 {
			yield(Range{last, first})
		}
	}
}

// points yields the groups' points in ascending order, without duplicates. It uses one cursor per
// group, because a merged copy could have millions of points.
func (r *Ring) points() iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		at := make([]int, len(r.circles))
		for {
			least, any := uint64(0), false
			for i := range r.circles {
				if ps := r.circles[i].points; at[i] < len(ps) && (!any || ps[at[i]] < least) {
					least, any = ps[at[i]], true
				}
			}
			if !any || !yield(least) {
				return
			}
			for i := range r.circles {
				if ps := r.circles[i].points; at[i] < len(ps) && ps[at[i]] == least {
					at[i]++
				}
			}
		}
	}
}
