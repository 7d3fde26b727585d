package ring

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
)

// Piece is a fragment of the ring whose IDs all have the same owners.
type Piece struct {
	Arcs   []Arc    // ascending
	Owners []Member // by group
}

// Held is a token range in one group's ring, with its previous owner. By is zero if no backend
// has the range's content any more.
type Held struct {
	Range
	By foci.BackendID
}

// Pieces splits ranges wherever the owner changes in any group. In group g the owner is
// Held.By, and in other groups it is the current owner. The fragments are sorted by their first
// token range.
func (r *Ring) Pieces(g foci.Group, ranges []Held) []Piece {
	type part struct {
		Arc
		by foci.BackendID
	}
	var parts []part
	for _, h := range ranges {
		for _, a := range h.Arcs() {
			parts = append(parts, part{a, h.By})
		}
	}
	slices.SortFunc(parts, func(a, b part) int { return cmp.Compare(a.First, b.First) })
	var out []Piece
	known := make(map[string]int) // pieces by their owners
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
				out = append(out, Piece{Owners: slices.Clone(owners)})
			}
			out[i].add(Arc{First: first, Last: last})
			if last == p.Last {
				break
			}
			first = last + 1
		}
	}
	return out
}

func (p *Piece) add(a Arc) {
	if n := len(p.Arcs); n > 0 && p.Arcs[n-1].Last+1 == a.First {
		p.Arcs[n-1].Last = a.Last
		return
	}
	p.Arcs = append(p.Arcs, a)
}
