package object

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// ballots are the newest records of compare-and-set in a history, with what they stand for.
type ballots []ballot

type ballot struct {
	version foci.Version
	record.Lineage
}

// mostBallots bounds the memory of a history: what is void is mostly the newest.
const mostBallots = 1 << 10

func (b *ballots) add(e *record.Entry, meta []byte) error {
	l, err := record.LineageOf(meta)
	if err != nil {
		return foci.Errorf(foci.Corrupt, "version %v: a %v that does not say what it stands for", e.Version, e.Op)
	}
	if len(*b) == 2*mostBallots {
		*b = slices.Delete(*b, 0, mostBallots)
	}
	*b = append(*b, ballot{e.Version, l})
	return nil
}

// counted reports whether a transaction took effect, as far as that is known. Another ballot may
// have been faster: then some replicas have the record in their history all the same, and a later
// ballot does not list it.
func (b ballots) counted(e *record.Entry) bool {
	for i := len(b) - 1; i >= 0 && e.Version.Less(b[i].version); i-- {
		if b[i].Since.Less(e.Version) {
			return slices.Contains(b[i].Done, e.Version)
		}
	}
	return true
}

// of is the newest transaction of the content that a ballot has confirmed; zero: the entry is a
// change of its own.
func (b ballots) of(v foci.Version) foci.Version {
	i, found := slices.BinarySearchFunc(b, v, func(b ballot, v foci.Version) int { return b.version.Compare(v) })
	if !found {
		return foci.Version{}
	}
	return b[i].Of.Newest
}

// confirmed is where content began that the current base, at index i, stores again under a newer
// ballot, and where its newest transaction is. Both are i if it does not, or if that is reclaimed.
func (h *History) confirmed(i int) (first, last int) {
	if i < 0 {
		return i, i
	}
	if of := h.ballots.of(h.all[i].Version); !of.IsZero() {
		if last, found := h.find(of); found {
			first, _ := h.find(h.base(last))
			return first, last
		}
	}
	return i, i
}
