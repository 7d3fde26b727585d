package ring

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
)

// Fragment is a set of token ranges whose IDs all have the same owners.
type Fragment struct {
	TokenRanges []TokenRange // in ascending order
	Owners      []Member     // ordered by group
}

// Held is a token range in one group's ring, with its previous owner. By is zero if no backend
// has the range's content any more.
type Held struct {
	Range
	By foci.BackendID
}

// Fragments splits ranges wherever the owner changes in any group. In group g the owner is
// Held.By, and in other groups it is the current owner. The fragments are sorted by their first
// token range.
func (r *Ring) Fragments(g foci.Group, ranges []Held) []Fragment {
	type part struct {
		TokenRange
		by foci.BackendID
	}
	var parts []part
	for _, h := range ranges {
		for _, a := range h.TokenRanges() {
			parts = append(parts, part{a, h.By})
		}
	}
	slices.SortFunc(parts, func(a, b part) int { return cmp.Compare(a.First, b.First) })
	var out []Fragment
	known := make(map[string]int) // fragment indexes, keyed by their owners
	var key []byte
	owners := make([]Member, 0, len(r.circles))
	for _, p := range parts {
		for first := p.First; ; {
			last := p.Last
			key, owners = key[:0], owners[:0]
			for i := range r.circles {
				c := &r.circles[i]
				by := p.by
				if c.group != g {
					at := c.at(first)
					by, last = c.owners[c.owner[at]].Backend, min(last, c.end(at, first))
				}
				key = append(key, by[:]...)
				if !by.IsZero() {
					owners = append(owners, Member{c.group, by})
				}
			}
			i, ok := known[string(key)]
			if !ok {
				i = len(out)
				known[string(key)] = i
				out = append(out, Fragment{Owners: slices.Clone(owners)})
			}
			out[i].add(TokenRange{First: first, Last: last})
			if last == p.Last {
				break
			}
			first = last + 1
		}
	}
	return out
}

func (p *Fragment) add(a TokenRange) {
	if n := len(p.TokenRanges); n > 0 && p.TokenRanges[n-1].Last+1 == a.First {
		p.TokenRanges[n-1].Last = a.Last
		return
	}
	p.TokenRanges = append(p.TokenRanges, a)
}
