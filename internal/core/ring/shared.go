package ring

import (
	"cmp"
	"math"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// TokenRange holds the ID prefixes from First to Last inclusive. It does not wrap around.
type TokenRange = wire.TokenRange

// Member is a backend and its group.
type Member struct {
	Group   foci.Group
	Backend foci.BackendID
}

// Shared returns the IDs that both backends own, each in its own group, as a minimal ascending list
// of token ranges. The two backends can compare these ranges.
func (r *Ring) Shared(one, other Member) []TokenRange {
	theirs := r.circle(other.Group)
	if theirs == nil {
		return nil
	}
	var all []TokenRange
	for _, a := range r.Owned(one) {
		all = theirs.appendOwned(all, other.Backend, a)
	}
	return Join(all)
}

// Alike returns the token range that starts at the given prefix and in which all IDs have the same
// owners in every group. The range does not wrap.
func (r *Ring) Alike(first uint64) TokenRange {
	a := TokenRange{First: first, Last: math.MaxUint64}
	for i := range r.circles {
		c := &r.circles[i]
		at := c.at(first)
		owner, last := c.owner[at], c.end(at, first)
		for last < a.Last {
			next := c.at(last + 1)
			if c.owner[next] != owner {
				break
			}
			last = c.end(next, last+1)
		}
		a.Last = min(a.Last, last)
	}
	return a
}

// Owns reports whether a backend owns an entire range in the backend's group.
func (r *Ring) Owns(m Member, span Range) bool {
	c := r.circle(m.Group)
	if c == nil {
		return false
	}
	for _, a := range span.TokenRanges() {
		for first := a.First; ; {
			i := c.at(first)
			if c.owners[c.owner[i]].Backend != m.Backend {
				return false
			}
			last := c.end(i, first)
			if last >= a.Last {
				break
			}
			first = last + 1
		}
	}
	return true
}

// Outside returns the token ranges that tokenRanges does not cover, in ascending order.
func Outside(tokenRanges []TokenRange) (left []TokenRange) {
	tokenRanges = slices.SortedFunc(slices.Values(tokenRanges), func(a, b TokenRange) int { return cmp.Compare(a.First, b.First) })
	next := uint64(0) // the first prefix that no range has covered so far
	for _, a := range tokenRanges {
		if a.First > next {
			left = append(left, TokenRange{First: next, Last: a.First - 1})
		}
		if a.Last == math.MaxUint64 {
			return left
		}
		next = max(next, a.Last+1)
	}
	return append(left, TokenRange{First: next, Last: math.MaxUint64})
}

// Owned returns the token ranges that a backend owns in its group.
func (r *Ring) Owned(m Member) (all []TokenRange) {
	c := r.circle(m.Group)
	if c == nil {
		return nil
	}
	for _, i := range c.held[m.Backend] {
		first := c.points[i]
		if int(i)+1 < len(c.points) {
			all = append(all, TokenRange{First: first, Last: c.points[i+1] - 1})
			continue
		}
		all = append(all, TokenRange{First: first, Last: math.MaxUint64})
		if c.points[0] > 0 { // the last range wraps around
			all = append(all, TokenRange{First: 0, Last: c.points[0] - 1})
		}
	}
	return all
}

// appendOwned appends the parts of a token range that a backend owns.
func (c *circle) appendOwned(all []TokenRange, b foci.BackendID, within TokenRange) []TokenRange {
	for first := within.First; ; {
		i := c.at(first)
		last := min(c.end(i, first), within.Last)
		if c.owners[c.owner[i]].Backend == b {
			all = append(all, TokenRange{First: first, Last: last})
		}
		if last == within.Last {
			return all
		}
		first = last + 1
	}
}

// end returns the last prefix of the token range that starts at point i and contains the given
// prefix. The range that wraps around is cut at the top of the ring.
func (c *circle) end(i int, first uint64) uint64 {
	switch {
	case first < c.points[0]: // the prefix is in the range that wraps around
		return c.points[0] - 1
	case i+1 < len(c.points):
		return c.points[i+1] - 1
	}
	return math.MaxUint64
}

// Join sorts disjoint ranges in place, and merges adjacent ranges.
func Join(ranges []TokenRange) []TokenRange {
	slices.SortFunc(ranges, func(a, b TokenRange) int { return cmp.Compare(a.First, b.First) })
	joined := ranges[:0]
	for _, a := range ranges {
		if n := len(joined); n > 0 && joined[n-1].Last+1 == a.First {
			joined[n-1].Last = a.Last
		} else {
			joined = append(joined, a)
		}
	}
	return joined
}
