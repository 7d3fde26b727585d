package promise

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// doubtOf is the doubt about an object; zero: there is none.
func doubtOf(all []wire.Doubt, id foci.ID) foci.Version {
	p := id.Prefix()
	i, _ := slices.BinarySearchFunc(all, p, func(d wire.Doubt, p uint64) int { return cmp.Compare(d.Last, p) })
	if i == len(all) || p < all[i].First {
		return foci.Version{}
	}
	return all[i].Until
}

// join brings doubts into order, in place. Those that overlap become one, with the later
// version. So do neighbours where there are more than most: that has some content confirmed for
// nothing, and bounds memory.
func join(all []wire.Doubt, most int) []wire.Doubt {
	slices.SortFunc(all, func(a, b wire.Doubt) int { return cmp.Compare(a.First, b.First) })
	all = joinWithin(all, 0)
	if len(all) <= most {
		return all
	}
	gaps := make([]uint64, 0, len(all)-1)
	for i := range all[1:] {
		gaps = append(gaps, all[i+1].First-all[i].Last)
	}
	slices.Sort(gaps)
	return joinWithin(all, gaps[len(all)-most-1])
}

// joinWithin joins doubts that are at most so far from one another.
func joinWithin(all []wire.Doubt, gap uint64) []wire.Doubt {
	joined := all[:0]
	for _, d := range all {
		if n := len(joined); n > 0 && d.First <= joined[n-1].Last+min(gap, math.MaxUint64-joined[n-1].Last) {
			last := &joined[n-1]
			last.Last, last.Until = max(last.Last, d.Last), later(last.Until, d.Until)
			continue
		}
		joined = append(joined, d)
	}
	return joined
}

// Heir collects, while a backend takes over a part of the ring, the objects of which it has
// something that an old owner lacks. If that owner has promised a newer ballot, a compare-and-set
// may have gone on as if the record could never count. Now that the backend has it, too, one
// replica more has it than that compare-and-set was told of.
//
// What an old owner takes after it has given everything does not concern the backend.
type Heir struct {
	// Promised is what old owners had promised when they had given all that they had of some arcs.
	// An heir that goes on after a restart needs it.
	Promised []wire.Doubt
	found    []wire.Doubt
}

// Given notes that all is here that an old owner has in some arcs, which has promised something.
func (h *Heir) Given(arcs []wire.Arc, promised foci.Version) {
	if promised.IsZero() {
		return
	}
	for _, a := range arcs {
		h.Promised = append(h.Promised, wire.Doubt{Arc: a, Until: promised})
	}
	h.Promised = join(h.Promised, wire.MaxDoubts)
}

// Brought notes that a record has come which was not here: who gave all before lacked it.
func (h *Heir) Brought(id foci.ID, e *record.Entry) {
	if until := doubtOf(h.Promised, id); !until.Less(e.Version) && e.Op != record.OpChunk {
		h.doubt(id, until)
	}
}

// Lacks notes that an old owner lacks something of the content that is here.
func (h *Heir) Lacks(id foci.ID, here *record.Vote, promised foci.Version) {
	if !promised.Less(here.Base) && here.BaseOp != record.OpChunk {
		h.doubt(id, promised)
	}
}

func (h *Heir) doubt(id foci.ID, until foci.Version) {
	if len(h.found) == 2*wire.MaxDoubts {
		h.found = join(h.found, wire.MaxDoubts)
	}
	h.found = append(h.found, doubtAbout(id, until))
}

func doubtAbout(id foci.ID, until foci.Version) wire.Doubt {
	return wire.Doubt{Arc: wire.Arc{First: id.Prefix(), Last: id.Prefix()}, Until: until}
}

// reached removes promises that were ahead of the clock and are not newer than what is promised for
// all objects. The doubts about what was taken over stay.
func reached(ahead map[foci.ID]Ahead, low foci.Version, doubts []wire.Doubt) []wire.Doubt {
	doubts = slices.Clone(doubts)
	maps.DeleteFunc(ahead, func(id foci.ID, a Ahead) bool {
		gone := !low.Less(a.Ballot)
		if gone && !a.Taken.IsZero() {
			doubts = append(doubts, doubtAbout(id, a.Taken))
		}
		return gone
	})
	return join(doubts, wire.MaxDoubts)
}

// contains reports whether an id is in some arcs, which ascend.
func contains(arcs []wire.Arc, id foci.ID) bool {
	i, found := slices.BinarySearchFunc(arcs, id.Prefix(), func(a wire.Arc, p uint64) int { return cmp.Compare(a.Last, p) })
	return found || i < len(arcs) && arcs[i].First <= id.Prefix()
}
