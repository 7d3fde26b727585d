package ring

import (
	"cmp"
	"math"
	"slices"
)

// negligible is a range length that is too small to be worth moving: it holds one object in 10¹².
// It exceeds the rounding error in sums of floating-point shares.
const negligible = 1 << 24

// span is a token range during rebalancing.
type span struct {
	from, length uint64
	owner        int
}

// rebalance evens out the load while moving as little of the ring as possible. A backend gives up either entire ranges
// or parts at the ends of ranges. The skip argument, which lies in [0, 1), shifts the cuts away from the ends.
//
// If there are many ranges, rebalance first moves the borders between neighbours. That adds no points, so the number of
// points does not grow with each change. If there are few ranges, rebalance prefers to cut them. More ranges are
// useful, because a refill of a lost directory then reads from more backends of the other groups.
func rebalance(group []Backend, maxDonors int, skip float64) error {
	ownedPoints, err := ownedPointsOf(group)
	if err != nil {
		return err
	}
	spans := make([]span, len(ownedPoints))
	owned := make([]float64, len(group))
	for i, m := range ownedPoints {
		length := ownedPoints[(i+1)%len(ownedPoints)].at - m.at
		if length == 0 {
			length = math.MaxUint64 // a single point owns the whole ring
		}
		spans[i] = span{m.at, length, m.owner}
		owned[m.owner] += float64(length)
	}
	deltas := shareDeltas(group, owned, maxDonors)
	if len(spans) > len(group)*maxDonors/4 {
		spans = moveBorders(spans, deltas)
	}
	spans = reassign(spans, deltas, skip)
	ownedPoints = ownedPoints[:0]
	for _, s := range spans {
		// A leaving backend (weight 0) gets no point. Its remainder is negligible, and goes to its neighbour.
		if group[s.owner].Weight > 0 {
			ownedPoints = append(ownedPoints, ownedPoint{s.from, s.owner})
		}
	}
	setPoints(group, ownedPoints)
	return nil
}

// moveBorders shifts the border between two neighbours if one must shrink and the other must grow.
// The deltas argument holds how many prefixes each backend must still gain or lose, and is updated by
// the amounts moved.
func moveBorders(spans []span, deltas []float64) []span {
	for range 8 { // repeat, because each round can make other spans adjacent
		before := len(spans)
		for i := range spans {
			a, b := &spans[i], &spans[(i+1)%len(spans)]
			if n := movable(deltas, a, b.owner); n > 0 {
				a.length, b.length, b.from = a.length-n, sum(b.length, n), b.from-n
			} else if n := movable(deltas, b, a.owner); n > 0 {
				a.length, b.length, b.from = sum(a.length, n), b.length-n, b.from+n
			}
		}
		spans = slices.DeleteFunc(spans, func(s span) bool { return s.length == 0 })
		if len(spans) == before {
			break
		}
	}
	return spans
}

// sum adds two lengths. The result saturates, because the whole ring's length overflows a uint64.
func sum(a, b uint64) uint64 {
	if a+b < a {
		return math.MaxUint64
	}
	return a + b
}

// movable returns how much of span s a backend should take. The taker argument is the index of that
// backend. movable updates the deltas argument as [moveBorders] describes.
func movable(deltas []float64, s *span, taker int) uint64 {
	maxLength := min(-deltas[s.owner], deltas[taker])
	if maxLength <= negligible || s.length == 0 {
		return 0
	}
	n := s.length
	if float64(n)-maxLength > negligible {
		n = uint64(maxLength)
	}
	deltas[s.owner] += float64(n)
	deltas[taker] -= float64(n)
	return n
}

// reassign gives ranges to the backends that still need more. The backend with the largest deficit takes from the
// backend with the largest surplus, so that few ranges are cut.
func reassign(spans []span, deltas []float64, skip float64) []span {
	held := make([][]int, len(deltas)) // span indexes for each owner
	for i, s := range spans {
		held[s.owner] = append(held[s.owner], i)
	}
	longest := func(a, b int) int { return cmp.Compare(spans[a].length, spans[b].length) }
	for {
		to, from := 0, 0
		for i := range deltas {
			if deltas[i] > deltas[to] {
				to = i
			}
			if deltas[i] < deltas[from] {
				from = i
			}
		}
		if len(held[from]) == 0 {
			return spans
		}
		i := slices.MaxFunc(held[from], longest)
		n := movable(deltas, &spans[i], to)
		switch {
		case n == 0:
			return spans
		case n == spans[i].length:
			spans[i].owner = to
			held[from] = slices.DeleteFunc(held[from], func(j int) bool { return j == i })
		default:
			rest := spans[i].length - n
			end := uint64(skip * float64(rest))
			spans[i].length = rest - end
			cut := spans[i].from + spans[i].length
			spans = append(spans, span{cut, n, to})
			if end > 0 {
				held[from] = append(held[from], len(spans))
				spans = append(spans, span{cut + n, end, from})
			}
		}
	}
}
